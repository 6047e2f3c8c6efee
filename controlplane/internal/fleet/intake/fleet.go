package intake

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxPendingWrites bounds the writes queued for a plugin's background job.
const maxPendingWrites = 256

// Run runs the plugins' background jobs until ctx is done. Only the leader runs it.
func (d *NodeRequestHandler) Run(ctx context.Context) error {
	d.setLeading(true)
	defer d.setLeading(false)
	var work sync.WaitGroup
	for name, written := range d.jobQueues {
		p := d.o.Plugins.ByName(name)
		work.Go(func() { d.runBackgroundJob(ctx, p, written) })
	}
	<-ctx.Done()
	work.Wait()
	return nil
}

// runBackgroundJob runs one plugin's background job. A panic stops only that job, until Run is called
// again.
func (d *NodeRequestHandler) runBackgroundJob(ctx context.Context, p *pdk.Plugin, written <-chan pdk.EntityWrite) {
	fleet := d.newPluginFleet(p, false)
	defer func() {
		if fault := recover(); fault != nil {
			fleet.log.Error("plugin panicked; its control plane work is disabled until restart", "panic", fmt.Sprint(fault), "stack", string(debug.Stack()))
		}
	}()
	p.Background(ctx, fleet, written)
}

// Fleet is all that the control plane offers a plugin.
type Fleet interface {
	pdk.Fleet
	pdk.SecretReader
	pdk.LoginReader
}

// Fleet returns the Fleet for a plugin's Admin API endpoints.
func (d *NodeRequestHandler) Fleet(p *pdk.Plugin) Fleet { return d.newPluginFleet(p, true) }

func (d *NodeRequestHandler) newPluginFleet(p *pdk.Plugin, notifies bool) pluginFleet {
	return pluginFleet{handler: d, plugin: p.Name, notifies: notifies, log: d.log.ResetNamed("cp.plugin." + p.Name)}
}

// pluginFleet implements pdk.Fleet for one plugin.
type pluginFleet struct {
	handler  *NodeRequestHandler
	plugin   string
	notifies bool // whether writes are passed on to the plugin's background job
	log      hclog.Logger
}

// Logger implements pdk.Records.
func (h pluginFleet) Logger() hclog.Logger { return h.log }

// TrustedRoots implements pdk.Records.
func (h pluginFleet) TrustedRoots() *x509.CertPool { return h.handler.o.TrustedRoots }

// Broadcast implements pdk.Fleet.
func (h pluginFleet) Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply {
	return h.handler.o.Hub.Broadcast(ctx, target, name, arguments)
}

// Plugin implements pdk.Fleet.
func (h pluginFleet) Plugin(id, name string) (json.RawMessage, bool) {
	o, err := h.handler.o.Catalog.Find(context.Background(), h.handler.o.Kinds.ByKind("plugins"), "id", id)
	if err != nil || o["name"] != name {
		return nil, false
	}
	config, err := schema.EncodeJSON(o["config"])
	return config, err == nil
}

func (h pluginFleet) kind(name string) (*entity.Def, error) {
	if def := h.handler.o.Kinds.ByKind(name); def != nil {
		return def, nil
	}
	return nil, fmt.Errorf("unknown entity type %s", name)
}

// Find implements pdk.Records.
func (h pluginFleet) Find(ctx context.Context, kind, field, value string) (json.RawMessage, error) {
	def, err := h.kind(kind)
	if err != nil {
		return nil, err
	}
	o, err := h.handler.o.Catalog.Find(ctx, def, field, value)
	if errors.Is(err, reject.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", kind, err)
	}
	return schema.EncodeJSON(o)
}

// List implements pdk.Records.
func (h pluginFleet) List(ctx context.Context, kind string) ([]json.RawMessage, error) {
	def, err := h.kind(kind)
	if err != nil {
		return nil, err
	}

	var out []json.RawMessage
	for o := (catalog.ListOptions{Size: catalog.MaxPageSize}); ; {
		page, err := h.handler.o.Catalog.List(ctx, def, o)
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", kind, err)
		}

		for _, e := range page.Entities {
			body, err := schema.EncodeJSON(e)
			if err != nil {
				return nil, err
			}
			out = append(out, body)
		}

		o.Offset = page.Next
		if o.Offset == "" {
			return out, nil
		}
	}
}

// Write implements pdk.Records.
func (h pluginFleet) Write(ctx context.Context, wait time.Duration, writes ...pdk.EntityWrite) error {
	changes := make([]catalog.Change, len(writes))
	for i := range writes {
		def, err := h.kind(writes[i].Kind)
		if err != nil {
			return fmt.Errorf("%w: %w", pdk.ErrWriteRefused, err)
		}
		if changes[i], err = toChange(def, &writes[i]); err != nil {
			return fmt.Errorf("%w: %w", pdk.ErrWriteRefused, err)
		}
	}

	// Do not batch this write with those of nodes, because it may be made on behalf of an Admin API
	// user.
	at, err := h.handler.o.Catalog.Apply(ctx, changes)
	if err != nil {
		return toPDKError(err)
	}
	if h.notifies {
		h.handler.notifyJob(ctx, h.plugin, writes)
	}

	if wait <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	r, err := h.handler.o.Nodes.Wait(ctx, at, h.handler.waitAll)
	if errors.Is(err, nodelist.ErrNotApplied) {
		h.log.Warn("some data planes have not applied the write yet", "revision", at.Revision, "missing", r.Missing)
		return nil
	}
	return err
}

// toPDKError maps a catalog error to the matching pdk error.
func toPDKError(err error) error {
	refused, isError := errors.AsType[*reject.Error](err)
	_, isViolation := errors.AsType[*schema.Violation](err)
	switch {
	case errors.Is(err, reject.ErrNotFound):
		return pdk.ErrWriteNotFound
	case isError && (refused.Code == reject.CodeUniqueViolation || refused.Code == reject.CodePrimaryKeyViolation):
		return fmt.Errorf("%w: %w", pdk.ErrWriteConflict, err)
	case isError || isViolation:
		return fmt.Errorf("%w: %w", pdk.ErrWriteRefused, err)
	}
	return err
}
