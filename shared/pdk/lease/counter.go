package lease

import (
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/eviction"
)

// patience is how long a request goes on asking while there is something left that others
// are faster to take.
const patience = 2 * askTimeout

// Counter is one counter as this node sees it, in one window at a time. It is safe for
// concurrent use.
type Counter struct {
	table *Table
	name  string

	mu     sync.Mutex
	window Window
	limit  uint64
	// used was taken here, held was granted besides and is left; others is what other
	// nodes have taken or hold, as last heard.
	used, held, others uint64
	// reported is the value of used that the control plane has, booked that of used + held.
	reported, booked uint64
	// ahead is how much may be held ahead of need.
	ahead uint64
	// waiting requests are woken by closing answered.
	waiting  uint64
	answered chan struct{}
	// queued tells that it will be asked about, asking that it is.
	queued, asking bool
	denied         bool // a request was denied in this window
	// Until full, limits up to fullAt are denied without asking.
	full        time.Time
	fullAt      uint64
	taken, told time.Time // when something was last taken here, and told
}

// Take takes one of the window unless limit is reached, and returns how many all nodes
// had taken before. It waits for the control plane when the node has none left; for a
// second at most.
func (c *Counter) Take(w Window, limit uint64) (before uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.openLocked(w, limit)
	limit = c.limit // other requests may bring other limits while this one waits
	for began := time.Now(); c.used < limit; {
		now := time.Now()
		before = c.others + c.used
		if c.held > 0 {
			c.held--
			c.used++
			c.taken = now
			if c.used > 1 && c.held < c.ahead/2 && !now.Before(c.full) {
				c.queueLocked()
			}
			return min(before, limit-1), true
		}
		if nodes := c.table.alone(now); nodes > 0 {
			if before >= limit || c.used >= max(1, limit/uint64(nodes)) {
				break
			}
			c.used++
			c.taken = now
			return before, true
		}
		if now.Before(c.full) && limit <= max(c.fullAt, before) || now.Sub(began) >= patience {
			break
		}
		c.limit = limit
		c.waiting++
		c.waitLocked()
		c.waiting--
	}
	c.denied = true
	return limit, false
}

// Undo gives back what Take took in the window.
func (c *Counter) Undo(w Window) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.window == w && c.used > 0 {
		c.used--
		c.held++
	}
}

// Add counts n more of a window, whether or not the limit is reached.
func (c *Counter) Add(w Window, limit, n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.openLocked(w, limit)
	c.used += n
	c.queueLocked()
}

// Penalize counts a denied request. It is reported in the background, so a flood of denied
// requests causes no calls to the control plane.
func (c *Counter) Penalize(w Window, limit uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.window != w {
		c.openLocked(w, limit)
	}
	c.used++
	c.held -= min(c.held, 1)
}

// Count returns how many all nodes have taken in the window, as far as is known.
func (c *Counter) Count(w Window, limit uint64) uint64 {
	return c.CountSince(w, limit, time.Now().Add(-remind))
}

// CountSince is Count that asks the control plane when its last answer is older than since.
func (c *Counter) CountSince(w Window, limit uint64, since time.Time) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.openLocked(w, limit)
	// The first answer may be to a call that was already under way.
	for i := 0; i < 2 && c.told.Before(since) && c.table.alone(time.Now()) == 0; i++ {
		c.waitLocked()
	}
	return c.others + c.used
}

// Known returns the same and waits for nobody.
func (c *Counter) Known(w Window) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.window != w {
		return 0
	}
	return c.others + c.used
}

// openLocked begins a window, unless it is one that has passed.
func (c *Counter) openLocked(w Window, limit uint64) {
	c.limit = max(1, limit)
	if w.Start <= c.window.Start && c.window.End > 0 {
		return
	}
	c.window = w
	c.used, c.held, c.others, c.reported, c.booked = 0, 0, 0, 0, 0
	c.full, c.told, c.denied = time.Time{}, time.Time{}, false
}

// waitLocked waits for an answer of the control plane.
func (c *Counter) waitLocked() {
	if c.answered == nil {
		c.answered = make(chan struct{})
	}
	answered := c.answered
	c.queueLocked()
	c.mu.Unlock()
	timer := time.NewTimer(2 * askTimeout) // nobody asks any more when the config is gone
	select {
	case <-answered:
	case <-timer.C:
	}
	timer.Stop()
	c.mu.Lock()
}

func (c *Counter) queueLocked() {
	if c.queued {
		return
	}
	c.queued = true
	if !c.asking {
		c.table.enqueue(c)
	}
}

// request puts a question together.
func (c *Counter) request(now time.Time) pdk.LeaseRequest {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queued, c.asking = false, true
	active := now.Sub(c.taken) < idle
	// An Undo is reported before the share is returned: a drop to nothing used and nothing held
	// tells the control plane that the counter was evicted.
	if !active && c.waiting == 0 && c.reported <= c.used {
		c.held = 0
	}
	r := pdk.LeaseRequest{
		Counter: c.name, Start: c.window.Start, End: c.window.End, Limit: c.limit,
		Used: c.used, Held: c.held, Waiting: c.waiting - min(c.waiting, c.held),
	}
	if active || c.waiting > 1 { // a key that is seen once gets no share that it would have to return
		r.Ahead = c.limit // the control plane says how much that may be
	}
	return r
}

func (c *Counter) granted(r *pdk.LeaseRequest, g *pdk.LeaseGrant, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.window.Start == r.Start && c.window.End == r.End {
		c.held += g.Granted
		c.booked = r.Used + r.Held + g.Granted
		c.others = g.Taken - min(g.Taken, c.booked)
		c.ahead, c.told, c.reported = g.Ahead, sent, r.Used
		if g.Granted < r.Waiting {
			c.full, c.fullAt = time.Now().Add(full), r.Limit
		}
	}
	c.doneLocked()
}

func (c *Counter) failed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doneLocked()
}

// doneLocked wakes who waits. What was queued meanwhile is asked next.
func (c *Counter) doneLocked() {
	c.asking = false
	if c.answered != nil {
		close(c.answered)
		c.answered = nil
	}
	if c.queued {
		c.table.enqueue(c)
	}
}

// reportIfDue queues the counter when it has an idle share to return, usage that was not
// granted, or usage last reported before stale.
func (c *Counter) reportIfDue(now, stale time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	due := now.Unix() < c.window.End &&
		(c.held > 0 && now.Sub(c.taken) >= idle || c.used+c.held > c.booked || c.used+c.held > 0 && c.told.Before(stale))
	if due {
		c.queueLocked()
	}
	return due
}

func (c *Counter) rank() eviction.Rank {
	c.mu.Lock()
	defer c.mu.Unlock()
	return eviction.RankOf(float64(c.others+c.used+c.waiting), float64(c.limit), c.denied, c.window.End, c.told.Unix())
}

// past tells whether the window has ended and nobody waits.
func (c *Counter) past(now int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.window.End > 0 && now > c.window.End && c.waiting == 0 && !c.queued && !c.asking
}
