// Package tokencache stores the result of verifying a token, so that a reused token costs a
// hash and a comparison instead of a signature check or a network call.
//
// The cache knows nothing about expiry or revocation. A value must record what it depends on
// (the key, exp and nbf), and the caller must check those on every hit.
package tokencache

import (
	"hash/maphash"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	shardCount  = 64
	slotsPerSet = 8
	shardSlots  = 128 * slotsPerSet

	// MaxEntries is the maximum number of tokens in one cache, regardless of its size in bytes.
	MaxEntries = shardCount * shardSlots
)

// seed is secret, so clients cannot craft tokens with a chosen hash. They can therefore neither evict a
// particular entry nor get a guessed token compared with a cached one, which is not a constant-time
// comparison.
var seed = maphash.MakeSeed()

// Scope separates the entries of configs that would verify the same token differently.
type Scope uint64

// With returns a scope that also depends on a setting. It does not allocate.
func (s Scope) With(setting string) Scope {
	return Scope(maphash.Comparable(seed, [2]uint64{uint64(s), maphash.String(seed, setting)}))
}

// Cache is a sharded, set-associative cache with second-chance eviction, bounded in entries
// and bytes. Get takes no lock and does not allocate. It is safe for concurrent use.
type Cache[V any] struct {
	shardBytes int64
	shards     [shardCount]atomic.Pointer[shard[V]] // allocated on first use
}

type shard[V any] struct {
	slots [shardSlots]atomic.Pointer[entry[V]]

	mu        sync.Mutex // serializes writers
	bytes     int64
	entries   int
	clockHand int
}

type entry[V any] struct {
	hash         uint64 // the token's hash, XORed with its Scope
	token        string
	bytes        int64
	recentlyUsed atomic.Bool
	value        V
}

// New returns an empty cache whose entries take at most maxBytes.
func New[V any](maxBytes int64) *Cache[V] {
	return &Cache[V]{shardBytes: maxBytes / shardCount}
}

// Shared returns the cache that all configs of a plugin share on a node. It takes at most a
// quarter of mem_cache_size.
func Shared[V any](node pdk.Node, name string) *Cache[V] {
	size := node.CacheSize() / 4
	c, _ := node.Shared("tokencache/"+name, func() any { return New[V](size) }).(*Cache[V])
	return c
}

// Get returns the value of a token.
func (c *Cache[V]) Get(scope Scope, token string) (value V, ok bool) {
	hash := maphash.String(seed, token) ^ uint64(scope)
	s := c.shards[hash%shardCount].Load()
	if s == nil {
		return value, false
	}
	_, e := s.find(hash, token)
	if e == nil {
		return value, false
	}
	if !e.recentlyUsed.Load() { // write only if needed, to avoid cache line contention on hot entries
		e.recentlyUsed.Store(true)
	}
	return e.value, true
}

// Put stores a value under a copy of token. extraBytes is the memory that the value points
// to. An entry larger than 1/64 of the cache is not stored.
func (c *Cache[V]) Put(scope Scope, token string, value V, extraBytes int) {
	e := &entry[V]{hash: maphash.String(seed, token) ^ uint64(scope), token: strings.Clone(token), value: value}
	e.bytes = int64(reflect.TypeFor[entry[V]]().Size()) + int64(len(token)+extraBytes)
	shardPtr := &c.shards[e.hash%shardCount]
	if shardPtr.Load() == nil {
		shardPtr.CompareAndSwap(nil, new(shard[V]))
	}
	s := shardPtr.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	slot, old := s.find(e.hash, token)
	if old == nil {
		slot = s.pickSlotToEvictLocked(e.hash)
	}
	s.evictLocked(slot)
	if e.bytes > c.shardBytes {
		return
	}
	for steps := 0; s.bytes+e.bytes > c.shardBytes; steps++ {
		s.clockHand = (s.clockHand + 1) % shardSlots
		if old := s.slots[s.clockHand].Load(); old != nil && (!old.recentlyUsed.Swap(false) || steps >= shardSlots) {
			s.evictLocked(s.clockHand)
		}
	}
	s.slots[slot].Store(e)
	s.bytes += e.bytes
	s.entries++
}

// Usage returns the number of entries and their size.
func (c *Cache[V]) Usage() (entries int, bytes int64) {
	for i := range c.shards {
		if s := c.shards[i].Load(); s != nil {
			s.mu.Lock()
			entries, bytes = entries+s.entries, bytes+s.bytes
			s.mu.Unlock()
		}
	}
	return entries, bytes
}

func firstSlot(hash uint64) int { return int(hash / shardCount * slotsPerSet % shardSlots) }

func (s *shard[V]) find(hash uint64, token string) (int, *entry[V]) {
	first := firstSlot(hash)
	for i := first; i < first+slotsPerSet; i++ {
		if e := s.slots[i].Load(); e != nil && e.hash == hash && e.token == token {
			return i, e
		}
	}
	return 0, nil
}

// pickSlotToEvictLocked picks the slot to overwrite among the slots that hash maps to: a free one, or else one
// without a recent hit.
func (s *shard[V]) pickSlotToEvictLocked(hash uint64) int {
	first := firstSlot(hash)
	for i := first; i < first+slotsPerSet; i++ {
		if s.slots[i].Load() == nil {
			return i
		}
	}
	start := rand.IntN(slotsPerSet)
	for n := range slotsPerSet {
		if i := first + (start+n)%slotsPerSet; !s.slots[i].Load().recentlyUsed.Swap(false) {
			return i
		}
	}
	return first + start
}

func (s *shard[V]) evictLocked(slot int) {
	if e := s.slots[slot].Swap(nil); e != nil {
		s.bytes -= e.bytes
		s.entries--
	}
}
