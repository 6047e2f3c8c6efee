// Package lease hands out shares of counters that all nodes take from together: so many
// requests in a window of time. It owns how much each node has taken and still holds of
// a counter, in memory and one window at a time. It refuses to know what is counted.
//
// A node says in each request what it has used of the window and what it holds; that
// word counts, so that a control plane that has just started learns anew what was taken,
// a lost answer is forgotten, and what a node no longer needs comes back to the others.
// What is waited for is granted while the limit lasts. Ahead of need a node holds a
// small share only: all nodes together at most a twenty-fifth of the limit, so that
// idle shares do not keep others from the rest.
package lease

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/eviction"
)

const (
	// grace is how long a window is kept after its end: nodes' clocks differ.
	grace = 10 * time.Second
	// aheadShare is the part of a limit that all nodes may hold ahead of need.
	aheadShare = 25
)

// Request of a node for a counter.
type Request struct {
	// Counter names it among those of all plugins.
	Counter string
	// Start and End of the window, in seconds since 1970.
	Start, End int64
	// Limit is how much all nodes together may take.
	Limit uint64
	// Used is how much the node has taken, Held what it has left besides.
	Used, Held uint64
	// Waiting is how much is waited for, Ahead how much more would be taken ahead.
	Waiting, Ahead uint64
}

// Grant answers a request.
type Grant struct {
	// Granted is how much more the node may take; Taken how much all have then taken or
	// hold; Ahead how much a node may hold ahead of need.
	Granted, Taken, Ahead uint64
}

// Options of a Book.
type Options struct {
	// Max bounds the windows that are counted, over all plugins; 0 means eviction.DefaultMax.
	Max int
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// Book is who has taken what. It is safe for concurrent use.
type Book struct {
	capacity eviction.Capacity
	now      func() time.Time
	seed     maphash.Seed
	shards   []shard
}

type shard struct {
	mu      sync.Mutex
	windows map[key]*window
	swept   time.Time
}

type key struct {
	counter    string
	start, end int64
}

// window is one counter in one window.
type window struct {
	shares       []share
	total, limit uint64
	asked        int64 // Unix seconds
	denied       bool
}

// share is what one node has reported as used, and that plus what it holds.
type share struct {
	node        string
	used, taken uint64
}

// New makes a book.
func New(o Options) *Book {
	if o.Now == nil {
		o.Now = time.Now
	}
	b := &Book{capacity: eviction.Capacity{Max: o.Max}, now: o.Now, seed: maphash.MakeSeed()}
	count, _ := b.capacity.Shards()
	b.shards = make([]shard, count)
	for i := range b.shards {
		b.shards[i].windows = map[key]*window{}
	}
	return b
}

// Lease answers a node's request. nodes is how many are connected. A full book evicts the
// windows that are furthest from their limit.
func (b *Book) Lease(node string, nodes int, r Request) Grant {
	g := Grant{Ahead: r.AheadLimit(nodes)}
	s := &b.shards[maphash.String(b.seed, r.Counter)%uint64(len(b.shards))]
	s.mu.Lock()
	defer s.mu.Unlock()
	now, has := b.now(), saturated(r.Used, r.Held)
	k := key{r.Counter, r.Start, r.End}
	w := s.windows[k]
	if w == nil {
		if has == 0 && r.Waiting == 0 && r.Ahead == 0 {
			return g // a read needs no entry
		}
		s.makeRoomLocked(&b.capacity, now)
		w = &window{}
		s.windows[k] = w
	}
	own := w.shareOf(node)
	w.total -= own.taken
	if has == 0 {
		// The node evicted its counter and starts again from zero; what it used stays counted.
		w.total += min(own.used, MaxCount)
	}
	left := r.Limit - min(r.Limit, w.total+has)
	g.Granted = min(left, r.Wanted(nodes))
	own.used, own.taken = r.Used, min(has+g.Granted, MaxCount)
	w.total += own.taken
	w.asked, w.limit, w.denied = now.Unix(), r.Limit, w.denied || g.Granted < r.Waiting
	g.Taken = w.total
	return g
}

func (w *window) shareOf(node string) *share {
	i := slices.IndexFunc(w.shares, func(s share) bool { return s.node == node })
	if i < 0 {
		i, w.shares = len(w.shares), append(w.shares, share{node: node})
	}
	return &w.shares[i]
}

// MaxCount keeps sums of what nodes report from overflowing.
const MaxCount = 1 << 48

func saturated(a, b uint64) uint64 { return min(a, MaxCount) + min(b, MaxCount) }

// makeRoomLocked drops expired windows periodically, and evicts when the shard is full.
func (s *shard) makeRoomLocked(c *eviction.Capacity, now time.Time) {
	_, size := c.Shards()
	full := len(s.windows) >= size
	if !full && now.Sub(s.swept) < grace {
		return
	}
	s.swept = now
	expired := now.Add(-grace).Unix()
	maps.DeleteFunc(s.windows, func(k key, w *window) bool { return max(k.end, w.asked) < expired })
	if !full {
		return
	}
	_, drop := eviction.Select(c, slices.Collect(maps.Keys(s.windows)), func(k key) eviction.Rank {
		if k.end < now.Unix() {
			return eviction.Rank{}
		}
		w := s.windows[k]
		return eviction.RankOf(float64(w.total), float64(w.limit), w.denied, k.end, w.asked)
	})
	for _, k := range drop {
		delete(s.windows, k)
	}
}

// Len returns how many windows are counted.
func (b *Book) Len() int {
	n := 0
	for i := range b.shards {
		s := &b.shards[i]
		s.mu.Lock()
		n += len(s.windows)
		s.mu.Unlock()
	}
	return n
}

// Evicted returns how many windows were dropped to make room.
func (b *Book) Evicted() int64 { return b.capacity.Evicted.Load() }
