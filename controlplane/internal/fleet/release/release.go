// Package release implements "nodes release": an operator's decision that data planes follow the store,
// although it lacks something that they serve.
package release

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// maxGeneration is the limit for node-reported generations. A release ignores higher ones, so that a
// faulty node cannot exhaust the store's generation counter.
const maxGeneration = 1 << 52

// Request is what an operator asks for.
type Request struct {
	Actor string
	// Force also confirms a store that is lost, or that nodes of another store refuse.
	Force bool
	// WritesLost means that lost writes are known, even if no node that has them is connected.
	WritesLost bool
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
	// Confirmed means that nodes of any store now follow this one.
	Confirmed bool
}

// Run raises the store's generation if connected nodes have revisions that it lacks, so that they discard
// those. It reads the store after the caller has listed the nodes: in the other order, a concurrent write
// could make a node appear to be ahead.
func Run(ctx context.Context, st store.Store, nodes []nodelist.NodeStatus, request Request) (r Result, err error) {
	err = st.View(ctx, func(tx store.Tx) error {
		r.Position = tx.Position()
		return store.RefuseIfLost(tx)
	})
	lost := errors.Is(err, store.ErrLost)
	if err != nil && !lost {
		return Result{}, fmt.Errorf("release data planes: %w", err)
	}
	generation := r.addNodes(nodes)
	if lost && !request.Force && len(r.Foreign) == 0 { // no list can show the nodes that would lose their routes
		return Result{}, store.ErrLost
	}
	raises := len(r.Released) > 0 || request.WritesLost
	r.Confirmed = request.Force && (lost || len(r.Foreign) > 0)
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
		if r.Position, err = st.RaiseGenerationAbove(max(generation, uint64(max(0, time.Now().Unix())))); err != nil {
			return Result{}, fmt.Errorf("release data planes: %w", err)
		}
	}
	if r.Confirmed {
		info := store.Info{Actor: request.Actor, Summary: "release data planes", Confirms: store.Confirmed, ForceRevision: true}
		if r.Position, err = st.Update(ctx, info, func(store.WriteTx) error { return nil }); err != nil {
			return Result{}, fmt.Errorf("release data planes: %w", err)
		}
	}
	return r, nil
}

// addNodes lists the connected nodes that do not follow the store, and returns their highest generation.
func (r *Result) addNodes(nodes []nodelist.NodeStatus) (generation uint64) {
	head := r.Position
	for i := range nodes {
		n := &nodes[i]
		p := n.Position
		laterGeneration := p.Generation > head.Generation && p.Generation < maxGeneration
		hasLostWrites := p.Revision > head.Revision || n.State == nodelist.Held && n.Forked
		switch {
		case n.State == nodelist.Away, p == store.Position{}:
		case p.Lineage != head.Lineage:
			if n.State == nodelist.Refused {
				r.Foreign = append(r.Foreign, n.ID)
			}
		case laterGeneration, p.Generation == head.Generation && hasLostWrites:
			r.Released = append(r.Released, n.ID)
			generation = max(generation, p.Generation)
		}
	}
	return generation
}
