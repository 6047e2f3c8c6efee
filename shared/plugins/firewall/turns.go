package firewall

import (
	"container/heap"
	"container/list"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// turns limits how many inspections run on a node, and shares their time equally between flows, by start-time fair queueing:
// the next turn goes to the waiting flow that has used the least time. It is safe for concurrent use.
type turns struct {
	// missed counts the requests that gave up waiting.
	missed atomic.Int64

	mu sync.Mutex
	// free is -1 while the spare turn is in use.
	free int
	// smallRunning counts the turns that are not of the size large.
	smallRunning int
	// flows holds the flows that are running or waiting. waiting holds only the waiting flows.
	flows   map[flowKey]*flow
	waiting flowHeap
	// clock is the time that the last flow to get a turn had used. A flow that begins to wait starts no lower.
	clock time.Duration
}

// flowKey identifies a flow. A client has one for each size, so that its short inspections do not queue behind its long ones.
type flowKey struct {
	client string
	size   size
}

// size is how much work an inspection is known to be.
type size int

const (
	short size = iota
	// long means more than one turn.
	long
	// large means a body on which a single rule can take many time slices.
	large
)

type flow struct {
	key     flowKey
	used    time.Duration
	running int
	// queue has the waiting tickets. While there are any, index is the flow's position in turns.waiting.
	queue list.List
	index int
}

// ticket is a request for one turn. It must be given back with turns.leave, whether or not it was granted.
type ticket struct {
	flow *flow
	// granted is closed when the turn begins.
	granted chan struct{}
	// place is nil once the turn has begun.
	place *list.Element
	since time.Time
}

// concurrency returns the setting firewall_concurrency. The default leaves a quarter of the CPUs to other work.
func concurrency(env pdk.Env) int {
	return trait.Limit(env, "firewall_concurrency", max(1, runtime.GOMAXPROCS(0)*3/4))
}

func newTurns(n int) *turns { return &turns{free: n, flows: map[flowKey]*flow{}} }

// MissedTurns returns how many requests gave up waiting, so that the node can report that it has too few turns.
func (t *turns) MissedTurns() int64 { return t.missed.Load() }

// join queues for a turn. Work that has begun goes first in its flow, so that an overloaded flow still finishes some.
func (t *turns) join(key flowKey, first bool) *ticket {
	t.mu.Lock()
	defer t.mu.Unlock()

	f := t.flows[key]
	if f == nil {
		f = &flow{key: key}
		t.flows[key] = f
	}
	if f.queue.Len() == 0 {
		f.used = max(f.used, t.clock)
		heap.Push(&t.waiting, f)
	}

	k := &ticket{flow: f, granted: make(chan struct{})}
	if first {
		k.place = f.queue.PushFront(k)
	} else {
		k.place = f.queue.PushBack(k)
	}
	t.grantLocked()
	return k
}

// leave ends a turn, or the wait for it.
func (t *turns) leave(k *ticket) {
	t.mu.Lock()
	defer t.mu.Unlock()

	f := k.flow
	if k.place != nil {
		t.dequeueLocked(k)
	} else {
		t.countLocked(f, -1)
		f.used += time.Since(k.since)
	}

	switch {
	case f.queue.Len() > 0:
		heap.Fix(&t.waiting, f.index)
	case f.running == 0:
		delete(t.flows, f.key)
	}
	t.grantLocked()
}

func (t *turns) grantLocked() {
	for f := t.nextLocked(); f != nil; f = t.nextLocked() {
		k := f.queue.Front().Value.(*ticket)
		t.dequeueLocked(k)

		t.countLocked(f, 1)
		t.clock = max(t.clock, f.used)
		k.since = time.Now()
		close(k.granted)
	}
}

// nextLocked returns the flow that gets a turn now, or nil. A rule cannot be interrupted, so while large bodies have all turns,
// the other clients' small requests share a spare one.
func (t *turns) nextLocked() (next *flow) {
	switch {
	case t.free > 0 && len(t.waiting) > 0:
		return t.waiting[0]
	case t.free != 0 || t.smallRunning > 0:
		return nil
	}

	for _, f := range t.waiting {
		if f.key.size == large || (next != nil && next.used <= f.used) {
			continue
		}
		if own := t.flows[flowKey{f.key.client, large}]; own == nil || own.running == 0 {
			next = f
		}
	}
	return next
}

// countLocked counts turns of a flow that begin, or that end if n is negative.
func (t *turns) countLocked(f *flow, n int) {
	t.free -= n
	f.running += n
	if f.key.size != large {
		t.smallRunning += n
	}
}

func (t *turns) dequeueLocked(k *ticket) {
	k.flow.queue.Remove(k.place)
	k.place = nil
	if k.flow.queue.Len() == 0 {
		heap.Remove(&t.waiting, k.flow.index)
	}
}

// flowHeap is a heap.Interface whose first flow has used the least time.
type flowHeap []*flow

func (h flowHeap) Len() int           { return len(h) }
func (h flowHeap) Less(i, j int) bool { return h[i].used < h[j].used }

func (h flowHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *flowHeap) Push(x any) {
	f := x.(*flow)
	f.index = len(*h)
	*h = append(*h, f)
}

func (h *flowHeap) Pop() any {
	last := len(*h) - 1
	f := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return f
}
