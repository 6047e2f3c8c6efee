package nodelist

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// KeepsToOtherStore reports whether the node serves another store than the one that it has rejected, or knows of one.
func (r *Row) KeepsToOtherStore() bool {
	if r.RefusedAt == nil {
		return false
	}
	servesOne := r.Position != store.Position{} && r.Position.Lineage != r.RefusedAt.Lineage
	return servesOne || slices.ContainsFunc(r.Refusals, heldback.Refusal.IsAboutStore)
}

// ServesOtherStore reports whether a node that is connected, or may be about to reconnect, serves entities of
// another store.
func (l *List) ServesOtherStore() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.o.Now()
	for _, n := range l.nodes {
		returning := n.Reconnecting || (!n.Departed && now.Sub(n.LastSeen) < ReconnectWindow)
		servesOther := n.Position.HasEntities() && n.Position.Lineage != l.head.Lineage
		if servesOther && (n.isOnline() || returning) {
			return true
		}
	}
	return false
}

// OtherStores returns the lineages of the other stores whose entities a connected node serves.
func (l *List) OtherStores() (lineages []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		p := n.Position
		if n.isOnline() && p.HasEntities() && p.Lineage != l.head.Lineage && !slices.Contains(lineages, p.Lineage) {
			lineages = append(lineages, p.Lineage)
		}
	}
	return lineages
}

// IsServed reports whether a connected node serves the store with a lineage.
func (l *List) IsServed(lineage string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		if n.isOnline() && n.Position.Lineage == lineage {
			return true
		}
	}
	return false
}

// RefusedAfter reports whether a listed node, connected or not, refuses this store and serves a later
// position of p's store than p.
func (l *List) RefusedAfter(p store.Position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		if n.RefusedAt != nil && n.Position.Lineage == p.Lineage && store.Compare(n.Position, p) > 0 {
			return true
		}
	}
	return false
}
