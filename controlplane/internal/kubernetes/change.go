package kubernetes

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// change is an entity that differs from what was written.
type change struct {
	unit   *graph.Unit
	entity graph.Entity
	digest digest

	prepared   schema.Object
	same       bool // the store holds it already
	unverified bool // same is only assumed
	wasServed  bool // by the former leader, whose store is gone
	err        error
}

func (w *writer) newChange(u *graph.Unit, e graph.Entity) *change {
	c := &change{unit: u, entity: w.withTags(u, e)}
	text, _ := json.Marshal(c.entity) // Validator.Prepare reports an error
	c.digest = sha256.Sum256(append(text, e.ID...))
	return c
}

func (c *change) ref() catalog.Ref { return catalog.Ref{Kind: c.entity.Kind, ID: c.entity.ID} }

func sourceOf(u *graph.Unit) managed.Source {
	if u.Source.Kind == nil {
		return managed.Source{}
	}
	return managed.Source{Kind: u.Source.Kind.Name, Namespace: u.Source.Name.Namespace, Name: u.Source.Name.Name}
}

// withTags adds the tags that mark an entity, its source and its secret fields.
func (w *writer) withTags(u *graph.Unit, e graph.Entity) graph.Entity {
	var secretFields, userTags []string
	for _, path := range w.validator.SecretPaths(e) {
		field, _, _ := strings.Cut(path, ".") // a shorthand can move a value within the field
		secretFields = append(secretFields, field)
	}
	if tags := e.Fields["tags"]; tags != nil && convert(tags, &userTags) != nil {
		return e // Validator.Prepare reports the error
	}
	fields := schema.Object{}
	maps.Copy(fields, e.Fields)
	fields["tags"] = managed.Tags(sourceOf(u), slices.Compact(secretFields), userTags)
	e.Fields = fields
	return e
}

// prepare validates the changes and compares them with the store, in parallel and outside a write
// transaction. known holds the results of earlier rounds.
func (w *writer) prepare(ctx context.Context, changes []*change, known map[digest]*change, postponeHashes bool) error {
	var todo []*change
	for i, c := range changes {
		if earlier := known[c.digest]; earlier != nil && c.err == nil {
			changes[i] = earlier
		} else if c.err == nil {
			known[c.digest] = c
			todo = append(todo, c)
		}
	}

	var workers sync.WaitGroup
	var next atomic.Int64
	errs := make([]error, min(runtime.GOMAXPROCS(0), len(todo)))
	for worker := range errs {
		workers.Go(func() {
			for i := int(next.Add(1) - 1); i < len(todo) && errs[worker] == nil; i = int(next.Add(1) - 1) {
				errs[worker] = errors.Join(ctx.Err(), w.prepareOne(todo[i], postponeHashes))
			}
		})
	}

	workers.Wait()
	return errors.Join(errs...)
}

// prepareOne returns only errors of the store. Those of the entity go into c.err.
func (w *writer) prepareOne(c *change, postponeHashes bool) (err error) {
	defer func() {
		if recover() != nil { // a plugin's check
			c.err = errors.New("internal error while validating " + c.entity.Kind)
		}
	}()

	body, err := w.read(c.ref())
	if err != nil {
		return err
	}
	if c.entity.Kept {
		c.same = body != nil
		if !c.same {
			c.prepared, c.err = w.prepareInherited(c.ref())
			c.wasServed = true
		}
		return nil
	}

	def := w.validator.Kinds.ByKind(c.entity.Kind)
	var stored schema.Object
	if def != nil && body != nil {
		stored, _ = def.Schema.Decode(body) // an entity that does not decode is replaced
		if stored[schema.WorkspaceID] != nil {
			c.err = errors.New("another workspace uses the ID " + c.entity.ID)
			return nil
		}
		if postponeHashes && w.validator.Catalog.GrantsAccess(def.Kind()) && def.Schema.IsExpensive(c.entity.Fields, schema.Declare, stored) {
			c.same = true
			c.unverified = true
			return nil
		}
	}

	c.prepared, c.err = w.validator.Prepare(c.entity, stored)
	if c.err != nil {
		return nil
	}
	if body != nil {
		if encoded, _ := def.Schema.Encode(c.prepared); string(encoded) == string(body) {
			c.same = true
			c.prepared = nil
			return nil
		}
	}

	c.wasServed = body == nil && w.inherited.wasServed(c.unit)
	if c.wasServed {
		return nil
	}

	previous := stored
	if inherited := w.inherited.entities[c.ref()]; body == nil && inherited != nil {
		previous, _ = def.Schema.Decode(inherited) // an entity that does not decode counts as new
	}
	c.err = w.validator.CheckMistakes(c.entity, c.prepared, previous)
	return nil
}

// storedIn returns a function for graph.Options.Stored.
func storedIn(st store.Store) func(kind, id string) []byte {
	return func(kind, id string) []byte {
		body, _ := (&writer{store: st}).read(catalog.Ref{Kind: kind, ID: id}) // the next write reports a failing store
		return body
	}
}

// read returns a stored entity, or nil.
func (w *writer) read(ref catalog.Ref) (body []byte, err error) {
	err = w.store.ViewCached(func(tx store.Tx) error {
		stored, err := tx.Get(ref.Kind, ref.ID)
		body = slices.Clone(stored)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		return err
	})
	return body, err
}
