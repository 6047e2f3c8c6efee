package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/lastvalid"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// inheritance stands in for the former leader's store until a stateless leader's first write. Only the units that
// ask for an earlier version get one, so it cannot bring back the entities of a deleted object.
type inheritance struct {
	entities map[catalog.Ref][]byte
	routes   map[routeDigest]bool
	// recorded is the set of the units that the former leader did not serve as they were. It is nil without a former store.
	recorded map[string]bool
}

// wasServed reports whether the former leader served a unit, so that its mistakes count as stored ones.
func (i *inheritance) wasServed(u *graph.Unit) bool { return i.recorded != nil && !i.recorded[u.Name] }

// inheritOnce reads the former leader's records if this one is stateless. The cache must have complete lists.
func (c *Controller) inheritOnce(ctx context.Context) {
	if c.lastValid != nil && !c.hasInherited {
		c.hasInherited = true
		c.inherit(ctx, c.lastValid.Read(ctx))
	}
}

// inherit makes the first write use the records whose objects are unchanged.
func (c *Controller) inherit(ctx context.Context, records []lastvalid.Record) {
	w := c.writer
	w.inherited = inheritance{entities: map[catalog.Ref][]byte{}, routes: map[routeDigest]bool{}, recorded: map[string]bool{}}
	byName := map[string]lastvalid.Record{}
	for _, r := range records {
		w.inherited.recorded[r.Name] = true
		if r.IsEmpty() {
			continue
		}
		if slices.ContainsFunc(r.Inputs, c.hasChanged) {
			c.o.Logger.Warn("a broken object changed after its last valid version was saved; if it is still broken, it is treated as at a first start",
				"unit", r.Name)
			continue
		}

		byName[r.Name] = r
		for _, e := range r.Entities {
			w.inherited.entities[catalog.Ref{Kind: e.Kind, ID: e.ID}] = e.Body
		}
		for d := range slices.Chunk(r.Routes, len(routeDigest{})) {
			var route routeDigest
			copy(route[:], d)
			w.inherited.routes[route] = true
		}
	}

	if err := c.storeConfigMaps(ctx, byName[keptKey].ConfigMaps); err != nil {
		c.o.Logger.Error("cannot inherit the last valid ConfigMaps; they are treated as at a first start", "error", err)
	}

	for u := range c.graph.Units() {
		if _, found := byName[u.Name]; found {
			c.graph.Reject(u, nil)
		}
	}
	w.translate()

	// The inherited routes were not served without any other plugin.
	for name := range w.waits.since {
		if u := w.units[name]; u.Output.Wait.Global && !byName[name].Waits {
			c.graph.EndWait(u)
		}
	}

	if len(byName) > 0 {
		c.o.Logger.Info("inherited the last valid versions of broken objects", "count", len(byName))
	}
}

// NoteMissedHandover tells the controller, before its term, that the former leader did not keep the records current.
func (c *Controller) NoteMissedHandover() { c.missedHandover.Store(true) }

// hasChanged reports whether the cluster has, or may have had, another version of an object.
func (c *Controller) hasChanged(in lastvalid.Input) bool {
	if in.Version == "" && c.missedHandover.Load() { // it may have been created and deleted again
		return true
	}
	at := slices.IndexFunc(kinds.All, func(k *graph.Kind) bool { return k.Name == in.Kind })
	if at < 0 {
		return true
	}
	ref := graph.Ref{Kind: kinds.All[at], Name: graph.Name{Namespace: in.Namespace, Name: in.Name}}
	if ref.Kind.OnDemand {
		return c.cache.resourceVersion(ref) != in.Version // it may be a stub
	}
	return inputOf(ref, c.cache.get(ref)) != in
}

// stored implements graph.Options.Stored.
func (w *writer) stored(kind, id string) []byte {
	if body := storedIn(w.store)(kind, id); body != nil {
		return body
	}
	return w.inherited.entities[catalog.Ref{Kind: kind, ID: id}]
}

// prepareInherited validates the inherited version of a kept entity, which another release may have stored.
func (w *writer) prepareInherited(ref catalog.Ref) (schema.Object, error) {
	body := w.inherited.entities[ref]
	if !managed.Is(body) {
		return nil, errors.New("the previous version no longer exists")
	}
	fields, err := schema.DecodeObject(body)
	if err != nil {
		return nil, fmt.Errorf("decode the inherited version: %w", err)
	}
	return w.validator.Prepare(graph.Entity{Kind: ref.Kind, ID: ref.ID, Fields: fields, Sensitive: managed.SecretFields(fields)}, nil)
}

// untouchInherited makes the routes that the former leader served count as unchanged.
func (w *writer) untouchInherited(e effect) {
	if len(w.inherited.routes) == 0 {
		return
	}
	for _, u := range w.dirty {
		for id, d := range routeDigests(u, func(e graph.Entity) digest { return w.newChange(u, e).digest }) {
			if w.inherited.routes[d] {
				delete(e.touched, id)
			}
		}
	}
}
