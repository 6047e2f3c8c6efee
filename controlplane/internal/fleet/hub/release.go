package hub

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// maxGeneration is the limit for node-reported generations. Release ignores higher ones, so that a
// faulty node cannot exhaust the store's generation counter.
const maxGeneration = 1 << 52

// Release is the result of Hub.Release.
type Release struct {
	// Position is the head after the release.
	Position store.Position
	// Released has the IDs of the nodes that now accept the store's configuration.
	// Foreign has the IDs of the nodes that still reject it because they serve another store's
	// configuration.
	Released, Foreign []string
}

// Release unblocks connected nodes that have revisions that the store lacks. It raises the store's
// generation, so that they discard those revisions. With force, it also confirms a store that is lost or that
// nodes of another store refuse. Otherwise it changes nothing.
func (h *Hub) Release(ctx context.Context, actor string, force bool) (Release, error) {
	// Read the nodes' positions before the store's. In the other order, a concurrent write could make a
	// node appear to be ahead of the store.
	nodes := h.Statuses()
	head, err := h.o.Store.Sync(ctx)
	if err != nil {
		return Release{}, fmt.Errorf("release data planes: %w", err)
	}
	r := Release{Position: head}
	// Disconnected nodes may have generations that the store has never seen. As in a restore, use the
	// current Unix time as the minimum generation in order to exceed them.
	floor := uint64(max(0, h.o.Now().Unix()))
	for i := range nodes {
		n := &nodes[i]
		switch p := n.Position; {
		case n.State == Away, p == store.Position{}:
		case p.Lineage != head.Lineage:
			if n.State == Refused {
				r.Foreign = append(r.Foreign, n.ID)
			}
		case p.Generation > head.Generation && p.Generation < maxGeneration, p.Generation == head.Generation && (p.Revision > head.Revision || n.State == Held && n.Forked):
			r.Released, floor = append(r.Released, n.ID), max(floor, p.Generation)
		}
	}
	if len(r.Released) > 0 {
		if r.Position, err = h.o.Store.RaiseGenerationAbove(floor); err != nil {
			return Release{}, fmt.Errorf("release data planes: %w", err)
		}
	}
	lost := h.keeper.Lost()
	if lost && !force && len(r.Foreign) == 0 { // no list can show the nodes that would lose their routes
		return Release{}, store.ErrLost
	}
	if force && (lost || len(r.Foreign) > 0) {
		info := store.Info{Actor: actor, Summary: "release data planes", Confirms: store.Confirmed, ForceRevision: true}
		if r.Position, err = h.o.Store.Update(ctx, info, func(store.WriteTx) error { return nil }); err != nil {
			return Release{}, fmt.Errorf("release data planes: %w", err)
		}
		r.Released, r.Foreign = append(r.Released, r.Foreign...), nil
	}
	if len(r.Released) > 0 {
		h.log.Warn("released data planes; they discard what the store lacks", "nodes", len(r.Released), "generation", r.Position.Generation, "revision", r.Position.Revision)
	}
	slices.Sort(r.Released)
	slices.Sort(r.Foreign)
	return r, nil
}
