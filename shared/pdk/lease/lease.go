// Package lease takes from counters that all nodes share, such as the requests of one
// consumer in a minute, for plugins. The control plane keeps the counters and grants
// each node what it waits for, and a small share ahead of need when the limit is large,
// so that most requests wait for nobody. All that is granted together is never more than
// the limit. What a node holds and does not need goes back.
//
// While the control plane is away, a node takes what it holds and besides, in each
// window, up to the limit divided by the number of nodes that were connected: all nodes
// together at most that share more than the limit. A node that has not heard of the
// control plane since its start takes itself for the only one.
//
// The package refuses to know what is counted and why.
package lease

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/eviction"
)

const (
	// MaxCounters bounds the counters of a Table made by New.
	MaxCounters = 1 << 17

	// batch is the most counters in one call to the control plane.
	batch = 1024
	// askTimeout bounds a call to the control plane.
	askTimeout = time.Second
	// tick is the interval of maintenance, which visits about scanBudget counters and reports
	// about one batch of them, however large the table is.
	tick       = 250 * time.Millisecond
	scanBudget = 16 * batch
	// idle is how long an unused share is kept.
	idle = time.Second
	// remind is how often usage is reported again, for a control plane that has restarted.
	remind = 10 * time.Second
	// full is how long an exhausted counter denies without asking.
	full = 50 * time.Millisecond
	// away is how long a control plane that did not respond is not asked.
	away = 500 * time.Millisecond
)

// Window is a span of time, in seconds since 1970.
type Window struct {
	Start, End int64
}

// Table is the counters of one plugin config on this node. It is safe for concurrent use.
type Table struct {
	control  pdk.Control
	capacity *eviction.Capacity
	seed     maphash.Seed
	shards   []shard

	wake    chan struct{}
	running chan struct{} // held by Run, which owns the next two fields
	cursor  int           // the shard that maintenance visits next
	// reconnected is when the last outage ended; the control plane may have lost earlier reports.
	reconnected time.Time

	mu    sync.Mutex
	queue []*Counter
	nodes int       // connected nodes, as last heard
	gone  time.Time // the control plane is not asked before; zero while it responds
}

type shard struct {
	mu       sync.Mutex
	counters map[string]*Counter
}

// New makes a table of MaxCounters. Run must be called for it to work.
func New(control pdk.Control) *Table { return NewSized(control, &eviction.Capacity{Max: MaxCounters}) }

// NewSized is New with another capacity.
func NewSized(control pdk.Control, capacity *eviction.Capacity) *Table {
	count, _ := capacity.Shards()
	return &Table{
		control: control, capacity: capacity, seed: maphash.MakeSeed(), shards: make([]shard, count),
		running: make(chan struct{}, 1), wake: make(chan struct{}, 1), nodes: 1,
	}
}

// Counter returns the counter of that name. All nodes' counters of one name in one plugin
// are the same.
func (t *Table) Counter(name string) *Counter {
	s := &t.shards[maphash.String(t.seed, name)%uint64(len(t.shards))]
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.counters[name]; c != nil {
		return c
	}
	if s.counters == nil {
		s.counters = map[string]*Counter{}
	}
	if _, size := t.capacity.Shards(); len(s.counters) >= size {
		_, drop := eviction.Select(t.capacity, s.sweepLocked(time.Now()), (*Counter).rank)
		for _, c := range drop {
			delete(s.counters, c.name)
		}
	}
	c := &Counter{table: t, name: strings.Clone(name)}
	s.counters[c.name] = c
	return c
}

// sweepLocked drops expired counters and returns the others.
func (s *shard) sweepLocked(now time.Time) []*Counter {
	if len(s.counters) == 0 {
		return nil
	}
	maps.DeleteFunc(s.counters, func(_ string, c *Counter) bool { return c.past(now.Unix()) })
	return slices.Collect(maps.Values(s.counters))
}

// Len returns the number of counters.
func (t *Table) Len() int {
	n := 0
	for i := range t.shards {
		t.shards[i].mu.Lock()
		n += len(t.shards[i].counters)
		t.shards[i].mu.Unlock()
	}
	return n
}

// Run asks the control plane until ctx ends. One runs at a time; another waits.
func (t *Table) Run(ctx context.Context) {
	select {
	case t.running <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-t.running }()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-t.wake:
			t.ask(context.WithoutCancel(ctx)) // a config change must not look like an outage
		case <-ticker.C:
			t.maintain(time.Now())
		}
	}
}

// maintain drops expired counters and queues the reports that no request waits for.
func (t *Table) maintain(now time.Time) {
	t.mu.Lock()
	queued := len(t.queue)
	t.mu.Unlock()
	stale := now.Add(-remind)
	if t.reconnected.After(stale) {
		stale = t.reconnected
	}
	for i, visited := 0, 0; i < len(t.shards) && visited < scanBudget && queued < batch; i++ {
		s := &t.shards[t.cursor]
		t.cursor = (t.cursor + 1) % len(t.shards)
		s.mu.Lock()
		live := s.sweepLocked(now)
		s.mu.Unlock()
		visited += len(live)
		for _, c := range live {
			if c.reportIfDue(now, stale) {
				queued++
			}
		}
	}
}

func (t *Table) enqueue(c *Counter) {
	t.mu.Lock()
	t.queue = append(t.queue, c)
	t.mu.Unlock()
	t.signal()
}

func (t *Table) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// ask sends one batch of the queue to the control plane.
func (t *Table) ask(ctx context.Context) {
	t.mu.Lock()
	n := min(len(t.queue), batch)
	list := t.queue[:n:n]
	if t.queue = t.queue[n:]; len(t.queue) == 0 {
		t.queue = nil
	} else {
		t.signal()
	}
	t.mu.Unlock()
	if n == 0 {
		return
	}
	sent := time.Now()
	requests := make([]pdk.LeaseRequest, n)
	for i, c := range list {
		requests[i] = c.request(sent)
	}
	grants, err := t.call(ctx, requests, sent)
	for i, c := range list {
		if err != nil {
			c.failed()
		} else {
			c.granted(&requests[i], &grants[i], sent)
		}
	}
}

// call asks the control plane unless it has just failed, and tracks whether it responds.
func (t *Table) call(ctx context.Context, requests []pdk.LeaseRequest, now time.Time) ([]pdk.LeaseGrant, error) {
	if t.alone(now) > 0 {
		return nil, pdk.ErrControlAway
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	grants, err := t.control.Lease(ctx, requests)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.gone = time.Now().Add(away)
		return nil, err
	}
	if !t.gone.IsZero() {
		t.gone, t.reconnected = time.Time{}, now
	}
	t.nodes = max(1, grants[0].Nodes)
	return grants, nil
}

// alone returns the last known number of nodes while the control plane is unreachable, else 0.
func (t *Table) alone(now time.Time) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Before(t.gone) {
		return t.nodes
	}
	return 0
}
