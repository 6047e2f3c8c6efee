package nodelist

import (
	"reflect"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Node is a listed node, connected or not. Its fields and methods need the list's lock.
type Node struct {
	Row
	// WarnedAt is when the node's divergence was last logged.
	WarnedAt time.Time

	list    *List
	session Session           // nil when not connected here
	remote  *remoteSession    // nil when not connected elsewhere
	bootID  string            // boot ID of the latest process
	report  nodereport.Report // the node's latest report
	number  uint32            // the node's index in each ledger entry's results
	// heldBack is not stored: the node reports it again when it connects.
	heldBack *heldback.List
	// lastProgressAt is when the node last applied an update or was known to be up to date.
	lastProgressAt time.Time
	// damaged is set if the root hash in Position is wrong because the node's configuration is corrupt.
	damaged bool
}

func (l *List) addLocked(row Row) *Node {
	n := &Node{Row: row, list: l, number: l.ledger.AllocNumber()}
	l.nodes[row.ID] = n
	return n
}

// HeldBack returns the entities that the node cannot build, or nil.
func (n *Node) HeldBack() *heldback.List { return n.heldBack }

// HasInexactRoot reports whether the root hash in Position may be one that the store never had.
func (n *Node) HasInexactRoot() bool { return n.damaged || n.Reduced }

// MarkSeen records that the node has sent a message.
func (n *Node) MarkSeen() { n.LastSeen = n.list.o.Now() }

// ResetStallTimer gives the node a full stallTimeout to apply an update.
func (n *Node) ResetStallTimer() { n.lastProgressAt = n.list.o.Now() }

// Announce shows a change of the node or its session to the other control planes and to waiting writes.
func (n *Node) Announce() {
	n.list.dirty = true
	n.list.markChangedLocked(n, stateChanged)
	n.list.wakeWaitersLocked()
}

// RecordPurged sets the node's purge mark.
func (n *Node) RecordPurged(m PurgeMark) {
	n.Purged = m
	n.list.dirty = true
	n.list.markChangedLocked(n, stateChanged)
}

// RecordReduced sets Reduced.
func (n *Node) RecordReduced(reduced bool) {
	if n.Reduced != reduced {
		n.Reduced = reduced
		n.list.markChangedLocked(n, stateChanged)
		n.list.persistSoonLocked()
	}
}

// RecordHeldBack replaces the entities that the node cannot build. It takes ownership of held.
func (n *Node) RecordHeldBack(held *heldback.List) {
	if reflect.DeepEqual(held, n.heldBack) {
		return
	}
	for i := range held.Listed() {
		if e := &held.Entities[i]; len(e.Causes) > 0 && e.Revision > n.Position.Revision {
			n.list.log.Warn("node holds back an entity", "node_id", n.ID, "hostname", n.Hostname, "revision", e.Revision, "held_back", held.Total, "reason", e.Describe())
			break
		}
	}
	n.heldBack = held
	n.list.markChangedLocked(n, stateChanged)
	n.list.wakeWaitersLocked()
}

// RecordApplied records that the node now serves p, without the parts in leftOut.
func (n *Node) RecordApplied(p store.Position, took time.Duration, leftOut []heldback.Refusal) {
	n.moveTo(p, took, leftOut)
	change := positionChanged
	if len(leftOut) > 0 {
		change = stateChanged
	}
	n.list.markChangedLocked(n, change)
	n.list.dirty = true
	n.list.countAckLocked()
}

func (n *Node) moveTo(p store.Position, took time.Duration, leftOut []heldback.Refusal) {
	n.list.ledger.RecordApplied(n.number, n.Position, p, n.heldBack, n.LastSeen)
	n.Position = p
	n.Source = "stream"
	n.AppliedAt = n.LastSeen
	n.ApplyTime = took
	n.lastProgressAt = n.LastSeen
	n.LeftOut = leftOut
	n.Forked = false
	n.damaged = false
	n.clearRefusal()
}

func (n *Node) clearRefusal() {
	n.RefusedAt = nil
	n.Refusals = nil
	n.Reason = ""
}

// RecordRejected records that the node does not take p.
func (n *Node) RecordRejected(p store.Position, why []heldback.Refusal) {
	n.RefusedAt = &p
	n.Refusals = why
	n.list.ledger.RecordRejected(n.number, n.Position, p, why, n.LastSeen)
}

// RecordDiverged records that the node's entities do not match the position that it claims to serve.
func (n *Node) RecordDiverged(serving store.Position) {
	n.lastProgressAt = n.list.lastProgressLocked(n)
	if serving.Lineage == n.list.head.Lineage || serving == (store.Position{}) {
		n.Position = serving
	}
	n.damaged = true
	n.list.markChangedLocked(n, stateChanged)
}

// RecordReport merges the report in a heartbeat into the node's last one.
func (n *Node) RecordReport(r *nodereport.Report) {
	if r.Waiting != nil {
		r.Waiting.At = n.LastSeen
	}
	n.report.Draining = r.Draining
	n.report.Waiting = r.Waiting
	n.report.CacheError = r.CacheError
	n.report.Dependencies = r.Dependencies
	n.report.SharedRedis = r.SharedRedis
	n.report.OutageSharesSince = r.OutageSharesSince
	n.report.LimitedProxies = r.LimitedProxies
	n.report.SSLCertExpiry = r.SSLCertExpiry
	n.report.VaultCertificates = r.VaultCertificates
	n.report.TLSSettings = r.TLSSettings
	for _, t := range r.TLSSettings {
		if t.Setting == "cluster_cert" && t.NotAfter != 0 { // the connection outlives a renewal
			n.CertExpiry = time.Unix(t.NotAfter, 0)
		}
	}
	if r.Balancer != nil {
		n.report.Balancer = r.Balancer
	}
	if r.Configuration != nil {
		n.report.Configuration = r.Configuration
	}
	if r.Integrity != nil {
		n.report.Integrity = r.Integrity
	}
	n.list.markChangedLocked(n, stateChanged)
}
