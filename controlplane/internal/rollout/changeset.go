package rollout

import (
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// ConflictError means that a write or an action was rejected because of a rollout.
type ConflictError struct {
	// ID is the rollout's ID, or "" if it has not started.
	ID      string
	Message string
}

func (e *ConflictError) Error() string { return e.Message }

// changeSet is a rollout's change, indexed to find the writes that conflict with it.
type changeSet struct {
	id      string
	catalog *catalog.Catalog
	changes []store.Change
	bodies  map[snapshot.Key][]byte // nil for a deleted entity
	// unique has the unique index values of the changed entities.
	// referenced has the entities that they reference.
	unique     map[store.Index]bool
	referenced map[catalog.Ref]bool
	plugins    definitions.Reach
}

func newChangeSet(id string, c *catalog.Catalog, changes []store.Change) (*changeSet, error) {
	s := &changeSet{id, c, changes, map[snapshot.Key][]byte{}, map[store.Index]bool{}, map[catalog.Ref]bool{}, definitions.ReachOf(changes...)}
	for _, change := range changes {
		s.bodies[snapshot.Key{Kind: change.Kind, ID: change.ID}] = change.Body
		constraints, err := c.Constraints(change.Kind, change.Body)
		if err != nil {
			return nil, err
		}
		for _, value := range constraints.Unique {
			s.unique[value] = true
		}
		for _, ref := range constraints.References {
			s.referenced[ref] = true
		}
	}
	return s, nil
}

// checkWrites returns a *ConflictError unless the writes are valid both with and without the rollout's
// change.
func (s *changeSet) checkWrites(writes []store.Change) error {
	for i := range writes {
		w := &writes[i]
		constraints, err := s.catalog.Constraints(w.Kind, w.Body)
		if err != nil {
			return err
		}
		if why := s.describeConflict(w, &constraints); why != "" {
			return &ConflictError{s.id, fmt.Sprintf("the write to %s %s conflicts with rollout %s, which %s", w.Kind, w.ID, s.id, why)}
		}
	}
	return nil
}

func (s *changeSet) describeConflict(w *store.Change, c *catalog.Constraints) string {
	switch staged, changed := s.bodies[snapshot.Key{Kind: w.Kind, ID: w.ID}]; {
	case changed && staged != nil:
		return "changes it"
	case changed && (w.Op == store.Delete || c.Runtime):
		return ""
	case changed:
		return "deletes it"
	case w.Op == store.Delete && s.referenced[catalog.Ref{Kind: w.Kind, ID: w.ID}]:
		return "refers to it"
	}

	if name := s.plugins.Conflict(definitions.ReachOf(*w)); name != "" {
		return "defines or configures the plugin " + name
	}

	for _, value := range c.Unique {
		if s.unique[value] {
			return "uses the same " + value.Name
		}
	}

	for _, ref := range c.References {
		// Runtime entities such as tokens must remain writable even if the rollout deletes their
		// parent. Completing the rollout deletes them with it.
		if staged, changed := s.bodies[snapshot.Key(ref)]; changed && staged == nil && !c.Runtime {
			return "deletes " + ref.Kind + " " + ref.ID
		}
	}
	return ""
}
