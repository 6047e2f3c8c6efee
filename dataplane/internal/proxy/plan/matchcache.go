package plan

import (
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/match/router"
)

// matchCache caches the routes of recently requested hosts and paths. With many routes, a router lookup
// causes a CPU cache miss at each tree node and at the route, whereas a cache entry keeps everything a
// request needs together. Each route change starts a new cache, which is allocated lazily because it
// does not pay off when changes are frequent.
type matchCache struct{ table atomic.Pointer[cacheTable] }

// cacheTable is a two-way set-associative hash table.
type cacheTable struct {
	// tags holds the high bits of each entry's hash, so that most misses do not touch the entries.
	tags    [cacheSize]atomic.Uint32
	entries [cacheSize]atomic.Pointer[cacheEntry]
}

const (
	// cacheMinRoutes is the number of routes at which the cache becomes faster than the router.
	cacheMinRoutes = 1000
	cacheSize      = 4096
	// The table is allocated by a random one in allocChance requests. After that, a random one in
	// admitChance misses is cached, so that paths requested only once rarely evict others.
	allocChance = 4096
	admitChance = 8
	// evictChance replaces admitChance when caching a miss would evict another entry. It is larger
	// because, with far more paths than slots, entries are rarely hit before their eviction, and each
	// one costs an allocation.
	evictChance = 128
	// maxKeySize limits the combined length of host and path, in bytes. Longer ones bypass the cache.
	maxKeySize = 110
)

var cacheSeed = maphash.MakeSeed()

// cacheEntry is immutable except for its route's counters. It spans three cache lines; only long keys
// reach the third.
type cacheEntry struct {
	route          Route
	match          router.CachedMatch
	hostSize, size uint8
	key            [maxKeySize]byte // the host, then the part of the path that affects routing
}

// newMatchCache returns a cache, or nil if one would not help.
func newMatchCache(traffic trafficKind, t *router.Table) *matchCache {
	if traffic != requests || t.Len() < cacheMinRoutes {
		return nil
	}
	return &matchCache{}
}

// match finds the route for a request. r must be routes.cache.
func (r *matchCache) match(routes *routeTable, q *router.Request, m *router.Match) (*Route, bool) {
	p := r.table.Load()
	if p == nil {
		if randomOneIn(allocChance) {
			r.table.Store(&cacheTable{})
		}
		return routes.search(q, m)
	}

	path := routes.router.SignificantPrefix(q.Path)
	host := ""
	if routes.router.HasHosts() {
		host = q.Host
	}
	if len(host)+len(path) > maxKeySize {
		return routes.search(q, m)
	}

	hash := maphash.String(cacheSeed, path)
	if host != "" {
		hash ^= bits.RotateLeft64(maphash.String(cacheSeed, host), 1)
	}
	if k := p.find(hash, host, path); k != nil {
		m.LoadCached(&k.match, q.Path)
		return &k.route, true
	}

	found, ok := routes.search(q, m)
	if ok && p.shouldCache(hash) {
		if match, ok := routes.router.CacheMatch(q, m); ok {
			p.store(hash, host, path, match, found)
		}
	}
	return found, ok
}

func (p *cacheTable) find(hash uint64, host, path string) *cacheEntry {
	for _, at := range [...]uint64{hash % cacheSize, hash%cacheSize ^ 1} {
		if p.tags[at].Load() != uint32(hash>>32) {
			continue
		}
		if k := p.entries[at].Load(); k != nil && k.matches(host, path) {
			return k
		}
	}
	return nil
}

// shouldCache decides whether a miss is cached. It reads only the tags, which find has just loaded.
func (p *cacheTable) shouldCache(hash uint64) bool {
	if at := hash % cacheSize; p.tags[at].Load() != 0 && p.tags[at^1].Load() != 0 {
		return randomOneIn(evictChance)
	}
	return randomOneIn(admitChance)
}

func (p *cacheTable) store(hash uint64, host, path string, match router.CachedMatch, found *Route) {
	k := &cacheEntry{route: Route{RouteConfig: found.RouteConfig}, match: match, hostSize: uint8(len(host)), size: uint8(len(host) + len(path))}
	n := copy(k.key[:], host)
	copy(k.key[n:], path)
	at := hash % cacheSize
	if p.entries[at].Load() != nil && (p.entries[at^1].Load() == nil || randomOneIn(2)) {
		at ^= 1
	}
	p.entries[at].Store(k)
	p.tags[at].Store(uint32(hash >> 32))
}

func randomOneIn(n uint32) bool { return rand.Uint32()%n == 0 }

func (k *cacheEntry) matches(host, path string) bool {
	return len(host) == int(k.hostSize) && len(host)+len(path) == int(k.size) &&
		string(k.key[:k.hostSize]) == host && string(k.key[k.hostSize:k.size]) == path
}
