package balancer

import (
	"container/heap"
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// healthChecker schedules active health checks. It runs one scheduler goroutine, and one goroutine per probe
// in flight. It stops checking an address once the newest version of its upstream no longer has it.
type healthChecker struct {
	b      *Balancer
	cancel context.CancelFunc
	ctx    context.Context //nolint:containedctx // the checker's lifetime
	work   sync.WaitGroup
	wake   chan struct{} // capacity 1

	mu     sync.Mutex
	due    checkHeap
	closed bool
}

// scheduledCheck is the next probe of one address.
type scheduledCheck struct {
	dueAt  time.Time // when the scheduler next looks at the address
	group  *sharedUpstreamState
	state  *addressState
	probed bool // false until the first probe
	// from is the start of the last probe, or zero if the next one need not wait. jitter scales that wait.
	from   time.Time
	jitter float64
}

// probeTime returns the time of the next probe at an interval.
func (s *scheduledCheck) probeTime(interval time.Duration) time.Time {
	return s.from.Add(time.Duration(s.jitter * float64(interval)))
}

const (
	// sweepEvery is how often unused state is swept.
	sweepEvery = time.Minute
	// busyDelay postpones a probe when its upstream is at the concurrency limit.
	busyDelay = 20 * time.Millisecond
	// disabledDelay postpones a probe when checks are off for the address's current health state.
	disabledDelay = time.Second
)

func newHealthChecker(b *Balancer) *healthChecker {
	c := &healthChecker{b: b, wake: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.work.Go(c.run)
	return c
}

func (c *healthChecker) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.work.Wait()
}

// register schedules health checks for the addresses of u that have none yet. The first probes are
// spread randomly over a tenth of the interval.
func (c *healthChecker) register(u *Upstream) {
	l := u.current.Load()
	spread := max(u.shorterInterval()/10, time.Millisecond)
	now := time.Now()
	added := false
	c.mu.Lock()
	for a := range l.tracked {
		if !a.dynamic && !a.state.checked.Swap(true) {
			heap.Push(&c.due, &scheduledCheck{dueAt: now.Add(rand.N(spread)), group: u.group, state: a.state})
			added = true
		}
	}
	c.mu.Unlock()
	if added {
		c.wakeScheduler()
	}
}

// expedite makes an upstream's probes due now, so that a changed check does not wait for the old interval.
func (c *healthChecker) expedite(g *sharedUpstreamState) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, check := range c.due {
		if check.group != g {
			continue
		}
		check.from = time.Time{}
		if check.dueAt.After(now) {
			check.dueAt = now
			heap.Fix(&c.due, i) // moves only entries that the loop has visited
		}
	}
	c.wakeScheduler()
}

func (c *healthChecker) wakeScheduler() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// shorterInterval returns the shorter of the two probe intervals, ignoring a disabled one.
func (u *Upstream) shorterInterval() time.Duration {
	a := u.Entity.HealthChecks.Active.Healthy.Interval
	b := u.Entity.HealthChecks.Active.Unhealthy.Interval
	switch {
	case a <= 0:
		return secondsToDuration(b)
	case b <= 0:
		return secondsToDuration(a)
	}
	return secondsToDuration(min(a, b))
}

func (c *healthChecker) run() {
	timer := time.NewTimer(sweepEvery)
	defer timer.Stop()

	swept := time.Now()
	for {
		now := time.Now()
		if now.Sub(swept) >= sweepEvery {
			swept = now
			c.b.deleteUnusedState(now)
		}

		wait := min(c.startDueProbes(now), sweepEvery)
		timer.Reset(wait)
		select {
		case <-c.ctx.Done():
			return
		case <-timer.C:
		case <-c.wake:
		}
	}
}

// startDueProbes starts the probes that are due, and returns the time until the next one.
func (c *healthChecker) startDueProbes(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.due) > 0 {
		next := c.due[0]
		if wait := next.dueAt.Sub(now); wait > 0 {
			return wait
		}

		u := next.group.newestVersion()
		if u == nil || !u.checks || !u.hasAddress(next.state) {
			heap.Pop(&c.due)
			next.state.checked.Store(false)
			continue
		}

		interval := secondsToDuration(u.Entity.HealthChecks.Active.Healthy.Interval)
		if next.state.down.Load() {
			interval = secondsToDuration(u.Entity.HealthChecks.Active.Unhealthy.Interval)
		}
		if interval <= 0 && next.state.down.Load() && next.state.isInMaintenance() {
			interval = u.shorterInterval()
		}
		remaining := next.probeTime(interval).Sub(now)
		switch {
		case interval <= 0:
			next.dueAt = now.Add(disabledDelay) // checks are off in this health state, but the state may change
		case remaining > 0:
			// Traffic or a mark may change the health, and thus the interval, before the probe is due.
			next.dueAt = now.Add(min(remaining, max(u.shorterInterval(), disabledDelay)))
		case !u.prober.tryAcquire():
			next.dueAt = now.Add(busyDelay + rand.N(busyDelay))
		default:
			// Unschedule the address during the probe, so that a slow probe cannot overlap the next
			// one.
			heap.Pop(&c.due)
			c.work.Go(func() { c.probeAndReschedule(u, next) })
			continue
		}
		heap.Fix(&c.due, 0)
	}
	return sweepEvery
}

// probeAndReschedule runs one probe and schedules the next.
func (c *healthChecker) probeAndReschedule(u *Upstream, due *scheduledCheck) {
	due.from = time.Now()
	u.prober.check(c.ctx, u, due.state)
	u.prober.release()

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed {
		return
	}

	// The first probes of an upstream start close together. Jitter the second probe over the whole
	// interval to spread them out; later probes then need only slight jitter.
	due.jitter = 0.5 + rand.Float64()
	if due.probed {
		due.jitter = 0.9 + 0.2*rand.Float64()
	}

	due.dueAt = due.probeTime(u.shorterInterval())
	if !u.isCheckCurrent(byChecks) {
		due.from = time.Time{}
		due.dueAt = time.Now().Add(busyDelay)
	}

	due.probed = true
	heap.Push(&c.due, due)
	if c.due[0] == due {
		c.wakeScheduler()
	}
}

// hasAddress reports whether s is the state of one of u's addresses.
func (u *Upstream) hasAddress(s *addressState) bool {
	for a := range u.current.Load().tracked {
		if a.state == s {
			return true
		}
	}
	return false
}

// checkHeap is a min-heap of checks by due time.
type checkHeap []*scheduledCheck

// Len implements heap.Interface.
func (s *checkHeap) Len() int { return len(*s) }

// Less implements heap.Interface.
func (s *checkHeap) Less(i, j int) bool { return (*s)[i].dueAt.Before((*s)[j].dueAt) }

// Swap implements heap.Interface.
func (s *checkHeap) Swap(i, j int) { (*s)[i], (*s)[j] = (*s)[j], (*s)[i] }

// Push implements heap.Interface.
func (s *checkHeap) Push(v any) { *s = append(*s, v.(*scheduledCheck)) }

// Pop implements heap.Interface.
func (s *checkHeap) Pop() any {
	n := len(*s) - 1
	v := (*s)[n]
	(*s)[n] = nil
	*s = (*s)[:n]
	return v
}
