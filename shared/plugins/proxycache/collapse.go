package proxycache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// collapseTimeout is the longest that a request waits for another request's response.
	collapseTimeout = 5 * time.Second
	// otherUserTimeout is how long after a flight's start requests with other credentials wait for it, unless its
	// response is known to be public.
	otherUserTimeout = 100 * time.Millisecond
	// slowClientTimeout limits how long collapsed requests wait because the client of the leading
	// request reads its response slowly.
	slowClientTimeout = 200 * time.Millisecond
	// hitForPassTTL is how long collapsing is disabled for a key after an uncacheable response
	// (hit-for-pass).
	hitForPassTTL = 10 * time.Second
	// maxHitForPassKeys limits the number of keys for which collapsing is disabled.
	maxHitForPassKeys = 4096
	// maxPublicKeys limits the number of keys that are remembered as public. Others wait only for otherUserTimeout.
	maxPublicKeys = 4096
)

// flightGroup implements request collapsing (single flight): of several concurrent misses for the same key,
// only one goes to the upstream. It is safe for concurrent use.
type flightGroup struct {
	mu         sync.Mutex
	active     map[key]*flight
	hitForPass map[key]time.Time
	// public has the keys whose last flight was shared and got a public response. It outlasts their entries.
	public map[key]bool
}

// flight is an upstream request in progress. done is closed once its response is stored or found to be
// uncacheable.
type flight struct {
	key  key
	done chan struct{}
	// leader is the personal ID of the request that leads the flight, or zero.
	leader  key
	started time.Time
	// public is set once the response is known or expected to be public.
	public atomic.Bool
	// shared is set once another request has joined. The group's lock guards it.
	shared bool
	// abandoned is valid once done is closed. It means that the flight's client reads too slowly.
	abandoned bool
}

func newFlightGroup() *flightGroup {
	return &flightGroup{active: map[key]*flight{}, hitForPass: map[key]time.Time{}, public: map[key]bool{}}
}

// join returns either a new flight that the caller leads, or an existing one to wait for. Both are nil
// if collapsing is disabled for the key.
func (f *flightGroup) join(k *key, leader key) (own, other *flight) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if until, ok := f.hitForPass[*k]; ok {
		if time.Now().Before(until) {
			return nil, nil
		}
		delete(f.hitForPass, *k)
	}
	other = f.active[*k]
	if other != nil {
		other.shared = true
		return nil, other
	}
	own = &flight{key: *k, done: make(chan struct{}), leader: leader, started: time.Now()}
	own.public.Store(f.public[*k])
	f.active[*k] = own
	return own, nil
}

// finish ends a flight and wakes its waiters. If the response was not stored, collapsing is disabled
// for the key until hitForPassTTL has passed.
func (f *flightGroup) finish(own *flight, stored bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.active[own.key] != own {
		return
	}
	delete(f.active, own.key)
	close(own.done)
	if stored {
		f.rememberIfPublicLocked(own)
		return
	}

	delete(f.public, own.key)
	if len(f.hitForPass) >= maxHitForPassKeys {
		clear(f.hitForPass)
	}
	f.hitForPass[own.key] = time.Now().Add(hitForPassTTL)
}

func (f *flightGroup) rememberIfPublicLocked(own *flight) {
	if !own.shared || !own.public.Load() || f.public[own.key] {
		return
	}
	if len(f.public) >= maxPublicKeys {
		clear(f.public)
	}
	f.public[own.key] = true
}

// abandon wakes the requests that wait for a flight without waiting for its response. The response is
// still stored when it is complete.
func (f *flightGroup) abandon(own *flight) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.active[own.key] == own {
		delete(f.active, own.key)
		own.abandoned = true
		close(own.done)
	}
}

// wait blocks until the flight ends or the deadline passes, and reports whether the flight was
// abandoned.
func (f *flight) wait(until time.Time) (abandoned bool) {
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-f.done:
		return f.abandoned
	case <-timer.C:
		return false
	}
}

// stopwatch accumulates the time that a response spends waiting for its client, and fires its timer
// when that exceeds slowClientTimeout. The zero value does nothing.
type stopwatch struct {
	timer   *time.Timer
	started time.Time
	spent   time.Duration
}

func (s *stopwatch) start() {
	if s.timer != nil {
		s.started = time.Now()
		s.timer.Reset(slowClientTimeout - s.spent)
	}
}

func (s *stopwatch) stop() {
	if s.timer != nil && s.timer.Stop() {
		s.spent += time.Since(s.started)
	} else {
		s.timer = nil
	}
}

// awaitConcurrentRequest makes a cache miss wait for a concurrent request for the same resource. It returns the entry
// that the other request stored, or the flight that this request now leads, or neither.
//
// Requests with any credentials first share one flight, because the response may be public. If that does not serve them,
// those with equal credentials share one. Anonymous requests have their own.
func (p *plugin) awaitConcurrentRequest(x *pdk.Exchange, l *lookup, url key, d *directives, stale *entry) (*entry, *flight) {
	anyCredentials := l.shared.id
	anyCredentials[0] ^= 1
	ids := []key{anyCredentials, l.own().id}
	knownPersonal := stale != nil && !stale.public
	if !l.isPersonal() || knownPersonal {
		ids = ids[1:]
	}

	until := time.Now().Add(collapseTimeout)
	for _, id := range ids {
		x.ReleaseTemporary()
		own, other := p.flights.await(&id, l.personal, stale != nil && stale.public, until)
		if own != nil {
			return nil, own
		}
		if other == nil {
			continue
		}

		e, _, err := p.find(x, l, url)
		p.logError(err)
		if e != nil && p.isFresh(e, d, x) {
			return e, nil
		}
		if other.leader == l.personal { // it has already waited for its own user's response
			break
		}
	}
	return nil, nil
}

// await is like join, but also waits for the other flight. user is the request's personal ID, and public is set if
// the last response was public.
func (f *flightGroup) await(k *key, user key, public bool, until time.Time) (own, other *flight) {
	// If the leader's client is slow, one waiter becomes the new leader. If that one is slow too, all
	// go to the upstream.
	for range 2 {
		own, other = f.join(k, user)
		if other == nil {
			return own, nil
		}

		var abandoned bool
		if other.leader != user && !public {
			abandoned = other.waitIfPublic(until)
		} else {
			abandoned = other.wait(until)
		}
		if !abandoned {
			break
		}
	}
	return nil, other
}

// waitIfPublic is like wait, but gives up early unless the response turns out to be public.
func (f *flight) waitIfPublic(until time.Time) (abandoned bool) {
	abandoned = f.wait(f.started.Add(otherUserTimeout))
	if abandoned || !f.public.Load() {
		return abandoned
	}
	return f.wait(until)
}
