package kubernetes

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/validation"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// writer makes the store hold the entities of the graph's units. It remembers a digest of what it wrote,
// so the cost of a write depends only on the units that ran.
type writer struct {
	graph     *graph.Graph
	store     store.Store
	validator validation.Validator
	// unloaded returns the objects that units wrongly take for missing.
	unloaded func() map[graph.Ref]bool

	// units holds the units that have any output. dirty holds those that ran since the last write.
	units, dirty map[string]*graph.Unit
	// written is nil until the writer has compared all units with the store.
	written map[string]*writtenUnit
	owners  map[catalog.Ref]string // the unit of each written entity
	orphans []catalog.Ref          // managed entities that the store held before the comparison
	blocked map[string]blocker     // the rejected units
	refused map[string][]graph.Ref // the objects that each unit refuses
	waits   waits
	// keeping holds the units that a stateless successor could not repeat from the cluster alone.
	keeping   map[string]*graph.Unit
	inherited inheritance
	// unverified lists the units with a stored password hash that was not yet compared with their input.
	unverified []string
	// seen is the position up to which the store was checked for changes of others.
	seen         store.Position
	ownRevisions map[uint64]bool
}

type digest [sha256.Size]byte

type writtenUnit struct {
	entities map[catalog.Ref]digest
	// revision is one at which the store holds these entities.
	revision uint64
}

func newWriter(g *graph.Graph, st store.Store, v validation.Validator) *writer {
	return &writer{
		graph:     g,
		store:     st,
		validator: v,
		units:     map[string]*graph.Unit{},
		dirty:     map[string]*graph.Unit{},
		blocked:   map[string]blocker{},
		refused:   map[string][]graph.Ref{},
		waits:     waits{since: map[string]time.Time{}, closed: map[string]bool{}},
		keeping:   map[string]*graph.Unit{},
		unloaded:  func() map[graph.Ref]bool { return nil },
	}
}

// translate runs the units whose inputs changed.
func (w *writer) translate() {
	for _, u := range w.graph.Flush() {
		out := &u.Output
		w.dirty[u.Name] = u
		w.units[u.Name] = u
		if len(out.Entities)+len(out.Events)+len(out.Statuses)+len(out.Owned) == 0 && u.Problem() == nil {
			delete(w.units, u.Name)
		}
		if u.Rejection() == nil {
			delete(w.blocked, u.Name)
		}
		w.trackRefusals(u)
		w.trackWait(u)
		w.trackKeeping(u)
	}
	if w.waits.ended {
		w.reopenRoutes()
	}
}

// forget makes the next write compare all units with the store.
func (w *writer) forget() {
	w.written = nil
	w.owners = nil
	w.unverified = nil
}

// verifyNext makes the next write compare one more password hash. It reports whether there is one. A
// comparison takes tens of milliseconds, so a new leader would otherwise be blocked for long.
func (w *writer) verifyNext() bool {
	if len(w.unverified) == 0 {
		return false
	}
	if u := w.units[w.unverified[0]]; u != nil {
		w.dirty[u.Name] = u
	}
	w.unverified = w.unverified[1:]
	return true
}

