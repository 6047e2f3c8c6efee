// Package release implements "nodes release": an operator's decision that data planes follow the store,
// although it lacks something that they serve, or that a lost store is to be refilled.
package release

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lostwrites"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Request is what an operator asks for.
type Request struct {
	Actor string
	// Force also confirms a store that is lost, or that nodes of another store refuse. It lets the listed nodes
	// return that have left the store.
	Force bool
	// DryRun returns the result without changing anything.
	DryRun bool
}

// Result is the outcome of a release.
type Result struct {
	// Position is the head after the release.
	Position store.Position
	// Released has the IDs of the nodes that now accept the store's configuration.
	// Foreign has the IDs of the nodes that still reject it because they serve another store's
	// configuration.
	Released, Foreign []string
	// Confirmed means that nodes of the stores that this one replaces now follow it.
	Confirmed bool
	// Opened means that a lost store now accepts writes. It stays lost until it lacks nothing that the nodes serve.
	Opened bool
}

// Run raises the store's generation if nodes have revisions that it lacks, so that they discard those, and
// forgets the lost writes. It reads the store after the caller has listed the nodes: in the other order, a
// concurrent write could make a node appear to be ahead.
func Run(ctx context.Context, st store.Store, nodes []nodelist.NodeStatus, request Request) (Result, error) {
	r, err := run(ctx, st, nodes, request)
	if err != nil {
		return Result{}, fmt.Errorf("release data planes: %w", err)
	}
	return r, nil
}

func run(ctx context.Context, st store.Store, nodes []nodelist.NodeStatus, request Request) (r Result, err error) {
	var id store.Identity
	var lost store.Position
	err = st.View(ctx, func(tx store.Tx) (err error) {
		r.Position = tx.Position()
		if lost, err = lostwrites.Position(tx); err != nil {
			return err
		}
		id, err = store.IdentityOf(tx)
		return err
	})
	if err != nil {
		return r, err
	}

	mayServeOthers := id.Unexpected && max(id.Standing, id.Goal) >= store.InUse
	if mayServeOthers && !request.Force { // the store may serve another cluster, which opening it would stop
		return r, store.ErrUnexpected
	}

	generation, lineages := r.addNodes(nodes)
	// The nodes that have the lost writes may be disconnected.
	raises := len(r.Released) > 0 || (lost.Generation >= r.Position.Generation && lost != store.Position{})
	r.Opened = !request.Force && id.Distrusted()
	r.Confirmed = request.Force && (id.Distrusted() || len(r.Foreign) > 0)
	if r.Confirmed {
		r.Released = append(r.Released, r.Foreign...)
		r.Foreign = nil
	}
	slices.Sort(r.Released)
	slices.Sort(r.Foreign)

	if request.DryRun {
		return r, nil
	}

	if raises {
		// Disconnected nodes may have generations that the store has never seen. As in a restore, the
		// current Unix time exceeds them.
		if _, err = st.RaiseGenerationAbove(max(generation, uint64(max(0, time.Now().Unix())))); err != nil {
			return r, err
		}
	}

	mayHaveLeft := func(n nodelist.NodeStatus) bool { return n.State == nodelist.Away }
	forces := r.Confirmed || (request.Force && slices.ContainsFunc(nodes, mayHaveLeft))
	info := store.Info{Actor: request.Actor, Summary: "release data planes", ForceRevision: forces}
	r.Position, err = st.Update(ctx, info, func(tx store.WriteTx) error {
		if err := lostwrites.Forget(tx); err != nil {
			return err
		}
		switch {
		case forces:
			return force(tx, r.Confirmed, lineages)
		case r.Opened:
			return open(tx)
		}
		return nil
	})
	return r, err
}

// force lets nodes return to the store. If it confirms, the store replaces the expected one and those with the given
// lineages. The transaction must create a revision.
func force(tx store.WriteTx, confirms bool, lineages []string) error {
	id, err := store.IdentityOf(tx)
	if err != nil {
		return err
	}

	head := tx.Position()
	id.ForcedAt = store.Milestone{Generation: head.Generation, Revision: head.Revision + 1}
	if !confirms {
		return store.SetIdentity(tx, id)
	}

	for _, lineage := range lineages {
		id.AddReplaced(lineage)
	}

	if id.Unexpected {
		id.AddReplaced(tx.ExpectedLineage())
	}
	if id.Standing != store.Confirmed { // an earlier confirmation keeps its Goal
		id.Standing = store.Confirmed
		id.Goal = store.Confirmed
	}
	return store.SetIdentity(tx, id)
}

// open lets a lost store accept writes.
func open(tx store.WriteTx) error {
	id, err := store.IdentityOf(tx)
	if err != nil || !id.Distrusted() || id.Standing >= store.InUse { // it has changed since the release began
		return err
	}
	if id.Unexpected {
		id.AddReplaced(tx.ExpectedLineage())
	}
	id.Standing = store.Lost
	id.Goal = max(id.Goal, store.InUse)
	return store.SetIdentity(tx, id)
}

// addNodes lists the connected nodes that do not follow the store. It returns the highest generation of its own
// nodes, and the lineages of the others.
func (r *Result) addNodes(nodes []nodelist.NodeStatus) (generation uint64, lineages []string) {
	head := r.Position
	for i := range nodes {
		n := &nodes[i]
		p := n.Position
		laterGeneration := p.Generation > head.Generation && p.Generation < lostwrites.MaxGeneration
		hasLostWrites := p.Revision > head.Revision || (n.State == nodelist.Held && n.Forked)
		switch {
		case n.State == nodelist.Away:
			// Disconnected nodes are not listed.
		case p.Lineage != head.Lineage:
			if n.State == nodelist.Refused && n.KeepsToOtherStore() {
				r.Foreign = append(r.Foreign, n.ID)
				lineages = append(lineages, p.Lineage)
			}
		case laterGeneration, p.Generation == head.Generation && hasLostWrites:
			r.Released = append(r.Released, n.ID)
			generation = max(generation, p.Generation)
		}
	}

	return generation, lineages
}
