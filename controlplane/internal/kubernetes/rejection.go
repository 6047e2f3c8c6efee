package kubernetes

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// retryRejectedAfter is how often a rejected unit is retried although nothing suggests that it will pass.
const retryRejectedAfter = time.Minute

// blocker is what a rejected unit waits for: a change of another entity, or the time of its next retry.
type blocker struct {
	cause   catalog.Ref
	body    []byte // of the cause; nil if it was missing
	retryAt time.Time
	origin  string // of the entity, if a data plane does not support it
}

// reject tells the graph which units to run again, each with its first error.
func (w *writer) reject(rejected []catalog.Rejection, changes []*change) error {
	byRef := make(map[catalog.Ref]*change, len(changes))
	for _, c := range changes {
		byRef[c.ref()] = c
	}

	done := map[*graph.Unit]bool{}
	for _, r := range rejected {
		u := w.units[w.owners[r.Ref]]
		err := r.Err
		if c := byRef[r.Ref]; c != nil {
			u = c.unit
			err = w.validator.Redact(c.entity, err)
		} else if u == nil {
			return fmt.Errorf("%s %s belongs to no object: %w", r.Kind, r.ID, err)
		}

		delete(w.inherited.entities, r.Ref)
		if done[u] {
			continue
		}
		done[u] = true

		if _, known := w.blocked[u.Name]; !known {
			b := blocker{cause: r.Cause, retryAt: time.Now().Add(retryRejectedAfter)}
			if r.Cause.ID != "" {
				b.body, _ = w.read(r.Cause) // after an error, the unit is retried early
			}
			if c := byRef[r.Ref]; c != nil && graph.IsUnsupported(err) {
				b.origin = c.entity.Origin
			}
			w.blocked[u.Name] = b
		}
		w.graph.Reject(u, err)
	}
	return nil
}

// retryRejected marks the rejected units that may pass now. It reports whether there are any.
func (w *writer) retryRejected(storeChanged bool) (found bool) {
	now := time.Now()
	for name, b := range w.blocked {
		retry := now.After(b.retryAt)
		if storeChanged && b.cause.ID != "" {
			body, err := w.read(b.cause)
			retry = retry || (err == nil && !bytes.Equal(body, b.body))
		}
		if u := w.units[name]; retry && u != nil {
			delete(w.blocked, name)
			w.graph.Reject(u, nil)
			found = true
		}
	}
	return found
}

// adoptRoutes gives quarantined units the routes that an earlier process stored for their source. A unit
// that panics may have produced none, and deleting them would send their requests to a broader route.
func (w *writer) adoptRoutes(tx store.Tx) error {
	failed := map[managed.Source]*graph.Unit{}
	claimed := map[string]bool{}
	for _, u := range w.units {
		if u.Failure() == nil || u.Rejection() != nil {
			continue
		}
		if other := failed[sourceOf(u)]; other == nil || u.Name < other.Name {
			failed[sourceOf(u)] = u
		}
	}
	if len(failed) == 0 {
		return nil
	}

	for _, u := range w.units {
		for _, e := range u.Output.Entities {
			claimed[e.ID] = true
		}
	}

	for _, ref := range w.orphans {
		if ref.Kind != "routes" || claimed[ref.ID] {
			continue
		}

		body, err := tx.Get(ref.Kind, ref.ID)
		if err != nil {
			return err
		}
		source, _ := managed.SourceOf(body)
		if fields, err := w.validator.Kinds.ByKind(ref.Kind).Schema.Decode(body); err == nil && failed[source] != nil {
			out := &failed[source].Output
			out.Entities = append(out.Entities, graph.Quarantined(graph.Entity{Kind: ref.Kind, ID: ref.ID, Fields: fields}))
		}
	}
	return nil
}

// checkForeignChanges makes the next write compare everything if someone else changed a managed entity,
// such as a former leader, a control plane with the controller off, or a restore.
func (w *writer) checkForeignChanges() {
	if w.written == nil {
		return
	}

	errForeign := errors.New("foreign change")
	err := w.store.ViewCached(func(tx store.Tx) error {
		head := tx.Position()
		foreign := false
		if head == w.seen {
			return nil
		}
		if head.Lineage != w.seen.Lineage || head.Generation != w.seen.Generation || head.Revision <= w.seen.Revision {
			return errForeign
		}

		err := tx.ChangeSets(w.seen.Revision, func(set *store.ChangeSet) bool {
			foreign = !w.ownRevisions[set.To.Revision] && set.Summary != history.UpgradeSummary && slices.ContainsFunc(set.Changes, func(c store.Change) bool {
				return w.owners[catalog.Ref{Kind: c.Kind, ID: c.ID}] != "" || managed.Is(c.Body)
			})
			return !foreign
		})
		w.seen = head
		if foreign {
			return errForeign
		}
		return err
	})
	clear(w.ownRevisions)
	if err != nil {
		w.forget()
	}
}
