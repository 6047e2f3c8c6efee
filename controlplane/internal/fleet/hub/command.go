package hub

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/dispatch"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Errors returned by Command.
var (
	ErrUnknown      = errors.New("node not found")
	ErrNotConnected = errors.New("the node is not connected")
)

// Command sends a command to one node, whichever control plane it is connected to, and waits for its
// reply until ctx is done.
func (h *Hub) Command(ctx context.Context, id, target, name string, arguments any) (json.RawMessage, error) {
	encoded, err := json.Marshal(arguments)
	if err != nil {
		return nil, fmt.Errorf("encode arguments of %s %s: %w", target, name, err)
	}

	peer, listed := h.nodes.PeerOf(id)
	var replies []pdk.NodeReply
	switch r := (dispatch.Request{Node: id, Target: target, Name: name, Arguments: encoded}); {
	case !listed:
		return nil, ErrUnknown
	case peer != "":
		replies = h.commands.Forward(ctx, peer, r)
	default:
		replies = h.sendCommand(ctx, r)
	}
	if len(replies) == 0 {
		return nil, ErrNotConnected
	}
	return replies[0].Result, replies[0].Err
}

// Broadcast implements pdk.Fleet. It sends a command to the nodes of all control planes and waits for
// their replies until ctx is done. A purge of one of Options.Caches also reaches the nodes that connect later.
func (h *Hub) Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply {
	encoded, err := json.Marshal(arguments)
	if err != nil {
		return []pdk.NodeReply{{Err: fmt.Errorf("encode arguments of %s %s: %w", target, name, err)}}
	}
	r := dispatch.Request{Target: target, Name: name, Arguments: encoded}
	if h.cacheOf(&r) != nil {
		return h.purgeCaches(ctx, r)
	}
	return h.commands.Broadcast(ctx, r)
}

// nodesAt implements dispatch.Options.NodesAt.
func (h *Hub) nodesAt(peer string, r dispatch.Request) (expected []pdk.NodeReply) {
	for id, hostname := range h.nodes.HostnamesAt(peer) {
		if r.Node == "" || r.Node == id {
			expected = append(expected, pdk.NodeReply{NodeID: id, Hostname: hostname})
		}
	}
	return expected
}

// sendCommand sends a command to the nodes that are connected to this control plane.
func (h *Hub) sendCommand(ctx context.Context, r dispatch.Request) []pdk.NodeReply {
	if r.Purge != "" {
		h.followPurges() // or a burst of purges would overrun the nodes' marks
	}

	var replies []pdk.NodeReply
	var sessions []*Session
	var commands []*Command
	h.mu.Lock()
	for _, s := range h.sessions {
		isAddressed := r.Node == "" || r.Node == s.nodeID
		if s.endedLocked() || !isAddressed {
			continue
		}
		c := s.queueCommandLocked(r)
		if r.Purge != "" {
			c.onReply = func(err error) {
				if err == nil {
					s.recordPurgeLocked(r.Purge)
				}
			}
		}
		replies = append(replies, pdk.NodeReply{NodeID: s.nodeID, Hostname: s.hostname})
		sessions = append(sessions, s)
		commands = append(commands, c)
	}
	h.mu.Unlock()

	for i, c := range commands {
		replies[i].Result, replies[i].Err = sessions[i].awaitCommandResult(ctx, c)
	}
	return replies
}

func (s *Session) queueCommandLocked(r dispatch.Request) *Command {
	s.hub.lastCommandID++
	c := &Command{ID: s.hub.lastCommandID, Target: r.Target, Name: r.Name, Arguments: r.Arguments, done: make(chan struct{})}
	s.commands = append(s.commands, c)
	s.wake()
	return c
}

// awaitCommandResult returns a command's result. A result that has already arrived is returned even if ctx is done.
func (s *Session) awaitCommandResult(ctx context.Context, c *Command) (json.RawMessage, error) {
	select {
	case <-c.done:
	case <-ctx.Done():
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	select {
	case <-c.done:
		return c.result, c.err
	default:
	}
	delete(s.pending, c.ID)
	s.commands = slices.DeleteFunc(s.commands, func(other *Command) bool { return other == c })
	return nil, fmt.Errorf("no response from the node: %w", ctx.Err())
}

// Command is a request from the control plane to a node.
type Command struct {
	ID           uint64
	Target, Name string
	Arguments    json.RawMessage

	// onReply, if not nil, is called with hub.mu held when the node replies.
	onReply func(err error)
	done    chan struct{}
	// result and err are set before done is closed.
	result json.RawMessage
	err    error
}

func (c *Command) complete(result json.RawMessage, err error) {
	c.result = result
	c.err = err
	close(c.done)
}

// CompleteCommand records the node's reply to a command.
func (s *Session) CompleteCommand(id uint64, result json.RawMessage, err error) {
	s.conn.MarkSeen()
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if c := s.pending[id]; c != nil {
		delete(s.pending, id)
		c.complete(result, err)
		if c.onReply != nil {
			c.onReply(err)
		}
	}
}
