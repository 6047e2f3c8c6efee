package proxycache

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// collapseTimeout is the longest that a request waits for another request's response.
	collapseTimeout = 5 * time.Second
	// otherUserTimeout is how long after a flight's start requests with other credentials wait for it, unless they are
	// visitors or its response is known to be public.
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
	// markSlots limits the number of keys that are marked as personal. A lost mark costs one wait for a flight.
	markSlots = 1 << 14
)

// anyUser and anyVisitor return the keys of the flights that different users share, in case the response is public.
// Visitors have their own, so that the responses for other users do not decide whether they wait.
func (l *lookup) anyUser() key    { return l.shared.id.flipped(1) }
func (l *lookup) anyVisitor() key { return l.shared.id.flipped(2) }

func (k *key) flipped(bits byte) key {
	other := *k
	other[0] ^= bits
	return other
}

// flightGroup implements request collapsing (single flight): of several concurrent misses for the same key,
// only one goes to the upstream. It is safe for concurrent use.
type flightGroup struct {
	mu         sync.Mutex
	active     map[key]*flight
	hitForPass map[key]time.Time
	// public has the keys whose last flight was shared and got a public response. It outlasts their entries.
	public map[key]bool
	// marks is a direct-mapped set of the keys at which a visitor has got a personal response since the last public one.
	// Each such response renews its mark, so a busy key stays marked however many others there are.
	marks [markSlots]uint64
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
	// personal is closed once the response's headers show that it is only for the leader's user.
	personal         chan struct{}
	announcePersonal sync.Once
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
	own = &flight{key: *k, done: make(chan struct{}), personal: make(chan struct{}), leader: leader, started: time.Now()}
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

// slotOfLocked returns the place of a key's mark, and the value that it has there.
func (f *flightGroup) slotOfLocked(k *key) (slot *uint64, mark uint64) {
	return &f.marks[binary.LittleEndian.Uint64(k[:])%markSlots], binary.LittleEndian.Uint64(k[8:]) | 1
}

func (f *flightGroup) mark(k key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	slot, mark := f.slotOfLocked(&k)
	*slot = mark
}

// unmark makes visitors share a key's flights again.
func (f *flightGroup) unmark(k key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slot, mark := f.slotOfLocked(&k); *slot == mark {
		*slot = 0
		delete(f.hitForPass, k)
	}
}

func (f *flightGroup) isMarked(k key) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	slot, mark := f.slotOfLocked(&k)
	return *slot == mark
}

// announceAudience tells waiting and later requests whether they can share a captured response.
func (p *plugin) announceAudience(x *pdk.Exchange, w *requestState, storable bool) {
	public := storable && w.entry.public
	failed := w.entry.status >= 500 || x.Source != pdk.SourceUpstream // that says nothing about the page
	switch {
	case public && !w.entry.variesByCookie():
		p.flights.unmark(w.lookup.anyVisitor())
	case w.lookup.visitor && !failed:
		p.flights.mark(w.lookup.anyVisitor())
	}

	if own := w.flight; own != nil && storable {
		own.public.Store(public)
		if !public {
			own.announcePersonal.Do(func() { close(own.personal) })
		}
	}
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

// wait blocks until the flight ends, turns out to be for another user, or the deadline passes. It reports whether the
// flight was abandoned.
func (f *flight) wait(user key, until time.Time) (abandoned bool) {
	var forAnother <-chan struct{}
	if user != f.leader {
		forAnother = f.personal
	}

	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-f.done:
		return f.abandoned
	case <-forAnother:
		return false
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
// Requests with different credentials first share one flight, because the response may be public. If that does not serve them,
// those with equal credentials share one. Anonymous requests have their own.
//
// Most cookies, such as those of analytics, do not change a page. So visitors expect a public response, unless the key is marked.
func (p *plugin) awaitConcurrentRequest(x *pdk.Exchange, l *lookup, url key, d *directives, stale *entry) (*entry, *flight) {
	ids := []key{l.anyUser(), l.own().id}
	expectsPublic := stale != nil && stale.public
	knownPersonal := stale != nil && !stale.public
	if l.visitor {
		ids[0] = l.anyVisitor()
		expectsPublic = true
		knownPersonal = p.flights.isMarked(ids[0])
	}
	if !l.isPersonal() || knownPersonal {
		ids = ids[1:]
	}

	until := time.Now().Add(collapseTimeout)
	for _, id := range ids {
		x.ReleaseTemporary()
		own, other := p.flights.await(&id, l.personal, expectsPublic, until)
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
// it expects a public response.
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
			abandoned = other.waitIfPublic(user, until)
		} else {
			abandoned = other.wait(user, until)
		}
		if !abandoned {
			break
		}
	}
	return nil, other
}

// waitIfPublic is like wait, but gives up early unless the response turns out to be public.
func (f *flight) waitIfPublic(user key, until time.Time) (abandoned bool) {
	abandoned = f.wait(user, f.started.Add(otherUserTimeout))
	if abandoned || !f.public.Load() {
		return abandoned
	}
	return f.wait(user, until)
}
