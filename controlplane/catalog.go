package controlplane

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/hashmemo"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/lifecycle"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// openCatalog opens the store and the components that write configuration to it. Commands that serve nothing run only
// this stage.
func (c *ControlPlane) openCatalog(ctx context.Context) error {
	return runStages(ctx,
		c.lockPrefix,
		c.dropSecondStore,
		c.copyKongDatabase,
		c.openStore,
		c.loadPlugins,
		c.openKongWatcher,
		c.prepareWrites,
		c.openHistory,
		c.createCatalog,
	)
}

func (c *ControlPlane) lockPrefix(context.Context) error {
	prefix := c.s.Path("prefix")
	if err := os.MkdirAll(prefix, 0o750); err != nil {
		return fmt.Errorf("prefix: %w", err)
	}

	unlock, err := lifecycle.Lock(prefix, state.LockName, c.log)
	if err != nil {
		return err
	}
	c.onClose(unlock)
	return nil
}

// dropSecondStore migrates a prefix in which release 0.12.0 has loaded a startup file.
func (c *ControlPlane) dropSecondStore(context.Context) error {
	c.o.ranFromFile = c.o.ranFromFile || state.RanFromFile(c.s)
	unused, err := state.DropSecondStore(c.s)
	if unused != "" {
		c.log.Warn(`the prefix had two stores, and the one that was used last stays in use; delete the other, or return to it with "restore"`, "other", unused)
	}
	return err
}

func (c *ControlPlane) openStore(ctx context.Context) error {
	opened, created, err := state.OpenOrCreate(ctx, c.s, c.storeRecord, c.log.Named("store"))
	if err != nil {
		return err
	}
	c.onClose(opened.Close)
	c.onClose(func() error {
		if c.failed {
			return created.Remove()
		}
		return nil
	})

	c.store = opened
	c.pool = state.Pool(opened)
	if c.wrapStore != nil {
		c.store = c.wrapStore(opened)
	}
	return nil
}

// loadPlugins loads the enabled plugins and filters, and derives the entity kinds from them.
func (c *ControlPlane) loadPlugins(ctx context.Context) error {
	enabled, err := plugins.Load(ctx, c.o.Registry, c.s, c.log)
	if err != nil {
		return err
	}
	c.installed = enabled

	registry, rules, err := c.openFilters(enabled) //nolint:contextcheck // not tied to the startup context
	if err != nil {
		return err
	}

	// From here on, the registry and the kinds also have the plugins that the store's newest revision defines.
	defining, err := definitions.NewStore(c.store, registry.Set, enabled.LoadUploaded)
	if err != nil {
		return err
	}
	c.store = defining
	c.registry = new(*registry)
	c.registry.Set = defining.Plugins

	c.kinds = entity.NewKinds(entity.Options{
		Filters:             rules,
		Flavor:              entity.Flavor(c.s.String("router_flavor")),
		Plugins:             c.registry.Schema,
		CheckDefinition:     c.registry.Definer().Check,
		PartialSlots:        registry.PartialSlots(),
		Expression:          condition.Validate,
		ExpressionHints:     expression.Hints,
		ConditionHints:      condition.Hints,
		ExpressionRegexSize: condition.RegexSize,
		Extra:               registry.Entities(),
	})

	withoutFilters := *enabled
	withoutFilters.Set = c.registry.Select(enabled.Ordered())
	withoutFilters.ExplainMissing(c.kinds)
	c.skew.Checker = skew.NewChecker(c.kinds, withoutFilters.Set)
	defining.Kinds = c.kinds
	return nil
}

// prepareWrites opens what a write passes through: the memo of password hashes, the audit log and the check of plugins.
func (c *ControlPlane) prepareWrites(ctx context.Context) error {
	key, err := c.s.AESKey("store_encryption_key")
	if err != nil {
		return err
	}
	c.hashes = hashmemo.Open(filepath.Join(c.s.Path("prefix"), hashMemoFile), key)

	c.writeStore, err = c.openAudit(c.kinds, c.registry.Set)
	if err != nil {
		return err
	}

	luaPool, err := c.newLuaPool()
	if err != nil {
		return err
	}
	c.pluginCheck.build = c.loadCheck(luaPool)
	if err := c.store.View(ctx, c.pluginCheck.readStored); err != nil {
		return fmt.Errorf("read plugins: %w", err)
	}
	return nil
}

func (c *ControlPlane) openHistory(context.Context) (err error) {
	c.revisions, err = history.New(history.Options{
		Store:  c.store,
		Kinds:  catalog.StoredKinds(c.kinds, c.registry.Set),
		Mask:   c.maskOf(nil),
		MaskOf: c.maskOf,
	})
	return err
}

// maskOf is history.Options.MaskOf.
func (c *ControlPlane) maskOf(changes []store.Change) history.Mask {
	kinds := c.kinds
	if sources := definitions.SourcesIn(changes); len(sources) > 0 {
		kinds = kinds.WithPlugins(c.registry.With(sources).Schema)
	}
	return func(kind string, o schema.Object) (schema.Object, []string) { return audit.Mask(kinds, kind, o) }
}

func (c *ControlPlane) createCatalog(ctx context.Context) (err error) {
	c.catalog, err = catalog.New(ctx, catalog.Options{
		Store:            c.writeStore,
		Kinds:            c.kinds,
		Plugins:          c.registry.Set,
		Dialect:          dialect.Of(c.s.String("kong_version")),
		OlderRouteWins:   entity.Flavor(c.s.String("router_flavor")) == entity.Traditional,
		Hashes:           c.hashes,
		HashAPIKeys:      c.s.Bool("hash_api_keys"),
		Check:            c.pluginCheck.check,
		Mistakes:         problems.Mistakes,
		Clashes:          problems.Clashes,
		RequireTLSVerify: c.s.Bool("tls_certificate_verify"),
		CanRefuse:        catalog.RefusingPlugins(c.registry.Set),
		OnConfirm:        c.confirmStore,
		ProtectManaged:   c.s.Bool("kubernetes_controller"),
		GatewayPorts:     kubernetes.GatewayPorts(c.s),
		Logger:           c.log.Named("catalog"),
	})
	if err != nil {
		return err
	}
	c.guard.Catalog = c.catalog

	if err := c.catalog.RepairOrphans(ctx); err != nil { // a store that refuses writes must not prevent a start
		c.log.Warn("cannot yet delete the entities that refer to deleted ones", "error", err)
	}

	var accept bulk.Acceptor
	if state.StartupFileOf(c.s).Role == state.FileIsSource {
		accept = c.acceptDocument
	}
	c.declarative = declarative.New(declarative.Options{
		Catalog:         c.catalog,
		Kinds:           c.kinds,
		Plugins:         c.registry.Set,
		DBLess:          c.s.String("database") == "off",
		Accept:          accept,
		DBLessIsImplied: c.s.ImpliesNoDatabase(),
		Logger:          c.log,
	})
	return nil
}
