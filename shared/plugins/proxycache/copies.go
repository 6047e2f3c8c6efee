package proxycache

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// This file finds the caches that only cookies keep from having hits. A copy is a response that was fetched because of
// cookies, although another visitor had just got the same body for the same request. Pages that differ by visitor are no copies.

const (
	// maxRecentPages limits recentPages. A page that is forgotten hides one copy.
	maxRecentPages = 1 << 14
	// A cache is reported from a surplus of minSurplus copies, until it has had none for copyLinger.
	minSurplus = 50
	copyLinger = 5 * time.Minute
)

var pageSeed = maphash.MakeSeed()

// copyCandidate is a response whose body will show whether it is a copy. The zero value is none.
type copyCandidate struct {
	recorder *bodyRecorder
	// ttl is how long the response would have been fresh.
	ttl time.Duration
	// startsSession makes its client a new visitor, whatever cookies the request had.
	startsSession bool
}

// watchForCopy starts the digest of a response that other visitors would share if there were no cookies.
func (w *requestState) watchForCopy(x *pdk.Exchange, startsSession bool) {
	r := w.recorder
	if r == nil || r.dropped || w.entry.variesByCookie() || !hasOnlyCookies(x, w.credentials) {
		return
	}

	r.digest = new(maphash.Hash)
	r.digest.SetSeed(pageSeed)
	_, _ = r.digest.Write(w.lookup.shared.id[:]) // never fails
	_, _ = r.digest.Write(r.body)
	w.candidate = copyCandidate{recorder: r, ttl: w.entry.ttl, startsSession: startsSession}
}

// countCopy counts a request's candidate, if it has one whose body was complete.
func (p *plugin) countCopy(x *pdk.Exchange, w *requestState) {
	c := w.candidate
	if c.recorder == nil || !c.recorder.ended {
		return
	}

	visitor := maphash.Comparable(pageSeed, w.lookup.personal)
	last := p.pages.swap(c.recorder.digest.Sum64(), pageVisit{visitor: visitor, freshUntil: x.Start.Add(c.ttl).Unix()})
	wasForAnother := last.visitor != visitor || c.startsSession
	if wasForAnother && x.Start.Unix() < last.freshUntil {
		p.copies.countCopy()
	} else {
		p.copies.countOther()
	}
}

// recentPages remembers who last got a page, by the digest of its shared address and its body.
type recentPages struct {
	mu     sync.Mutex
	visits map[uint64]pageVisit
}

type pageVisit struct {
	visitor uint64
	// freshUntil is in Unix seconds.
	freshUntil int64
}

// swap records a visit, and returns the one before it, or zero.
func (r *recentPages) swap(page uint64, visit pageVisit) pageVisit {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.visits[page]
	if r.visits == nil || len(r.visits) >= maxRecentPages {
		r.visits = map[uint64]pageVisit{}
	}
	r.visits[page] = visit
	return last
}

// copyCounter is a saturating counter of a config's copies, less its hits and its candidates that were no copies.
type copyCounter struct {
	pluginID string

	mu sync.Mutex
	// surplus is from 0 to 2*minSurplus. Hits read it without the lock.
	surplus  atomic.Int32
	lastCopy time.Time
}

func (c *copyCounter) countCopy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.lastCopy) > copyLinger {
		c.surplus.Store(0)
	}
	c.lastCopy = time.Now()
	c.surplus.Store(min(c.surplus.Load()+1, 2*minSurplus))
}

func (c *copyCounter) countOther() {
	if c.surplus.Load() == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.surplus.Store(max(c.surplus.Load()-1, 0))
}

// MissesByCookies tells the host whether only cookies keep the config from having hits.
func (c *copyCounter) MissesByCookies() (pluginID string, misses bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pluginID, c.surplus.Load() >= minSurplus && time.Since(c.lastCopy) <= copyLinger
}
