package hub

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// State is a node's synchronization state.
type State string

// Node states.
const (
	// Syncing means that the node is behind and is being sent what it lacks.
	Syncing State = "syncing"
	// Applied means that the node serves the newest configuration.
	Applied State = "applied"
	// Refused means that the node rejected a revision and serves an earlier position.
	Refused State = "refused"
	// Held means that the node is ahead of the store and keeps serving its current configuration.
	Held State = "held"
	// Stalled means that the node has been Syncing for stallTimeout without applying anything.
	Stalled State = "stalled"
	// Away means that the node is not connected.
	Away State = "away"
)

// Row is the stored record of a node.
type Row struct {
	ID        string            `json:"id"`
	Hostname  string            `json:"hostname"`
	IP        string            `json:"ip"`
	Version   string            `json:"version"`
	Labels    map[string]string `json:"labels,omitempty"`
	Position  store.Position    `json:"position"`
	Persisted store.Position    `json:"persisted"`
	Source    string            `json:"source,omitempty"`
	Reason    string            `json:"reason,omitempty"`
	// RefusedAt is the position that the node rejected, and Refusals are the errors.
	RefusedAt *store.Position    `json:"refused_at,omitempty"`
	Refusals  []heldback.Refusal `json:"refusals,omitempty"`
	// LeftOut lists the parts of the served configuration that the node ignores.
	LeftOut   []heldback.Refusal `json:"left_out,omitempty"`
	CreatedAt time.Time          `json:"created_at"`
	LastSeen  time.Time          `json:"last_seen"`
	AppliedAt time.Time          `json:"applied_at"`
	// ApplyTime is the time from receiving the last byte of an update to serving it.
	ApplyTime  time.Duration `json:"apply_time"`
	CertExpiry time.Time     `json:"cert_expiry"`
	// Joined means that the node has its own certificate, obtained with a join token.
	Joined bool `json:"joined,omitempty"`
	// Reconnecting means that the node was connected when the row was stored, and is expected back
	// after a control plane restart.
	Reconnecting bool `json:"due,omitempty"`
	// ExpectedAt is when a control plane last started with Reconnecting set.
	ExpectedAt time.Time `json:"expected_at,omitzero"`
	// Departed means that the node shut down cleanly or was evicted. Writes do not wait for it.
	Departed bool `json:"departed,omitempty"`
	// ControlPlane is the node id of the control plane that the node last connected to.
	ControlPlane string `json:"control_plane,omitempty"`
	// Connection orders a node's connections: a hybrid logical clock, in nanoseconds since 1970.
	Connection int64 `json:"connection,omitempty"`
	// LostAt is the store's revision at the time the node's connection broke. It is reset to 0 when the
	// node reconnects. It is not set by a clean shutdown or by the failure of a control plane.
	LostAt uint64 `json:"lost_at,omitempty"`
	// CrashedAt is the last LostAt after which the node came back as a new process.
	CrashedAt uint64 `json:"crashed_at,omitempty"`
	// DuplicateOf is set if another connected process uses the same node ID. It holds that ID, and the
	// ID field holds one derived from it.
	DuplicateOf string `json:"duplicate_of,omitempty"`
	// Forked means that Position is known to have writes that the store has lost. It is stored so that
	// the node stays in state Held after the change log is too short to prove the fork.
	Forked bool `json:"forked,omitempty"`
	// Lacks is what the node does not understand.
	Lacks skew.Lacks `json:"lacks,omitempty"`
	// Compared means that Lacks is known. It is unset in the rows of control planes that predate Lacks.
	Compared bool `json:"compared,omitempty"`
	// Reduced means that Position may be that of a reduced snapshot, whose root hash the store never had.
	Reduced bool `json:"reduced,omitempty"`
	// Purged says which cache purges the node has done.
	Purged PurgeMark `json:"purged,omitzero"`
}

// refusedPosition returns the position that the node rejected, or the zero position.
func (r *Row) refusedPosition() store.Position {
	if r.RefusedAt == nil {
		return store.Position{}
	}
	return *r.RefusedAt
}

