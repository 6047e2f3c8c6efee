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

	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/hub"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxWritten bounds the changes of nodes that a plugin's work here has not seen yet.
const maxWritten = 256

// Run does the work that plugins have at the control plane, until ctx ends. Only the leader runs it.
func (d *Desk) Run(ctx context.Context) error {
	d.setLeading(true)
	defer d.setLeading(false)
	var work sync.WaitGroup
	for name, written := range d.written {
		p := d.o.Plugins.ByName(name)
		work.Go(func() { d.background(ctx, p, written) })
	}
	<-ctx.Done()
	work.Wait()
	return nil
}

// background has a plugin work here. A panic ends that work until the next start, and nothing
// else.
func (d *Desk) background(ctx context.Context, p *pdk.Plugin, written <-chan pdk.EntityWrite) {
	at := d.home(p, false)
	defer func() {
		if fault := recover(); fault != nil {
			at.log.Error("plugin panicked; its control plane work is disabled until restart", "panic", fmt.Sprint(fault), "stack", string(debug.Stack()))
		}
	}()
	p.Background(ctx, at, written)
}

// Fleet is what a plugin can do here.
func (d *Desk) Fleet(p *pdk.Plugin) pdk.Fleet { return d.home(p, true) }

func (d *Desk) home(p *pdk.Plugin, tells bool) home {
	return home{d: d, plugin: p.Name, tells: tells, log: d.log.ResetNamed("cp.plugin." + p.Name)}
}

// home is a plugin at the control plane.
type home struct {
	d      *Desk
	plugin string
	tells  bool // the plugin's work here of what is written
	log    hclog.Logger
}

// Logger follows pdk.Records.
func (h home) Logger() hclog.Logger { return h.log }

// TrustedRoots follows pdk.Records.
func (h home) TrustedRoots() *x509.CertPool { return h.d.o.TrustedRoots }

// Broadcast follows pdk.Fleet.
func (h home) Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply {
	return h.d.o.Hub.Broadcast(ctx, target, name, arguments)
}

// Plugin follows pdk.Fleet.
func (h home) Plugin(id, name string) (json.RawMessage, bool) {
	o, err := h.d.o.Catalog.Find(context.Background(), h.d.o.Kinds.ByKind("plugins"), "id", id)
	if err != nil || o["name"] != name {
		return nil, false
	}
	config, err := schema.EncodeJSON(o["config"])
	return config, err == nil
}

func (h home) kind(name string) (*entity.Def, error) {
	if def := h.d.o.Kinds.ByKind(name); def != nil {
		return def, nil
	}
	return nil, fmt.Errorf("unknown entity type %s", name)
}

// Find follows pdk.Records.
func (h home) Find(ctx context.Context, kind, field, value string) (json.RawMessage, error) {
	def, err := h.kind(kind)
	if err != nil {
		return nil, err
	}
	o, err := h.d.o.Catalog.Find(ctx, def, field, value)
	if errors.Is(err, catalog.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", kind, err)
	}
	return schema.EncodeJSON(o)
}

// List follows pdk.Records.
func (h home) List(ctx context.Context, kind string) ([]json.RawMessage, error) {
	def, err := h.kind(kind)
	if err != nil {
		return nil, err
	}
	var out []json.RawMessage
	for o := (catalog.ListOptions{Size: catalog.MaxPageSize}); ; {
		page, err := h.d.o.Catalog.List(ctx, def, o)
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
		if o.Offset = page.Next; o.Offset == "" {
			return out, nil
		}
	}
}

// Write follows pdk.Records.
func (h home) Write(ctx context.Context, wait time.Duration, writes ...pdk.EntityWrite) error {
	changes := make([]catalog.Change, len(writes))
	for i := range writes {
		def, err := h.kind(writes[i].Kind)
		if err != nil {
			return fmt.Errorf("%w: %w", pdk.ErrWriteRefused, err)
		}
		if changes[i], err = change(def, &writes[i]); err != nil {
			return fmt.Errorf("%w: %w", pdk.ErrWriteRefused, err)
		}
	}
	// Not together with what nodes write: this may be somebody's change.
	at, err := h.d.o.Catalog.Apply(ctx, changes)
	if err != nil {
		return known(err)
	}
	if h.tells {
		h.d.tell(ctx, h.plugin, writes)
	}
	if wait <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	r, err := h.d.o.Hub.Wait(ctx, at, h.d.all)
	if errors.Is(err, hub.ErrNotApplied) {
		h.log.Warn("some data planes have not applied the write yet", "revision", at.Revision, "missing", r.Missing)
		return nil
	}
	return err
}

// known says in pdk's words why a write was refused.
func known(err error) error {
	refused, isError := errors.AsType[*catalog.Error](err)
	_, isViolation := errors.AsType[*schema.Violation](err)
	switch {
	case errors.Is(err, catalog.ErrNotFound):
		return pdk.ErrWriteGone
	case isError && (refused.Code == catalog.CodeUniqueViolation || refused.Code == catalog.CodePrimaryKeyViolation):
		return fmt.Errorf("%w: %w", pdk.ErrWriteConflict, err)
	case isError || isViolation:
		return fmt.Errorf("%w: %w", pdk.ErrWriteRefused, err)
	}
	return err
}
