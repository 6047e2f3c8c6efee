package firewall

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/disconnect"
)

// timeSlice is how long an inspection runs before it lets others have a turn. After that, its size is at least long.
const timeSlice = 5 * time.Millisecond

// largeBody is the size in bytes from which the slowest rule takes several time slices.
const largeBody = 16 << 10

var errBusy = errors.New("no turn to inspect the request came in time; the setting firewall_concurrency limits them")

// turnHolder takes the turns of one inspection. Its errors are errBusy and pdk.ErrClientGone.
type turnHolder struct {
	turns *turns
	x     *pdk.Exchange
	// maxWait limits each wait, or all waits together if isTotal. Under overload, a total limit abandons inspections that have begun.
	maxWait time.Duration
	isTotal bool

	key flowKey
	// ticket is nil between turns.
	ticket   *ticket
	hasBegun bool
	// client ends when the client disconnects. It is nil until the inspection waits or becomes long.
	client       context.Context //nolint:containedctx // lives for one phase
	stopWatching func()
}

// clientOf returns the caller, or else the client's address. An IPv6 client has a whole /64.
// An address is a separate client in each workspace, so that one tenant's slow rules do not delay its requests to another tenant.
func clientOf(x *pdk.Exchange) string {
	if key := x.CallerKey(); key != "" && !x.CallerAnonymous() {
		return strings.Clone(key)
	}

	address := x.Request.Client.Addr().Unmap()
	if network, err := address.Prefix(64); err == nil {
		address = network.Addr()
	}
	return x.Workspace + " " + address.String()
}

// take waits for a turn, unless it has one. Call release afterwards, even after an error.
func (h *turnHolder) take() error {
	if h.ticket != nil {
		return nil
	}

	h.ticket = h.turns.join(h.key, h.hasBegun)
	h.hasBegun = true
	return h.wait(h.ticket.granted)
}

// expectBody tells, between two turns, how many bytes the later ones inspect.
func (h *turnHolder) expectBody(length int) {
	if length >= largeBody {
		h.key.size = large
		h.hasBegun = false // it must not overtake the large ones that have begun
	}
}

// isOver reports whether the turn has lasted a timeSlice.
func (h *turnHolder) isOver() bool { return time.Since(h.ticket.since) >= timeSlice }

// yield waits for another turn if this one is over.
func (h *turnHolder) yield() error {
	if !h.isOver() {
		return nil
	}

	// Joining first keeps the flow, and with it the time that it has used.
	last := h.ticket
	wasLong := h.key.size != short
	h.key.size = max(h.key.size, long)
	h.ticket = h.turns.join(h.key, wasLong)
	h.turns.leave(last)

	if h.watchClient().Err() != nil {
		return pdk.ErrClientGone
	}
	return h.wait(h.ticket.granted)
}

// wait waits for a turn, to inspect or to compile.
func (h *turnHolder) wait(ready <-chan struct{}) error {
	select {
	case <-ready:
		return nil
	default:
	}

	start := time.Now()
	timer := time.NewTimer(h.maxWait)
	defer timer.Stop()
	select {
	case <-ready:
		if h.isTotal {
			h.maxWait -= time.Since(start)
		}
		return nil
	case <-h.watchClient().Done():
		return pdk.ErrClientGone
	case <-timer.C:
		h.turns.missed.Add(1)
		return errBusy
	}
}

func (h *turnHolder) watchClient() context.Context {
	if h.client == nil {
		h.client, h.stopWatching = disconnect.Context(h.x)
	}
	return h.client
}

// release gives up the turn, if there is one.
func (h *turnHolder) release() {
	if h.ticket != nil {
		h.turns.leave(h.ticket)
		h.ticket = nil
	}
	if h.client != nil {
		h.stopWatching()
		h.client = nil
	}
}
