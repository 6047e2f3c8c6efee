package catalog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/denial"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/expiry"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/hashmemo"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Options configures a Catalog.
type Options struct {
	Store store.Store
	Kinds *entity.Kinds
	// Plugins says what the bundled plugins declare about their configs and entities. To have defined plugins,
	// Store, Kinds and Plugins must be those of a definitions.Store.
	Plugins *pluginset.Set
	// Dialect selects the defaults of writes and the fields of responses. Nil means Kong 3.9.
	Dialect *dialect.Dialect
	// Check verifies that a data plane could load a plugin entity, given in its stored form. Its error
	// becomes a violation of the config field. If nil, all plugins are accepted.
	Check PluginCheck
	// Mistakes returns the values of a valid entity that a write may not set. proof is the path of the field against
	// which a client's proof is checked, or "". Mistakes may be nil.
	Mistakes func(plugins *pluginset.Set, def *entity.Def, o schema.Object, proof string) []reject.Mistake
	// Clashes is Mistakes for those that depend on other entities. It is called once for each write, and may be nil.
	Clashes func(*pluginset.Set, reject.Retained) reject.Clashes
	// CanRefuse reports whether a plugin can deny a request. If it is nil, all can.
	CanRefuse func(plugin string) bool
	// OnConfirm is called after a document has confirmed the store; see store.Info.Confirms. It returns the position
	// to report in place of the write's. It may be nil.
	OnConfirm func(store.Position) store.Position
	// RequireTLSVerify rejects services with tls_verify = false.
	RequireTLSVerify bool
	// OlderRouteWins means that the router breaks ties by created_at.
	OlderRouteWins bool
	// ProtectManaged rejects writes that alter the entities of the Kubernetes controller, and keeps them
	// through a Replace. It is set while the controller is on.
	ProtectManaged bool
	// GatewayPorts are the first and last port that only the controller can give to a listener. Zero
	// reserves none.
	GatewayPorts [2]int
	// HashAPIKeys stores new API keys as hashes.
	HashAPIKeys bool
	// Hashes is the memo for bulk.RememberHashes, or nil.
	Hashes *hashmemo.Memo
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Logger may be nil to discard logs.
	Logger hclog.Logger
}

// Catalog implements API. It is safe for concurrent use.
type Catalog struct {
	o   Options
	log hclog.Logger
	// unguarded is Options.Store without the managedGuard and the denial.Store.
	// uncascaded is also without the cascadeStore.
	unguarded, uncascaded store.Store
	// storedKinds has the kinds of disabled bundled plugins too.
	kinds, storedKinds *model.Kinds
	// mayHaveOrphans means that RepairOrphans has failed.
	mayHaveOrphans *atomic.Bool
	// lastDefined is shared by all copies, because each operation of a batch needs the same.
	lastDefined   *atomic.Pointer[definedKinds]
	pluginSummary *query.PluginSummary
	expiries      *expiry.Queue
	// view has the workspace that is read and written; see In.
	view      *query.View
	validator *validate.Validator
	denials   denial.Rules
	// revocations is shared by all reviews.
	revocations *review.RevocationIndex
	// client asked for the current write. Each write has its own copy of the Catalog.
	client denial.Client
	// clientDeletesLast is set by DeletingLast.
	clientDeletesLast bool
	permissions       permissionStore
	// newWorkspace points to the workspace that the current write creates, or to nil. All copies in one write share it, because
	// retries must reuse it: entity IDs are derived from the workspace ID, so a new one would miss the cached validations.
	newWorkspace *schema.Object
}

var _ API = (*Catalog)(nil)

