// Package dispatch carries commands to nodes through the control planes that they are connected to.
package dispatch

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const topicCommand = "nodes.command"

// Request is a command for one node, or for all when Node is "".
type Request struct {
	Node      string          `json:"node,omitempty"`
	Target    string          `json:"target"`
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments"`
	// Purge is the ID of a cache purge, and "" for other commands.
	Purge string `json:"purge,omitempty"`
}

// commandReply is the encoding of a pdk.NodeReply between control planes.
type commandReply struct {
	NodeID   string `json:"node_id"`
	Hostname string `json:"hostname"`
	Result   []byte `json:"result,omitempty"` // not json.RawMessage, because a node may send invalid JSON
	Error    string `json:"error,omitempty"`
	Code     Code   `json:"code,omitempty"`
}

// Options configures a Dispatcher.
type Options struct {
	// Cluster is nil if there are no other control planes.
	Cluster *cluster.Cluster
	// SendHere sends a command to the nodes that are connected to this control plane.
	SendHere func(context.Context, Request) []pdk.NodeReply
	// NodesAt returns an empty reply for each node of another control plane that a command addresses.
	NodesAt func(peer string, r Request) []pdk.NodeReply
}

// Dispatcher is safe for concurrent use.
type Dispatcher struct{ o Options }

// New returns a Dispatcher that also serves the commands of the other control planes.
func New(o Options) *Dispatcher {
	d := &Dispatcher{o}
	if o.Cluster.Shared() {
		cluster.Serve(o.Cluster, topicCommand, d.serve)
	}
	return d
}

// Broadcast sends a command to the nodes of all control planes, and waits for their replies until ctx is done.
func (d *Dispatcher) Broadcast(ctx context.Context, r Request) []pdk.NodeReply {
	var peers []string
	var replies []pdk.NodeReply
	if c := d.o.Cluster; c.Shared() {
		peers = c.Peers()
		if err := c.Unreachable(); err != nil && len(c.Members()) > 1 {
			replies = append(replies, pdk.NodeReply{Err: fmt.Errorf("reach the nodes of other control planes: %w", err)})
		}
	}

	remote := make(chan []pdk.NodeReply)
	for _, peer := range peers {
		go func() { remote <- d.Forward(ctx, peer, r) }()
	}

	replies = append(replies, d.o.SendHere(ctx, r)...)
	for range peers {
		replies = append(replies, <-remote...)
	}

	// A node that is failing over may have received the command twice; prefer the successful reply.
	byNode := make(map[string]pdk.NodeReply, len(replies))
	for _, reply := range replies {
		if _, twice := byNode[reply.NodeID]; !twice || reply.Err == nil {
			byNode[reply.NodeID] = reply
		}
	}
	return slices.SortedFunc(maps.Values(byNode), func(a, b pdk.NodeReply) int { return strings.Compare(a.NodeID, b.NodeID) })
}

// Forward sends a command through a peer. If the call fails, it returns an error for each of the
// peer's nodes.
func (d *Dispatcher) Forward(ctx context.Context, peer string, r Request) []pdk.NodeReply {
	expected := d.o.NodesAt(peer, r)
	var forwarded []commandReply
	if err := d.o.Cluster.Call(ctx, peer, topicCommand, r, &forwarded); err != nil {
		for i := range expected {
			expected[i].Err = fmt.Errorf("reach the node's control plane: %w", err)
		}
		return expected
	}
	replies := make([]pdk.NodeReply, len(forwarded))
	for i, f := range forwarded {
		replies[i] = pdk.NodeReply{NodeID: f.NodeID, Hostname: f.Hostname, Result: f.Result}
		if f.Error != "" {
			replies[i].Err = DecodeError(f.Code, f.Error)
		}
	}
	return replies
}

func (d *Dispatcher) serve(ctx context.Context, r Request) (out []commandReply) {
	for _, reply := range d.o.SendHere(ctx, r) {
		f := commandReply{NodeID: reply.NodeID, Hostname: reply.Hostname, Result: reply.Result}
		if reply.Err != nil {
			f.Error = reply.Err.Error()
			f.Code = codeOf(reply.Err)
		}
		out = append(out, f)
	}
	return out
}
