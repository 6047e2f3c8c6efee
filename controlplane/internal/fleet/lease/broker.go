package lease

import (
	"context"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	client "github.com/sluice-gateway/sluice/shared/ratelimit/lease"
)

const (
	// noticeDelay and relayDelay are how long changes are collected for a node, and for other control planes.
	noticeDelay = 500 * time.Millisecond
	relayDelay  = 250 * time.Millisecond
)

// Broker leases quota from a Ledger to nodes, and tells all nodes of the changes. It is safe for concurrent use.
type Broker struct {
	ledger Ledger
	// feed has the notices for this control plane's nodes.
	// outbox has those for other control planes, and is nil if there are none.
	feed, outbox *Feed
}

// NewBroker returns a Broker. shared means that other control planes use the ledger; then call Relay.
func NewBroker(ledger Ledger, shared bool) *Broker {
	b := &Broker{ledger: ledger, feed: NewFeed(noticeDelay)}
	if shared {
		b.outbox = NewFeed(relayDelay)
	}
	return b
}

// Lease returns a grant for each of a plugin's requests. nodes is the number of connected nodes.
func (b *Broker) Lease(ctx context.Context, holder Holder, nodes int, plugin string, requests []pdk.LeaseRequest) ([]pdk.LeaseGrant, error) {
	batch := make([]Request, len(requests))
	for i, r := range requests {
		batch[i] = Request{
			Counter:    plugin + "\x00" + r.Counter,
			Start:      r.Start,
			End:        r.End,
			Limit:      r.Limit,
			Used:       r.Used,
			Held:       r.Held,
			Waiting:    r.Waiting,
			Ahead:      r.Ahead,
			Recallable: r.Recallable,
			Fresh:      r.Fresh,
			Foldable:   holder.Foldable,
		}
		if r.Group != "" {
			batch[i].Group = plugin + "\x00" + r.Group
		}
	}

	grants, err := b.ledger.LeaseAll(ctx, holder, nodes, batch)
	if err != nil {
		return nil, err
	}

	out := make([]pdk.LeaseGrant, len(grants))
	notices := make([]Notice, 0, len(grants))
	for i, g := range grants {
		r := &requests[i]
		out[i] = pdk.LeaseGrant{
			Granted:    g.Granted,
			Taken:      g.Taken,
			Unused:     g.Unused,
			Ahead:      g.Ahead,
			Nodes:      nodes,
			Recallable: r.Recallable,
			Recalling:  g.Recalling,
			Ledger:     g.Ledger,
		}
		notices = appendNotices(notices, plugin, r, g)
	}

	b.feed.Publish(notices)
	if b.outbox != nil {
		b.outbox.Publish(notices)
	}
	return out, nil
}

// appendNotices appends what the other nodes need to know of a grant.
func appendNotices(notices []Notice, plugin string, r *pdk.LeaseRequest, g Grant) []Notice {
	if !g.Changed && !g.Recalled {
		return notices
	}

	name := r.Counter
	if r.Group != "" {
		name = r.Group
	}

	id := client.CounterID(plugin, name, client.Window{Start: r.Start, End: r.End})
	if g.Changed {
		usage := excess(g.Taken, g.Unused)
		if !r.Recallable {
			usage = excess(usage, r.Held+excess(g.Granted, r.Waiting))
		}
		notices = append(notices, Notice{ID: id, Usage: usage})
	}
	if g.Recalled {
		notices = append(notices, Notice{ID: id, Recall: true})
	}
	return notices
}

// NoticesAfter waits for the notices after a node's cursor.
func (b *Broker) NoticesAfter(ctx context.Context, after client.Cursor) client.Notices {
	return b.feed.After(ctx, after)
}

// Relay passes this control plane's notices to send until ctx is done. The other control planes pass them
// to Receive. A lost notice delays a count until its next change, and a recall until its timeout.
func (b *Broker) Relay(ctx context.Context, send func(client.Notices)) {
	cursor := client.Cursor{Feed: b.outbox.id}
	for ctx.Err() == nil {
		notices := b.outbox.After(ctx, cursor)
		cursor = notices.Cursor
		if len(notices.Changed)+len(notices.Recalled) > 0 {
			send(notices)
		}
	}
}

// Receive passes another control plane's notices to the nodes of this one.
func (b *Broker) Receive(n client.Notices) {
	notices := make([]Notice, 0, len(n.Changed)+len(n.Recalled))
	for i, id := range n.Changed[:min(len(n.Changed), len(n.Usage))] {
		notices = append(notices, Notice{ID: id, Usage: n.Usage[i]})
	}
	for _, id := range n.Recalled {
		notices = append(notices, Notice{ID: id, Recall: true})
	}
	b.feed.Publish(notices)
}
