package dataplane

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluice-gateway/sluice/shared/lifecycle"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/retry"
)

const (
	// deliveryTimeout is how long a stopping node tries to deliver its usage. Delivery may outlast the grace period
	// only by deliveryOvertime, because the node must still flush its logs before the supervisor kills it.
	deliveryTimeout  = 5 * time.Second
	deliveryOvertime = time.Second
	deliveryPause    = 50 * time.Millisecond
)

// lastDelivery returns an actor that delivers the remaining usage when it is stopped. The listeners and the
// outbox must stop before it, and the plugins, which report their quotas, after it.
func (d *DataPlane) lastDelivery() lifecycle.Actor {
	done := make(chan struct{})
	return lifecycle.Actor{
		Name:    "last delivery",
		Execute: func() error { <-done; return nil },
		Interrupt: func(grace context.Context) {
			defer close(done)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(grace), deliveryTimeout)
			defer cancel()
			stop := context.AfterFunc(grace, func() { time.AfterFunc(deliveryOvertime, cancel) })
			defer stop()
			d.deliverRemaining(ctx)
		},
	}
}

// deliverRemaining returns once the control plane has all usage and quota counts, or logs what it lacks.
func (d *DataPlane) deliverRemaining(ctx context.Context) {
	requests, counters := d.undelivered()
	var err error
	for (requests > 0 || counters > 0) && ctx.Err() == nil {
		d.client.Hurry()
		if requests > 0 {
			err = d.outbox.Flush(ctx, d.client.SendUsage)
		}
		if errors.Is(err, pdk.ErrWriteRefused) { // this control plane keeps no usage
			break
		}
		if err != nil || counters > 0 {
			retry.Sleep(ctx, deliveryPause)
		}
		requests, counters = d.undelivered()
	}

	if requests > 0 || counters > 0 {
		d.log.Warn("could not deliver all usage to a control plane; it is lost unless a node starts with this prefix",
			"requests", requests, "quota_counters", counters, "prefix", d.s.Path("prefix"), "error", cmp.Or(err, ctx.Err()))
	}
}

// undelivered returns how many requests the outbox holds, and how many quota counters have unreported usage.
func (d *DataPlane) undelivered() (requests uint64, counters int) {
	if d.outbox != nil {
		requests = d.outbox.Undelivered()
	}
	return requests, d.leases.Unreported()
}
