package proxycache

import (
	"sync"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// collapseTimeout is the longest that a request waits for another request's response.
	collapseTimeout = 5 * time.Second
	// slowClientTimeout limits how long collapsed requests wait because the client of the leading
	// request reads its response slowly.
	slowClientTimeout = 200 * time.Millisecond
	// hitForPassTTL is how long collapsing is disabled for a key after an uncacheable response
	// (hit-for-pass).
	hitForPassTTL = 10 * time.Second
	// maxHitForPassKeys limits the number of keys for which collapsing is disabled.
	maxHitForPassKeys = 4096
)

// flightGroup implements request collapsing (single flight): of several concurrent misses for the same key,
// only one goes to the upstream. It is safe for concurrent use.
type flightGroup struct {
	mu         sync.Mutex
	active     map[key]*flight
	hitForPass map[key]time.Time
}

// flight is an upstream request in progress. done is closed once its response is stored or found to be
// uncacheable.
type flight struct {
	key  key
	done chan struct{}
	// abandoned is valid once done is closed. It means that the flight's client reads too slowly.
	abandoned bool
}

func newFlightGroup() *flightGroup {
	return &flightGroup{active: map[key]*flight{}, hitForPass: map[key]time.Time{}}
}

// join returns either a new flight that the caller leads, or an existing one to wait for. Both are nil
// if collapsing is disabled for the key.
func (f *flightGroup) join(k *key) (own, other *flight) {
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
		return nil, other
	}
	own = &flight{key: *k, done: make(chan struct{})}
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
		return
	}
	if len(f.hitForPass) >= maxHitForPassKeys {
		clear(f.hitForPass)
	}
	f.hitForPass[own.key] = time.Now().Add(hitForPassTTL)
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

// joinFlight is like flightGroup.join. Requests with different credentials wait for each other, because the response may
// be public. Once it was not, only those with equal credentials do, and anonymous requests are not affected.
func (p *plugin) joinFlight(l *lookup, stale *entry) (own, other *flight) {
	knownPersonal := stale != nil && !stale.public
	if l.isPersonal() && !knownPersonal {
		anyCredentials := l.shared.id
		anyCredentials[0] ^= 1
		own, other = p.flights.join(&anyCredentials)
		if own != nil || other != nil {
			return own, other
		}
	}
	id := l.own().id
	return p.flights.join(&id)
}

// awaitConcurrentRequest makes a cache miss wait for a concurrent request for the same resource. It returns the entry
// that the other request stored, or the flight that this request now leads, or neither.
func (p *plugin) awaitConcurrentRequest(x *pdk.Exchange, l *lookup, url key, d *directives, stale *entry) (*entry, *flight) {
	// If the leader's client is slow, one waiter becomes the new leader. If that one is slow too, all
	// go to the upstream.
	x.ReleaseTemporary()
	until := time.Now().Add(collapseTimeout)
	for range 2 {
		own, other := p.joinFlight(l, stale)
		if other == nil {
			return nil, own
		}
		abandoned := other.wait(until)
		if !abandoned {
			break
		}
	}

	e, _, err := p.find(x, l, url)
	p.logError(err)
	if e != nil && p.isFresh(e, d, x) {
		return e, nil
	}
	return nil, nil
}
