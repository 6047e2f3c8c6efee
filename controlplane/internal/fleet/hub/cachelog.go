package hub

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/dispatch"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/purgelog"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Cache describes a plugin that caches responses in the memory of nodes. The hub logs its purges in the
// store, and replays them to the nodes that missed them.
type Cache struct {
	// Plugin is the target of the commands.
	Plugin string
	// Purges are the commands that drop entries. Without arguments, the first one drops all.
	Purges []string
	// MemoryOnly limits the arguments of a purge, which may be nil, to the node's own memory.
	MemoryOnly func(arguments json.RawMessage) json.RawMessage
	// Shared means that entries can also be in a server that all nodes use.
	Shared bool
}

// cacheOf returns the cache that a command purges, or nil.
func (h *Hub) cacheOf(r *dispatch.Request) *Cache {
	for i := range h.o.Caches {
		if c := &h.o.Caches[i]; c.Plugin == r.Target && slices.Contains(c.Purges, r.Name) {
			return c
		}
	}
	return nil
}

// purgeCaches sends a purge to the connected nodes, and then logs it for the others. In that order, a
// replay cannot take an entry away before the node has reported finding it.
func (h *Hub) purgeCaches(ctx context.Context, r dispatch.Request) []pdk.NodeReply {
	r.Purge = rand.Text()
	replies := h.commands.Broadcast(ctx, r)
	entry := purgelog.Entry{Target: r.Target, Name: r.Name, Arguments: r.Arguments, ID: r.Purge}
	err := h.purgeLog.Append(context.WithoutCancel(ctx), entry) // an unresponsive node may have used up ctx
	switch {
	case err != nil:
		h.log.Warn("failed to store a cache purge", "error", err)
		err = fmt.Errorf("it is disconnected, and the purge could not be stored for it: %w", err)
	case h.o.Stateless:
		err = errors.New("it is disconnected, and misses the purge if another control plane takes over before it returns")
	default:
		return replies
	}

	reached := map[string]bool{}
	for _, reply := range replies {
		reached[reply.NodeID] = true
	}

	for _, n := range h.nodes.Nodes() {
		if !reached[n.ID] && !n.Departed {
			replies = append(replies, pdk.NodeReply{NodeID: n.ID, Hostname: n.Hostname, Err: err})
		}
	}
	return replies
}

// setPurges replays a changed log to the connected nodes that need it.
func (h *Hub) setPurges(l purgelog.Log) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.purges = l
	h.replayPurgesLocked()
}

// followPurges picks up the purges that other control planes have logged. It runs before each revision is
// sent, when a node connects, and periodically.
func (h *Hub) followPurges() {
	if !h.o.Cluster.Shared() {
		return
	}
	if err := h.purgeLog.Load(); err != nil {
		h.log.Warn("failed to read the cache purges of other control planes", "error", err)
	}
}
