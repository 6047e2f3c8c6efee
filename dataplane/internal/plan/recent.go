package plan

import (
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/dataplane/internal/router"
)

// recent has the routes of hosts and paths that were asked for lately. Among many routes a match
// goes through memory that no cache of the processor has, node by node and on to the route: here
// all that its request needs stands together. A change of the routes begins with an empty one,
// whose memory comes with the requests: where changes follow close on each other it does not pay.
type recent struct{ places atomic.Pointer[places] }

// places are where a hash leads to; it has two, side by side.
type places struct {
	// tags are parts of the hashes of known, so that most requests for others need not touch it.
	tags  [recentSize]atomic.Uint32
	known [recentSize]atomic.Pointer[known]
}

const (
	// recentFrom is from how many routes on it is faster than to search.
	recentFrom = 1000
	recentSize = 4096
	// One in firstChance requests makes the places. Of those that have to be searched for then,
	// one in recentChance is kept: paths that come once should not push out others.
	firstChance  = 4096
	recentChance = 8
	// evictChance applies instead when another entry would be evicted. With far more paths than
	// places, entries are rarely used before they go, and each one costs an allocation.
	evictChance = 128
	// textSize is how long what is asked for may be; longer ones are searched for.
	textSize = 110
)

var recentSeed = maphash.MakeSeed()

// known is immutable, but for the counters of its route. It has three cache lines, the last of
// which only long texts reach.
type known struct {
	route          Route
	match          router.Kept
	hostSize, size uint8
	text           [textSize]byte // the host, and the path as far as routes look at it
}

// newRecent returns nil where it would not help.
func newRecent(of family, t *router.Table) *recent {
	if of != requests || t.Len() < recentFrom {
		return nil
	}
	return &recent{}
}

// match finds the route for a request, in the routing that r is of.
func (r *recent) match(in *routing, q *router.Request, m *router.Match) (*Route, bool) {
	p := r.places.Load()
	if p == nil {
		if oneIn(firstChance) {
			r.places.Store(&places{})
		}
		return in.search(q, m)
	}
	path, host := in.router.Telling(q.Path), ""
	if in.router.Hosted() {
		host = q.Host
	}
	if len(host)+len(path) > textSize {
		return in.search(q, m)
	}
	hash := maphash.String(recentSeed, path)
	if host != "" {
		hash ^= bits.RotateLeft64(maphash.String(recentSeed, host), 1)
	}
	if k := p.find(hash, host, path); k != nil {
		m.Recall(&k.match, q.Path)
		return &k.route, true
	}
	found, ok := in.search(q, m)
	if ok && p.admits(hash) {
		if match, ok := in.router.Keep(q, m); ok {
			p.keep(hash, host, path, match, found)
		}
	}
	return found, ok
}

func (p *places) find(hash uint64, host, path string) *known {
	for _, at := range [...]uint64{hash % recentSize, hash%recentSize ^ 1} {
		if p.tags[at].Load() != uint32(hash>>32) {
			continue
		}
		if k := p.known[at].Load(); k != nil && k.is(host, path) {
			return k
		}
	}
	return nil
}

// admits decides whether a miss is cached. It reads only the tags, which find has just loaded.
func (p *places) admits(hash uint64) bool {
	if at := hash % recentSize; p.tags[at].Load() != 0 && p.tags[at^1].Load() != 0 {
		return oneIn(evictChance)
	}
	return oneIn(recentChance)
}

func (p *places) keep(hash uint64, host, path string, match router.Kept, found *Route) {
	k := &known{route: Route{Terms: found.Terms}, match: match, hostSize: uint8(len(host)), size: uint8(len(host) + len(path))}
	copy(k.text[copy(k.text[:], host):], path)
	at := hash % recentSize
	if p.known[at].Load() != nil && (p.known[at^1].Load() == nil || oneIn(2)) {
		at ^= 1
	}
	p.known[at].Store(k)
	p.tags[at].Store(uint32(hash >> 32))
}

func oneIn(n uint32) bool { return rand.Uint32()%n == 0 } //nolint:gosec // no secret

func (k *known) is(host, path string) bool {
	return len(host) == int(k.hostSize) && len(host)+len(path) == int(k.size) &&
		string(k.text[:k.hostSize]) == host && string(k.text[k.hostSize:k.size]) == path
}
