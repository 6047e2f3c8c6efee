package transport

import (
	"context"
	"time"

	"github.com/sluice-gateway/sluice/shared/connlimit"
)

// maxAbandonedDials is how many dials to an endpoint may run on without a request.
const maxAbandonedDials = 16

// backgroundDial is a dial that can outlive its request. Clients that give up before connect_timeout would
// otherwise hide a target that drops packets from the health checks.
type backgroundDial struct {
	endpoint *Endpoint
	slot     *connlimit.Slot
	cancel   context.CancelFunc
	// priorDials is the endpoint's count of successful dials when this one began.
	priorDials uint64

	// ended is done when the fields below are set.
	ended    context.Context //nolint:containedctx // only a signal
	cn       *conn
	fault    *Error
	canceled bool
}

// dialFor is dial for a request. If ctx ends first, the dial runs on; see Error.OnDialFailure.
func (e *Endpoint) dialFor(ctx context.Context, timeout time.Duration, turn *dialTurn) (*conn, *Error) {
	if timeout <= 0 || ctx.Err() != nil {
		return e.dial(ctx, timeout, turn)
	}
	slot, fault := e.acquireSlot(turn)
	if fault != nil {
		return nil, fault
	}
	d := e.startDial(timeout, slot, turn) //nolint:contextcheck // it outlives the request
	select {
	case <-d.ended.Done():
		return settleSlot(slot, d.cn, d.fault)
	case <-ctx.Done():
		d.abandon()
		fault = dialError(ErrConnect, ctx.Err())
		fault.dial = d
		return nil, fault
	}
}

func (e *Endpoint) startDial(timeout time.Duration, slot *connlimit.Slot, turn *dialTurn) *backgroundDial {
	ctx, cancel := context.WithCancel(e.transport.context)
	ended, end := context.WithCancel(context.Background())
	d := &backgroundDial{endpoint: e, slot: slot, cancel: cancel, priorDials: e.successfulDials.Load(), ended: ended}
	go func() {
		defer end()
		defer cancel()
		d.cn, d.fault = e.connect(ctx, timeout, slot, turn)
		d.canceled = ctx.Err() != nil
	}()
	return d
}

// abandon lets the dial run on while no request needs its place in the node's connection limit.
func (d *backgroundDial) abandon() {
	running := d.endpoint.abandonedDials.Add(1)
	if running > maxAbandonedDials {
		d.cancel()
	}
	d.slot.OnEvict(d.cancel)
	d.slot.End()
	context.AfterFunc(d.ended, func() {
		if d.cn != nil {
			_ = d.cn.Close()
		}
		d.slot.Release()
		d.endpoint.abandonedDials.Add(-1)
	})
}

// OnDialFailure calls report in a new goroutine if the round trip gave up a dial that then fails. A failure is
// not reported if another dial has succeeded meanwhile: the target has recovered, or was only flooded.
func (e *Error) OnDialFailure(report func(*Error)) {
	d := e.dial
	if d == nil {
		return
	}
	context.AfterFunc(d.ended, func() {
		isOutdated := d.endpoint.successfulDials.Load() != d.priorDials
		if d.fault != nil && !d.canceled && !isOutdated {
			report(d.fault)
		}
	})
}
