package proxycache

import (
	"context"
	"encoding/binary"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/eviction"
	"github.com/sluice-gateway/sluice/shared/base/percpu"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	shards = 16
	// entryCost is the fixed overhead of an entry in bytes, excluding headers and body.
	entryCost = 512
	// maxVariants is the maximum number of responses under one key.
	maxVariants = 16
	// sweepInterval is how often expired responses are removed.
	sweepInterval = 30 * time.Second
)

// entry is a stored response. It is immutable except for its LRU links and lastUse.
type entry struct {
	cacheAddress
	// labels are not loaded from Redis.
	labels labels
	status int
	header []pdk.Field
	body   []byte
	// stored is the time the response was received, minus its Age header.
	// expires is when the entry is removed.
	// ttl is how long after stored the entry is fresh.
	stored, expires time.Time
	ttl             time.Duration
	mustRevalidate  bool
	// public means that the response may be served whatever unverified credentials a request has.
	public bool
	// staleWhileRevalidate and staleIfError are how long after ttl the entry may be served in those cases.
	staleWhileRevalidate, staleIfError time.Duration
	// url identifies the URL, so that an unsafe request for it can invalidate the entry. It is zero without
	// cache_control, and is not loaded from Redis.
	url  key
	link *urlLink
	// vary holds the request headers listed in the response's Vary, with their values.
	vary []pdk.Field
	// overwritten names the headers that replace a request's own; see ownHeaders.overwrittenIn.
	overwritten []pdk.Field
	// codings lists the response's content codings, which a client must accept.
	codings []string
	// next is the next variant under the same key.
	// size is the size of the whole chain of variants, in bytes.
	// ownSize is the size of this variant alone, in bytes.
	next          *entry
	size, ownSize int64

	newer, older *entry
	// lastUse is the value of memory.clock when the entry was last saved or loaded.
	lastUse uint64
}

// tier is a class of entries with an LRU order of its own.
type tier int

const (
	sharedTier tier = iota
	personalTier
	tiers
)

func (e *entry) tier() tier {
	if e.personal {
		return personalTier
	}
	return sharedTier
}

// memory is a node's LRU store for the responses of all configs, limited in bytes. Shared entries are kept as if there
// were no personal ones, which get the remaining room. It is safe for concurrent use.
type memory struct {
	limit int64
	// ceiling is the current size limit in bytes. It equals limit, except under memory pressure, when
	// it is lower.
	ceiling atomic.Int64
	// used is the size of all entries in bytes, and usedByShared that of the shared ones.
	used, usedByShared atomic.Int64
	swept              atomic.Int64
	// clock orders the uses of entries across shards. Only a save advances it, so that hits do not contend for it.
	clock  atomic.Uint64
	shards [shards]shard

	flights *flightGroup
	urls    urlIndex
	writes  writeCounters
	history eviction.History
	pages   recentPages
}

// shard is a map of entries, each of which is also in the list of its tier.
type shard struct {
	mu      sync.Mutex
	entries map[key]*entry
	lists   [tiers]lruList
}

// lruList is a circular list of entries, with head as its sentinel.
type lruList struct {
	head entry
	// oldestUse is the lastUse of the oldest entry, or 0 if there is none. It is read without the lock.
	oldestUse atomic.Uint64
}

func newMemory(limit int64) *memory {
	m := &memory{limit: limit, flights: newFlightGroup(), urls: urlIndex{first: map[key]*urlLink{}}}
	m.ceiling.Store(limit)
	for i := range m.shards {
		s := &m.shards[i]
		s.entries = map[key]*entry{}
		for t := range s.lists {
			head := &s.lists[t].head
			head.newer = head
			head.older = head
		}
	}
	return m
}

// maxEntryBytes returns the size in bytes of the largest response that is stored.
func (m *memory) maxEntryBytes() int64 { return m.limit / 4 }

func (m *memory) shard(k *key) *shard { return &m.shards[k[0]%shards] }