func (h *Hub) loadNodes() error {
	var rows []Row
	err := h.o.Store.ViewCached(func(tx store.Tx) error {
		b, err := tx.Meta(store.MetaNodes)
		if errors.Is(err, store.ErrNotFound) || err == nil && len(b) == 0 {
			return nil
		}
		if err != nil {
			return err
		}
		return json.Unmarshal(b, &rows)
	})
	if err != nil {
		return fmt.Errorf("read list of nodes: %w", err)
	}
	now := h.o.Now()
	for _, r := range rows {
		if ahead := r.LastSeen.Sub(now); ahead > 0 { // the clock was set back
			r.LastSeen, r.CreatedAt = now, r.CreatedAt.Add(-ahead)
		}
		if r.Reconnecting {
			r.ExpectedAt = now
		}
		h.nodes[r.ID] = &node{Row: r, number: h.ledger.AllocNumber()}
	}
	return nil
}

// persistSoonLocked has the node list stored without waiting for the next interval.
func (h *Hub) persistSoonLocked() {
	h.dirty = true
	select {
	case h.persistSoon <- struct{}{}:
	default:
	}
}

// storeWait bounds how long a busy or unavailable store delays a new node.
const storeWait = time.Second

// AwaitStored waits until the store lists the node as connected. Call it before the node gets a
// configuration, so that writes still wait for the node if the control plane crashes and restarts.
func (s *Session) AwaitStored(ctx context.Context) {
	h := s.hub
	h.mu.Lock()
	stored := h.nextPersist
	h.persistSoonLocked()
	h.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	select {
	case <-stored:
	case <-ctx.Done():
	}
}

// persistNodes stores the list of nodes when it has changed.
func (h *Hub) persistNodes(ctx context.Context) error {
	h.mu.Lock()
	defer close(h.nextPersist)
	h.nextPersist = make(chan struct{})
	h.purgeLocked()
	if !h.dirty {
		h.mu.Unlock()
		return nil
	}
	rows := make([]Row, 0, len(h.nodes))
	for _, n := range h.nodes {
		row := n.Row
		row.Reconnecting = n.Reconnecting || n.isOnline()
		rows = append(rows, row)
	}
	h.dirty = false
	h.mu.Unlock()
	slices.SortFunc(rows, func(a, b Row) int { return strings.Compare(a.ID, b.ID) })
	b, err := json.Marshal(rows)
	if err != nil {
		return fmt.Errorf("encode list of nodes: %w", err)
	}
	_, err = h.o.Store.Update(ctx, store.Info{Summary: "list of nodes"}, func(tx store.WriteTx) error { return tx.SetMeta(store.MetaNodes, b) })
	if err != nil {
		h.mu.Lock()
		h.dirty = true
		h.mu.Unlock()
		return fmt.Errorf("store list of nodes: %w", err)
	}
	return nil
}

// nodeStateLocked derives a node's State.
func (h *Hub) nodeStateLocked(n *node) State {
	switch {
	case !n.isOnline():
		return Away
	case n.isAheadOfStore():
		return Held
	case n.Position == h.desiredPositionLocked(n, h.head) && n.session != nil && n.session.replaying:
		return Syncing
	case n.Position == h.desiredPositionLocked(n, h.head):
		return Applied
	case n.RefusedAt != nil:
		return Refused
	case h.o.Now().Sub(n.lastProgressAt) > stallTimeout:
		return Stalled
	default:
		return Syncing
	}
}

// revisionLagLocked returns how many revisions a node is behind, or nil if its position is not comparable with
// the head.
func (h *Hub) revisionLagLocked(n *node) *uint64 {
	switch {
	case n.Position == (store.Position{}):
		return new(h.head.Revision)
	case n.Position.Lineage != h.head.Lineage || n.Position.Generation != h.head.Generation || n.Position.Revision > h.head.Revision:
		return nil
	}
	return new(h.head.Revision - n.Position.Revision)
}

// lagSecondsLocked returns the age in seconds of the oldest revision that a node lacks: 0 if it lacks
// none, nil if unknown.
func (h *Hub) lagSecondsLocked(n *node) *float64 {
	switch {
	case n.Position == h.desiredPositionLocked(n, h.head):
		return new(0.0)
	case n.Position != store.Position{} && (n.Position.Lineage != h.head.Lineage || n.Position.Generation != h.head.Generation):
		return nil
	}
	announcedAt, found := h.ledger.Oldest(n.Position.Revision, h.head.Revision)
	if !found {
		return nil
	}
	// For a revision older than the ledger, this is a lower bound.
	return new(max(0, h.o.Now().Sub(announcedAt).Seconds()))
}

// PositionJSON returns a position as a JSON-encodable value, or nil for the zero position.
func PositionJSON(p store.Position) any {
	if p == (store.Position{}) {
		return nil
	}
	return map[string]any{"lineage": p.Lineage, "generation": p.Generation, "revision": p.Revision, "root": p.Root.String()}
}
