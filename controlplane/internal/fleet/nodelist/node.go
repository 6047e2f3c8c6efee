package nodelist

import (
	"reflect"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Node is a listed node, connected or not. List.mu guards it, and no other package gets one.
type Node struct {
	Row

	list   *List
	conn   *Connection       // nil when not connected here
	remote *remoteSession    // nil when not connected elsewhere
	bootID string            // boot ID of the latest process
	report nodereport.Report // the node's latest report
	number uint32            // the node's number in the propagation tracker
	// heldBack is not stored: the node reports it again when it connects.
	heldBack *heldback.List
	// lastProgressAt is when the node last applied an update or was known to be up to date.
	lastProgressAt time.Time
	// damaged is set if the root hash in Position is wrong because the node's configuration is corrupt.
	damaged bool
	// warnedAt is when the node's divergence was last logged.
	warnedAt time.Time
}

func (l *List) addLocked(row Row) *Node {
	n := &Node{Row: row, list: l, number: l.propagation.AllocNumber()}
	l.nodes[row.ID] = n
	return n
}

// markSeen records that the node has sent a message.
func (n *Node) markSeen() { n.LastSeen = n.list.o.Now() }

// announce shows a change of the node or its session to the other control planes and to waiting writes.
func (n *Node) announce() {
	n.list.dirty = true
	n.list.markChangedLocked(n, stateChanged)
	n.list.wakeWaitersLocked()
}

// setHeldBack replaces the entities that the node cannot build. It takes ownership of held.
func (n *Node) setHeldBack(held *heldback.List) {
	if reflect.DeepEqual(held, n.heldBack) {
		return
	}
	for i := range held.Listed() {
		if e := &held.Entities[i]; len(e.Causes) > 0 && e.Revision > n.Position.Revision {
			message := "node holds back an entity"
			if e.Outcome == heldback.OutcomeUnsupported {
				message = "node ignores what it does not support in an entity"
			}
			n.list.log.Warn(message,
				"node_id", n.ID, "hostname", n.Hostname, "revision", e.Revision, "held_back", held.Total, "reason", e.Describe())
			break
		}
	}
	n.heldBack = held
	n.list.markChangedLocked(n, stateChanged)
	n.list.wakeWaitersLocked()
}

func (n *Node) moveTo(p store.Position, took time.Duration, leftOut []heldback.Refusal) {
	n.list.propagation.RecordApplied(n.number, n.Position, p, n.heldBack, n.LastSeen)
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

// mergeReport merges the report in a heartbeat into the node's last one.
func (n *Node) mergeReport(r *nodereport.Report) {
	if r.Waiting != nil {
		r.Waiting.At = n.LastSeen
	}

	n.report.Draining = r.Draining
	n.report.Waiting = r.Waiting
	n.report.Stalled = r.Stalled
	n.report.Losses = r.Losses
	n.report.UntriedDependencies = r.UntriedDependencies
	n.report.CacheError = r.CacheError
	n.report.GeoIPError = r.GeoIPError
	n.report.GeoIPStale = r.GeoIPStale
	n.report.NoGeoIP = r.NoGeoIP
	n.report.Dependencies = r.Dependencies
	n.report.SharedRedis = r.SharedRedis
	n.report.Shortages = r.Shortages
	n.report.CookieMisses = r.CookieMisses
	n.report.OutageSharesSince = r.OutageSharesSince
	n.report.StuckUsage = r.StuckUsage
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
