package balancer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// limiter bounds this node's concurrent requests and connections to an upstream.
type limiter struct {
	enabled atomic.Bool // false if the upstream has no limits; nothing is counted then

	mu          sync.Mutex
	limits      entity.UpstreamLimits
	requests    int // includes pending requests
	connections int
	waiting     []chan struct{} // FIFO queue
}

// Refusal names the limit that refused a request; "" means none.
type Refusal string

// Refusals.
const (
	RefusedRequests Refusal = "max_requests"
	RefusedPending  Refusal = "max_pending"
	RefusedTimeout  Refusal = "pending_timeout"
)

func (l *limiter) configure(e *entity.UpstreamLimits) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e == nil {
		l.limits = entity.UpstreamLimits{}
		l.enabled.Store(false)
	} else {
		l.limits = *e
		l.enabled.Store(true)
	}
	l.wakeLocked()
}

func (l *limiter) requestCounts() (requests, pending int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests, len(l.waiting)
}

// Admit admits a request, waiting if all connections are in use. If it returns true, the caller must
// call Leave. Otherwise why names the limit that refused the request, or is "" if the upstream has no
// limits.
func (u *Upstream) Admit(ctx context.Context) (admitted bool, why Refusal) {
	l := &u.group.limit
	if !l.enabled.Load() {
		return false, ""
	}

	l.mu.Lock()
	switch {
	case l.limits.MaxRequests > 0 && l.requests >= l.limits.MaxRequests:
		l.mu.Unlock()
		return false, RefusedRequests
	case l.limits.MaxConnections <= 0 || (l.connections < l.limits.MaxConnections && len(l.waiting) == 0):
		l.requests++
		l.connections++
		l.mu.Unlock()
		return true, ""
	case len(l.waiting) >= l.limits.MaxPending:
		l.mu.Unlock()
		return false, RefusedPending
	}

	l.requests++
	turn := make(chan struct{})
	l.waiting = append(l.waiting, turn)
	timeout := secondsToDuration(l.limits.PendingTimeout)
	l.mu.Unlock()

	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-turn:
		return true, ""
	case <-timer.C:
	case <-ctx.Done():
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for i, w := range l.waiting {
		if w == turn {
			l.waiting = append(l.waiting[:i], l.waiting[i+1:]...)
			l.requests--
			return false, RefusedTimeout
		}
	}
	return true, "" // admitted just as the wait ended
}

// Leave releases a request that Admit admitted.
func (u *Upstream) Leave() {
	l := &u.group.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests--
	l.connections--
	l.wakeLocked()
}

func (l *limiter) wakeLocked() {
	for len(l.waiting) > 0 && (l.limits.MaxConnections <= 0 || l.connections < l.limits.MaxConnections) {
		close(l.waiting[0])
		l.waiting = l.waiting[1:]
		l.connections++
	}
}