// write stores the difference in one transaction, and returns the units that ran. Units that the catalog
// rejects run again, and the write is repeated with their new output.
func (w *writer) write(ctx context.Context) (ran map[string]*graph.Unit, err error) {
	defer func() {
		if err != nil {
			w.forget() // the commit may have succeeded
			return
		}
		w.inherited = inheritance{}
	}()

	w.translate()
	loading := w.written == nil
	if loading {
		if err := w.load(ctx); err != nil {
			return nil, fmt.Errorf("read managed entities: %w", err)
		}
	}

	known := map[digest]*change{}
	for ; len(w.dirty)+len(w.orphans) > 0; w.translate() {
		if len(w.unloaded()) > 0 {
			return nil, errUnloaded
		}

		next, changes, deletes := w.diff()
		if err := w.prepare(ctx, changes, known, loading); err != nil {
			return nil, fmt.Errorf("read managed entities: %w", err)
		}

		confined, err := w.confineWaits(changes, deletes)
		if err != nil {
			return nil, fmt.Errorf("read managed entities: %w", err)
		}
		if confined {
			continue
		}

		revision, rejected, err := w.apply(ctx, changes, deletes, store.Confirmed)
		if err != nil {
			return nil, fmt.Errorf("write managed entities: %w", err)
		}

		if len(rejected) == 0 {
			for _, c := range changes {
				if c.unverified {
					next[c.unit.Name][c.ref()] = digest{}
					w.unverified = append(w.unverified, c.unit.Name)
				}
			}
			w.commit(next, revision)
			ran = w.dirty
			w.dirty = map[string]*graph.Unit{}
			w.orphans = nil
			return ran, nil
		}

		if err := w.reject(rejected, changes); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// load marks all units as dirty and all managed entities as orphans, until a unit claims them.
func (w *writer) load(ctx context.Context) error {
	return w.store.View(ctx, func(tx store.Tx) (err error) {
		if w.orphans, err = w.validator.Catalog.ListManaged(tx); err != nil {
			return err
		}
		w.written = map[string]*writtenUnit{}
		w.owners = map[catalog.Ref]string{}
		w.seen = tx.Position()
		w.ownRevisions = map[uint64]bool{}
		maps.Copy(w.dirty, w.units)
		return w.adoptRoutes(tx)
	})
}

// diff returns the new state of the dirty units, and the writes that lead to it.
func (w *writer) diff() (next map[string]map[catalog.Ref]digest, changes []*change, deletes []catalog.Ref) {
	next = make(map[string]map[catalog.Ref]digest, len(w.dirty))
	claimed := map[catalog.Ref]bool{}
	for _, u := range w.byAge() {
		var before map[catalog.Ref]digest
		if written := w.written[u.Name]; written != nil {
			before = written.entities
		}

		after := make(map[catalog.Ref]digest, len(u.Output.Entities))
		for _, e := range u.Output.Entities {
			c := w.newChange(u, e)
			ref := c.ref()
			if claimed[ref] {
				c.err = errors.New("two entities in " + e.Kind + " have the same key")
			}
			claimed[ref] = true
			after[ref] = c.digest
			if c.digest != before[ref] || c.err != nil {
				changes = append(changes, c)
			}
		}

		next[u.Name] = after
		deletes = slices.AppendSeq(deletes, maps.Keys(before))
	}

	deletes = append(deletes, w.orphans...)
	deletes = slices.DeleteFunc(deletes, func(ref catalog.Ref) bool { return claimed[ref] })
	return next, changes, deletes
}

// byAge returns the dirty units with the oldest source first, which wins a new unique value.
func (w *writer) byAge() []*graph.Unit {
	created := make(map[*graph.Unit]int64, len(w.dirty))
	for _, u := range w.dirty {
		if o := w.graph.Object(u.Source); o != nil {
			created[u] = o.GetCreationTimestamp().Unix()
		}
	}
	return slices.SortedFunc(maps.Values(w.dirty), func(a, b *graph.Unit) int {
		if created[a] != created[b] {
			return int(created[a] - created[b])
		}
		return strings.Compare(a.Name, b.Name)
	})
}

// apply writes the changes unless one is rejected. It returns a revision that has them. confirms is 0
// unless they follow from complete lists.
func (w *writer) apply(
	ctx context.Context, changes []*change, deletes []catalog.Ref, confirms store.Standing,
) (revision uint64, rejected []catalog.Rejection, err error) {
	var writes []catalog.ManagedWrite
	sources := map[graph.Ref]bool{}
	for _, c := range changes {
		if c.err != nil {
			rejected = append(rejected, catalog.Rejection{Ref: c.ref(), Err: c.err})
		} else if !c.same {
			writes = append(writes, catalog.ManagedWrite{Ref: c.ref(), Entity: c.prepared, WasServed: c.wasServed})
			sources[c.unit.Source] = true
		}
	}

	for _, ref := range deletes {
		writes = append(writes, catalog.ManagedWrite{Ref: ref})
		if owner := w.dirty[w.owners[ref]]; owner != nil {
			sources[owner.Source] = true
		}
	}

	before, err := w.store.Position()
	if err != nil || len(rejected) > 0 || len(writes) == 0 {
		return before.Revision, rejected, err
	}

	p, rejected, err := w.validator.Catalog.WriteManaged(ctx, store.Info{Actor: managed.Actor, Summary: summarize(sources), Confirms: confirms}, writes)
	if err != nil || len(rejected) > 0 {
		return p.Revision, rejected, err
	}

	w.ownRevisions[p.Revision] = true
	followsSeen := p.Generation == w.seen.Generation && p.Revision == w.seen.Revision+1
	if followsSeen {
		w.seen = p
		clear(w.ownRevisions)
	}
	return p.Revision, nil, nil
}

// summarize names the objects of a revision for the history.
func summarize(sources map[graph.Ref]bool) string {
	var names []string
	for source := range sources {
		if source.Kind != nil {
			names = append(names, source.String())
		}
	}
	slices.Sort(names)
	const shown = 3
	switch {
	case len(names) == 0:
		return "remove entities of deleted Kubernetes objects"
	case len(names) > shown:
		return fmt.Sprintf("apply %s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return "apply " + strings.Join(names, ", ")
}

// commit records that the store holds the entities of the dirty units.
func (w *writer) commit(next map[string]map[catalog.Ref]digest, revision uint64) {
	for name, entities := range next {
		if before := w.written[name]; before != nil {
			if maps.Equal(before.entities, entities) {
				continue
			}
			for ref := range before.entities {
				delete(w.owners, ref)
			}
		}
		for ref := range entities {
			w.owners[ref] = name
		}
		w.written[name] = &writtenUnit{entities, revision}
		if len(entities) == 0 {
			delete(w.written, name)
		}
	}
}

// revisionOf returns a revision that has the entities of a unit and of the units that it calls.
func (w *writer) revisionOf(u *graph.Unit) (revision uint64) {
	if written := w.written[u.Name]; written != nil {
		revision = written.revision
	}
	for _, callee := range u.Callees() {
		revision = max(revision, w.revisionOf(callee))
	}
	return revision
}