func (m *memory) load(x *pdk.Exchange, a cacheAddress, _ key) (*entry, error) {
	s := m.shard(&a.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[a.id]
	if e == nil {
		return nil, nil
	}
	if e.firstUnexpired(x.Start) == nil {
		m.dropLocked(s, e)
		return nil, nil
	}
	e.unlink()
	s.lists[e.tier()].pushLocked(e, m.clock.Load())
	return e, nil
}

// computeSize sets size and ownSize. Call it before linking other variants to the entry.
func (e *entry) computeSize() {
	e.size = entryCost + int64(len(e.body)+len(e.labels.Route)+len(e.labels.Path))
	for _, list := range [][]pdk.Field{e.header, e.vary, e.overwritten} {
		for _, f := range list {
			e.size += int64(len(f.Name) + len(f.Value) + 32)
		}
	}
	e.ownSize = e.size
}

func (m *memory) save(_ *pdk.Exchange, e *entry) error {
	e.computeSize()
	if e.size > min(m.maxEntryBytes(), m.ceiling.Load()) {
		return nil
	}

	m.history.RecordLoad(binary.BigEndian.Uint64(e.id[:]))
	if e.personal && e.size > m.ceiling.Load()-m.usedByShared.Load() { // it would evict the other personal entries, and then itself
		m.recordEviction(e)
		return nil
	}

	s := m.shard(&e.key)
	s.mu.Lock()
	if old := s.entries[e.id]; old != nil {
		e.chainVariants(old, m.maxEntryBytes())
		m.dropLocked(s, old)
	}

	s.entries[e.id] = e
	m.urls.add(e)
	s.lists[e.tier()].pushLocked(e, m.clock.Add(2)-1) // after all earlier hits, and before all later ones
	m.addUsed(e, e.size)
	s.mu.Unlock()

	m.shrink()
	return nil
}

func (m *memory) remove(a cacheAddress) error {
	s := m.shard(&a.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entries[a.id]; e != nil {
		m.dropLocked(s, e)
	}
	return nil
}

// ShrinkCache lowers the store's size limit to limit/divisor and evicts the excess. The host calls it
// under memory pressure, and again with a divisor of 1 when the pressure ends.
func (m *memory) ShrinkCache(divisor int64) {
	m.ceiling.Store(m.limit / divisor)
	m.shrink()
}

// shrink evicts entries until the store is within its limit.
func (m *memory) shrink() {
	m.shrinkTier(sharedTier, &m.usedByShared)
	m.shrinkTier(personalTier, &m.used)
}

// shrinkTier evicts a tier's least recently used entries of all shards until used is within the limit.
func (m *memory) shrinkTier(t tier, used *atomic.Int64) {
	for used.Load() > m.ceiling.Load() {
		s := m.oldestShard(t)
		if s == nil {
			return
		}
		s.mu.Lock()
		stillFull := used.Load() > m.ceiling.Load()
		head := &s.lists[t].head
		if oldest := head.newer; stillFull && oldest != head {
			m.recordEviction(oldest)
			m.dropLocked(s, oldest)
		}
		s.mu.Unlock()
	}
}

// oldestShard returns the shard with a tier's least recently used entry, or nil if the tier is empty.
func (m *memory) oldestShard(t tier) (oldest *shard) {
	earliest := uint64(math.MaxUint64)
	for i := range m.shards {
		use := m.shards[i].lists[t].oldestUse.Load()
		if use != 0 && use < earliest {
			earliest = use
			oldest = &m.shards[i]
		}
	}
	return oldest
}

// recordEviction notes that there is no room for an entry.
func (m *memory) recordEviction(e *entry) {
	m.history.RecordEviction(binary.BigEndian.Uint64(e.id[:]), e.stored.Add(e.ttl).Unix())
}

// CacheStats returns the statistics for the host.
func (m *memory) CacheStats() eviction.CacheStats {
	return m.history.Stats("mem_cache_size", m.used.Load())
}

func (m *memory) find(_ context.Context, which *entrySelector) (newest *entry, _ error) {
	s := m.shard(&which.key)
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		e = e.firstUnexpired(now)
		if e == nil || !which.covers(&e.cacheAddress) {
			continue
		}
		if newest == nil || e.stored.After(newest.stored) {
			newest = e
		}
	}
	return newest, nil
}

func (m *memory) evict(_ context.Context, which *entrySelector) (bool, error) {
	in := m.shards[:]
	if which.Key != "" {
		in = in[which.key[0]%shards:][:1]
	}
	dropped := m.dropMatching(in, func(e *entry) bool { return which.covers(&e.cacheAddress) && which.matchesEntry(e) })
	return dropped, nil
}

// sweep removes expired responses, at most once per sweepInterval.
func (m *memory) sweep(now time.Time) {
	last := m.swept.Load()
	if now.UnixNano()-last < int64(sweepInterval) {
		return
	}
	if !m.swept.CompareAndSwap(last, now.UnixNano()) {
		return // another goroutine has started this sweep
	}

	var pacer percpu.Pacer
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		for _, e := range s.entries {
			if e.firstUnexpired(now) == nil {
				m.dropLocked(s, e)
			}
			pacer.PauseUnlocked(&s.mu) // last, because a request may replace e meanwhile
		}
		s.mu.Unlock()
	}
}

// dropMatching does not pause, because a purge must not miss an entry that is replaced meanwhile.
func (m *memory) dropMatching(in []shard, match func(e *entry) bool) (dropped bool) {
	for i := range in {
		s := &in[i]
		s.mu.Lock()
		for _, e := range s.entries {
			if match(e) {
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
	m.urls.remove(e)
	e.unlink()
	s.lists[e.tier()].publishOldestLocked()
	m.addUsed(e, -e.size)
}

func (m *memory) addUsed(e *entry, size int64) {
	m.used.Add(size)
	if !e.personal {
		m.usedByShared.Add(size)
	}
}

// pushLocked inserts e as the most recently used entry. The list is circular, so head.older is the
// newest entry and head.newer is the oldest.
func (l *lruList) pushLocked(e *entry, now uint64) {
	e.lastUse = now
	e.newer = &l.head
	e.older = l.head.older
	e.older.newer = e
	l.head.older = e
	l.publishOldestLocked()
}

func (l *lruList) publishOldestLocked() {
	if use := l.head.newer.lastUse; use != l.oldestUse.Load() {
		l.oldestUse.Store(use)
	}
}

func (e *entry) unlink() {
	e.newer.older = e.older
	e.older.newer = e.newer
}
