package hub

import (
	"cmp"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
)

// Lacking groups the nodes that writes wait for by what they lack, and omits those that lack nothing.
func (h *Hub) Lacking() []skew.Group {
	h.mu.Lock()
	defer h.mu.Unlock()
	var groups []skew.Group
	for _, n := range h.nodes {
		if len(n.Lacks) == 0 || n.Departed {
			continue
		}
		if !n.isOnline() && h.graceLeftLocked(n) <= 0 {
			continue
		}
		i := slices.IndexFunc(groups, func(g skew.Group) bool { return slices.Equal(g.Lacks, n.Lacks) })
		if i < 0 {
			groups = append(groups, skew.Group{Lacks: n.Lacks, Node: n.ID})
		} else {
			groups[i].Node = min(groups[i].Node, n.ID)
		}
	}
	slices.SortFunc(groups, func(a, b skew.Group) int { return cmp.Compare(a.Node, b.Node) })
	return groups
}

// Unsupported returns the sorted terms that any of the nodes that writes wait for lacks. A node that only
// an old control plane has seen counts as old, so that it finds nothing new when it reconnects.
func (h *Hub) Unsupported() []string {
	var terms []string
	if h.hasUncomparedNode() {
		terms = h.o.Skew.NewTerms()
	}
	for _, group := range h.Lacking() {
		terms = append(terms, group.Lacks...)
	}
	slices.Sort(terms)
	return slices.Compact(terms)
}

func (h *Hub) hasUncomparedNode() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, n := range h.nodes {
		if !n.Compared && !n.Departed && (n.isOnline() || h.graceLeftLocked(n) > 0) {
			return true
		}
	}
	return false
}

// reduceStep replaces a step with a reduced snapshot if the node needs one; see snapshot.Source.Reduced.
func (s *Session) reduceStep(need *snapshot.StepRequest, step *snapshot.Step) (*snapshot.Step, error) {
	h := s.hub
	if step.Plan == snapshot.Held || !s.lacks.Has("listeners") {
		return step, nil
	}
	uses, err := h.o.Skew.FindStored(h.o.Store, s.lacks)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(uses, func(u skew.StoredUse) bool { return slices.ContainsFunc(u.Terms, snapshot.IsReducible) }) {
		return step, nil
	}
	reduced, err := h.o.Source.Reduced(s.form, need.From)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	s.reduced = reduced.To
	if !s.node.Reduced {
		s.node.Reduced = true
		h.markChangedLocked(s.node, stateChanged)
		h.persistSoonLocked()
	}
	if reduced.To == need.From && s.served.needs == 0 {
		return &snapshot.Step{Plan: snapshot.UpToDate, To: reduced.To}, nil
	}
	return &snapshot.Step{Plan: snapshot.FullSnapshot, To: reduced.To, Snapshot: reduced}, nil
}
