package proxycache

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	shards = 16
	// entryCost is what an entry takes besides its texts, in bytes.
	entryCost = 512
	// maxVariants bounds the responses under one key.
	maxVariants = 16
	// sweepInterval is how often responses that are past their time are dropped.
	sweepInterval = 30 * time.Second
)

// entry is one stored response. It is immutable but for its place in the list.
type entry struct {
	address
	status int
	header []pdk.Field
	body   []byte
	// stored is when the response came, less the age that it had then. It is fresh for
	// ttl and kept until expires.
	stored, expires time.Time
	ttl             time.Duration
	mustRevalidate  bool
	// vary holds the request headers that the response's Vary named, with the values that
	// they had.
	vary []pdk.Field
	// codings are those of Content-Encoding, which a client must accept.
	codings []string
	// next is another response under the same key, for other values of those headers. own is
	// what one takes, size what all of them take.
	next      *entry
	size, own int64

	newer, older *entry
}

// memory is a node's store for the responses of all configs, bounded in bytes. The
// responses that were not asked for the longest make room. It is safe for concurrent use.
type memory struct {
	limit  int64
	used   atomic.Int64
	swept  atomic.Int64
	shards [shards]shard

	flights *flights
}

// shard is a map and a ring of its entries through head, the newest first.
type shard struct {
	mu      sync.Mutex
	entries map[key]*entry
	head    entry
}

func newMemory(limit int64) *memory {
	m := &memory{limit: limit, flights: newFlights()}
	for i := range m.shards {
		s := &m.shards[i]
		s.entries = map[key]*entry{}
		s.head.newer, s.head.older = &s.head, &s.head
	}
	return m
}

// maxEntry is the largest response that is stored, in bytes.
func (m *memory) maxEntry() int64 { return m.limit / 4 }

func (m *memory) shard(k *key) *shard { return &m.shards[k[0]%shards] }

func (m *memory) load(a address, now time.Time) (*entry, error) {
	s := m.shard(&a.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[a.id]
	if e == nil {
		return nil, nil
	}
	if !now.Before(e.expires) {
		m.dropLocked(s, e)
		return nil, nil
	}
	e.unlink()
	s.pushLocked(e)
	return e, nil
}

// measure sets the sizes of an entry that is not chained yet.
func (e *entry) measure() {
	e.size = entryCost + int64(len(e.body))
	for _, list := range [][]pdk.Field{e.header, e.vary} {
		for _, f := range list {
			e.size += int64(len(f.Name) + len(f.Value) + 32)
		}
	}
	e.own = e.size
}

func (m *memory) save(e *entry) error {
	if e.measure(); e.size > m.maxEntry() {
		return nil
	}
	s := m.shard(&e.key)
	s.mu.Lock()
	if old := s.entries[e.id]; old != nil {
		e.join(old, m.maxEntry())
		m.dropLocked(s, old)
	}
	s.entries[e.id] = e
	s.pushLocked(e)
	m.used.Add(e.size)
	m.shrinkLocked(s, e)
	s.mu.Unlock()
	for i := 0; i < shards && m.used.Load() > m.limit; i++ {
		other := &m.shards[(int(e.key[0])+1+i)%shards]
		other.mu.Lock()
		m.shrinkLocked(other, e)
		other.mu.Unlock()
	}
	return nil
}

// shrinkLocked drops the oldest entries but keep until the memory is within its limit.
func (m *memory) shrinkLocked(s *shard, keep *entry) {
	for m.used.Load() > m.limit {
		oldest := s.head.newer
		if oldest == &s.head || oldest == keep {
			return
		}
		m.dropLocked(s, oldest)
	}
}

func (m *memory) find(_ context.Context, which *selection) (newest *entry, _ error) {
	s, now := m.shard(&which.key), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if which.covers(&e.address) && now.Before(e.expires) && (newest == nil || e.stored.After(newest.stored)) {
			newest = e
		}
	}
	return newest, nil
}

func (m *memory) evict(_ context.Context, which *selection) (bool, error) {
	in := m.shards[:]
	if which.Key != "" {
		in = in[which.key[0]%shards:][:1]
	}
	return m.drop(in, func(e *entry) bool { return which.covers(&e.address) }), nil
}

// sweep drops the responses that are past their time, when it is time to.
func (m *memory) sweep(now time.Time) {
	last := m.swept.Load()
	if now.UnixNano()-last < int64(sweepInterval) || !m.swept.CompareAndSwap(last, now.UnixNano()) {
		return
	}
	m.drop(m.shards[:], func(e *entry) bool { return !now.Before(e.expires) })
}

func (m *memory) drop(in []shard, which func(e *entry) bool) (dropped bool) {
	for i := range in {
		s := &in[i]
		s.mu.Lock()
		for _, e := range s.entries {
			if which(e) {
				m.dropLocked(s, e)
				dropped = true
			}
		}
		s.mu.Unlock()
	}
	return dropped
}

func (m *memory) dropLocked(s *shard, e *entry) {
	delete(s.entries, e.id)
	e.unlink()
	m.used.Add(-e.size)
}

// pushLocked makes e the newest: head.older is the newest, head.newer the oldest.
func (s *shard) pushLocked(e *entry) {
	e.newer, e.older = &s.head, s.head.older
	e.older.newer = e
	s.head.older = e
}

func (e *entry) unlink() {
	e.newer.older, e.older.newer = e.older, e.newer
}