// New returns a catalog for a store, and creates the default workspace if it is missing.
func New(ctx context.Context, o Options) (*Catalog, error) {
	if o.Store == nil || o.Kinds == nil || o.Plugins == nil {
		return nil, errors.New("catalog needs a store, kinds and plugins")
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}

	c := &Catalog{o: o, log: o.Logger, mayHaveOrphans: new(atomic.Bool), lastDefined: new(atomic.Pointer[definedKinds])}
	c.validator = validate.New(validate.Options{
		Kinds:            o.Kinds,
		Plugins:          o.Plugins,
		Dialect:          o.Dialect,
		Check:            o.Check,
		Mistakes:         o.Mistakes,
		Clashes:          o.Clashes,
		RequireTLSVerify: o.RequireTLSVerify,
		HashAPIKeys:      o.HashAPIKeys,
	})
	c.pluginSummary = &query.PluginSummary{Store: o.Store}
	c.uncascaded = o.Store
	c.unguarded = &cascadeStore{o.Store, c}
	c.permissions = permissionsOf(o.Store)

	var err error
	if c.kinds, err = model.Compile(o.Kinds.All(), o.Plugins); err != nil {
		return nil, err
	}
	if c.storedKinds, err = model.Compile(StoredKinds(o.Kinds, o.Plugins).All(), o.Plugins); err != nil {
		return nil, err
	}

	c.view = &query.View{Kinds: c.kinds, Read: o.Store.View, Dialect: o.Dialect, Now: o.Now, Cases: &query.CaseIndex{Store: o.Store}}
	c.expiries = expiry.NewQueue(c.kinds)
	c.revocations = review.NewRevocationIndex(c.storedKinds)
	c.denials = denial.Rules{Kinds: c.kinds, CanRefuse: o.CanRefuse}
	c.o.Store = &denial.Store{Store: &managedGuard{c.unguarded, c}, Rules: c.denials, Entities: c.view, Pin: c.permissions.PinDenials, ClientOf: c.clientOf}

	if err := c.checkCanHashKeys(); err != nil {
		return nil, err
	}
	return c, c.ensureDefaultWorkspace(ctx)
}

// StoredKinds adds the kinds of the disabled bundled plugins to the enabled ones. Deletions and rollbacks change
// their entities too.
func StoredKinds(enabled *entity.Kinds, plugins *pluginset.Set) *entity.Kinds {
	return enabled.WithDisabled(plugins.Bundled().Entities())
}

// withStoredKinds returns a catalog that also knows the kinds of disabled bundled plugins.
func (c *Catalog) withStoredKinds() *Catalog {
	view := *c.view
	view.Kinds = c.storedKinds
	other := *c
	other.kinds = c.storedKinds
	other.view = &view
	return &other
}

// StreamedKinds returns the kinds that are sent to data planes, in dependency order.
func (c *Catalog) StreamedKinds() []string {
	var out []string
	for _, k := range c.kinds.All {
		if !k.Local {
			out = append(out, k.Name)
		}
	}
	return out
}

func (c *Catalog) kind(def *entity.Def) (*model.Kind, error) {
	k := c.kinds.ByName[def.Kind()]
	if k == nil {
		return nil, fmt.Errorf("entity type %s is not in this catalog", def.Kind())
	}
	return k, nil
}

// orphanRetryInterval is the time between attempts to repair orphans, each of which reads all credentials.
const orphanRetryInterval = 5 * time.Second

// Run deletes expired entities, upgrades outdated ones and retries a failed RepairOrphans until ctx is canceled.
func (c *Catalog) Run(ctx context.Context) error {
	if err := c.auditPlugins(ctx); err != nil && ctx.Err() == nil {
		c.log.Warn("failed to audit plugin configs", "error", err)
	}
	if err := c.retireDeletedIDs(ctx); err != nil && ctx.Err() == nil {
		c.log.Warn("failed to retire the IDs of deleted consumers", "error", err)
	}

	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	retry := time.NewTicker(orphanRetryInterval)
	defer retry.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-retry.C:
			if c.mayHaveOrphans.Load() {
				_ = c.RepairOrphans(ctx) // the first caller has reported the failure
			}
		case <-ticker.C:
			if err := c.Expire(ctx); err != nil && ctx.Err() == nil {
				c.log.Warn("failed to remove expired entities", "error", err)
			}
			if _, err := c.Upgrade(ctx); err != nil && ctx.Err() == nil {
				c.log.Warn("failed to upgrade stored passwords", "error", err)
			}
		}
	}
}
