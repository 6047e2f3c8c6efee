package nodelist

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/heldback"
)

// When all nodes share one certificate, node IDs are unlimited: a crash-looping container gets a new
// one on each start, and an attacker can invent any number. These limits bound the node list.
const (
	// minLifetime is how long a node must have been known to stay listed for PurgeDelay.
	minLifetime = 5 * time.Minute
	// maxShortLived bounds the disconnected nodes that were known for less than minLifetime. The most
	// recent ones are kept.
	maxShortLived = 100
	// maxDisconnectedBytes bounds the total size of the rows of disconnected nodes. The same limit
	// applies separately to their last reports. Nodes with the shortest lifetime are dropped first.
	maxDisconnectedBytes = 8 << 20
)

// lifetime returns how long the node has been known. It is unlimited for a node that joined with a
// token.
func (n *Node) lifetime() time.Duration {
	if n.Joined {
		return 1<<63 - 1
	}
	return n.LastSeen.Sub(n.CreatedAt)
}

// size estimates the row's size in bytes, in memory and in the store.
func (r *Row) size() int {
	size := 1000 + len(r.Hostname) + len(r.Version) + len(r.Source) + len(r.Reason)
	for name, value := range r.Labels {
		size += len(name) + len(value)
	}
	for _, list := range [][]heldback.Refusal{r.Refusals, r.LeftOut} {
		for i := range list {
			f := &list[i]
			size += 100 + len(f.Kind) + len(f.ID) + len(f.Name) + len(f.Field) + len(f.Message)
		}
	}
	return size
}

// pruneLocked drops nodes that have been disconnected for too long or that exceed the limits.
func (l *List) pruneLocked() {
	l.disconnects = 0
	oldest := l.o.Now().Add(-l.o.PurgeDelay)
	var disconnected, shortLived []*Node
	for _, n := range l.nodes {
		if n.isOnline() {
			continue
		}
		switch {
		case n.LastSeen.Before(oldest):
			l.removeLocalNodeLocked(n)
		case n.lifetime() < minLifetime:
			shortLived = append(shortLived, n)
		default:
			disconnected = append(disconnected, n)
		}
	}

	slices.SortFunc(shortLived, func(a, b *Node) int { return b.LastSeen.Compare(a.LastSeen) })
	for len(shortLived) > maxShortLived {
		l.removeLocalNodeLocked(shortLived[len(shortLived)-1])
		shortLived = shortLived[:len(shortLived)-1]
	}

	disconnected = append(disconnected, shortLived...)
	slices.SortFunc(disconnected, func(a, b *Node) int {
		return cmp.Or(cmp.Compare(b.lifetime(), a.lifetime()), b.LastSeen.Compare(a.LastSeen))
	})

	size := 0
	reportSize := 0
	for _, n := range disconnected {
		reportSize += n.report.Size() + n.heldBack.Size()
		if reportSize > maxDisconnectedBytes {
			n.report.Balancer = nil
			n.heldBack = nil
		}
		size += n.size()
		if size > maxDisconnectedBytes {
			l.removeLocalNodeLocked(n)
		}
	}
}
