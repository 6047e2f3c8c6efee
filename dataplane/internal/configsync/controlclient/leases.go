package controlclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	configv1 "github.com/sluice-gateway/sluice/proto/gen/sluice/config/v1"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/lease"
)

// leaseMessages pools the lease request messages, which would otherwise be much of a busy node's garbage.
var leaseMessages = sync.Pool{New: func() any { return new([]configv1.LeaseRequest) }}

// Lease implements pdk.Control.
func (c pluginControl) Lease(ctx context.Context, requests []pdk.LeaseRequest) ([]pdk.LeaseGrant, error) {
	pooled, _ := leaseMessages.Get().(*[]configv1.LeaseRequest)
	defer leaseMessages.Put(pooled)
	*pooled = slices.Grow(*pooled, len(requests))
	messages := (*pooled)[:len(requests)]

	m := &configv1.LeaseRequests{Requests: make([]*configv1.LeaseRequest, len(requests)), Foldable: true}
	for i, r := range requests {
		m.Requests[i] = &messages[i]
		messages[i] = configv1.LeaseRequest{
			Counter:     r.Counter,
			Group:       r.Group,
			WindowStart: r.Start,
			WindowEnd:   r.End,
			Limit:       r.Limit,
			Used:        r.Used,
			Held:        r.Held,
			Waiting:     r.Waiting,
			Ahead:       r.Ahead,
			Recallable:  r.Recallable,
			Fresh:       r.Fresh,
		}
	}

	ask := &configv1.Ask{Plugin: c.plugin, Question: &configv1.Ask_LeaseRequests{LeaseRequests: m}}
	a, err := c.roundTrip(ctx, ask)
	wasSent := !errors.Is(err, lease.ErrNotSent)
	if errors.Is(err, pdk.ErrControlPlaneUnreachable) && ctx.Err() == nil && c.client.canFailOver.Load() {
		a, err = c.roundTrip(ctx, ask) // lease requests are idempotent
	}
	if wasSent && errors.Is(err, lease.ErrNotSent) { // the first try may have arrived
		return nil, pdk.ErrControlPlaneUnreachable
	}
	if err != nil {
		return nil, err
	}
	if len(a.GetGrants()) != len(requests) {
		return nil, fmt.Errorf("the control plane responded to %d of %d lease requests", len(a.GetGrants()), len(requests))
	}

	out := make([]pdk.LeaseGrant, len(requests))
	for i, g := range a.GetGrants() {
		out[i] = pdk.LeaseGrant{
			Granted:    g.GetGranted(),
			Taken:      g.GetTaken(),
			Unused:     g.GetUnused(),
			Ahead:      g.GetAhead(),
			Nodes:      max(1, int(g.GetNodes())),
			Recallable: g.GetRecallable(),
			Recalling:  g.GetRecalling(),
			Ledger:     g.GetLedger(),
		}
	}
	return out, nil
}

// NoticesAfter implements lease.NoticeSource.
func (c *Client) NoticesAfter(ctx context.Context, after lease.Cursor) (lease.Notices, error) {
	question := &configv1.Ask_NoticesAfter{NoticesAfter: &configv1.NoticeCursor{Feed: after.Feed, Offset: after.Offset}}
	a, err := pluginControl{client: c}.roundTrip(ctx, &configv1.Ask{Question: question})
	n := a.GetNotices()
	return lease.Notices{
		Cursor:   lease.Cursor{Feed: n.GetCursor().GetFeed(), Offset: n.GetCursor().GetOffset()},
		Gap:      n.GetGap(),
		Changed:  n.GetChanged(),
		Usage:    n.GetUsage(),
		Recalled: n.GetRecalled(),
	}, err
}

// ReleaseAllowances implements lease.NoticeSource.
func (c *Client) ReleaseAllowances(ctx context.Context) error {
	_, err := pluginControl{client: c}.roundTrip(ctx, &configv1.Ask{Question: &configv1.Ask_ReleaseAllowances{ReleaseAllowances: true}})
	return err
}

func (c *Client) setNodeCount(nodes uint32) {
	if c.o.SetNodeCount != nil {
		c.o.SetNodeCount(int(nodes))
	}
}
