package mtlsauth

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// refreshWait is how long after the start of a refresh a request may wait for it, and how soon a certificate
// that was admitted during a refresh is checked again.
const refreshWait = time.Second

var errPending = errors.New("the revocation status is still being fetched")

// entry is the result of asking one OCSP responder or CRL server.
type entry[V any] struct {
	value V
	// err is set if value cannot show that a certificate is good.
	err error
	// definite is set if the result replaces an unexpired one even though err is set.
	definite bool
	// unconfirmed is set if the last refresh failed, or if the next one is overdue.
	unconfirmed        bool
	refreshAt, expires time.Time
}

// fetchFunc asks a server. last is its previous result, which may have expired or be zero.
type fetchFunc[V any] func(ctx context.Context, last V) entry[V]

// statusCache keeps OCSP responses or CRLs until they expire, and refreshes those in use in the background
// (stale-while-revalidate and stale-if-error, RFC 5861). It is safe for concurrent use.
type statusCache[V any] struct {
	load  func(key string) (entry[V], bool)
	store func(key string, e entry[V])
	// interval is the time from the end of a fetch to the next refresh.
	interval  time.Duration
	refresher *refresher

	mu      sync.Mutex
	flights map[string]*flight[V]
}

// flight is a fetch in progress. A key has at most one.
type flight[V any] struct {
	started time.Time
	done    chan struct{}
	result  entry[V] // set before done is closed
}

// get returns the entry of a key, whose expires says when to call get again. Without an unexpired entry, it
// waits for the server at address, but only briefly if the lookup is optional.
func (c *statusCache[V]) get(l lookup, key, address string, fetch fetchFunc[V]) entry[V] {
	c.mu.Lock()
	e, _ := c.load(key)
	now := time.Now()
	valid := now.Before(e.expires)
	if valid && now.Before(e.refreshAt) {
		c.mu.Unlock()
		return e.untilRefresh()
	}

	// A client that was silent for long may have been revoked meanwhile, so it waits briefly for the refresh.
	overdue := !valid || now.After(e.refreshAt.Add(c.interval))
	required := !valid && !l.optional
	f, running := c.flights[key]
	if !running {
		f = &flight[V]{started: now, done: make(chan struct{})}
		last := e
		if required {
			c.flights[key] = f
			c.mu.Unlock()
			c.run(l.ctx, f, key, last, fetch)
			return f.result
		}
		running = c.refresher.start(address, overdue, func(ctx context.Context) { c.run(ctx, f, key, last, fetch) })
		if running {
			c.flights[key] = f
		}
	}
	c.mu.Unlock()

	if running && overdue && f.wait(l.ctx, required) {
		return f.result
	}
	if !time.Now().Before(e.expires) {
		e = entry[V]{err: errPending}
	}
	e.unconfirmed = e.unconfirmed || overdue
	e.expires = earlier(time.Now().Add(min(refreshWait, c.interval)), e.expires)
	return e
}

// run fetches an entry and stores it. If that fails, it keeps last until its expiry.
func (c *statusCache[V]) run(ctx context.Context, f *flight[V], key string, last entry[V], fetch fetchFunc[V]) {
	e := fetch.recovering(ctx, last.value)
	failed := e.err != nil && !e.definite
	if failed && time.Now().Before(last.expires) {
		e = last
		e.unconfirmed = true
	}
	e.refreshAt = time.Now().Add(c.interval)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.store(key, e)
	delete(c.flights, key)
	f.result = e.untilRefresh()
	close(f.done)
}

// untilRefresh returns a copy that expires when its refresh is due.
func (e entry[V]) untilRefresh() entry[V] {
	e.expires = earlier(e.expires, e.refreshAt)
	return e
}

// recovering turns a panic into a failure, because in the background it would end the process.
func (fetch fetchFunc[V]) recovering(ctx context.Context, last V) (e entry[V]) {
	defer func() {
		if cause := recover(); cause != nil {
			e = entry[V]{err: fmt.Errorf("the revocation check panicked: %v", cause), expires: time.Now().Add(failureTTL)}
		}
	}()
	return fetch(ctx, last)
}

// wait reports whether the flight has ended. Unless its result is required, it gives up after refreshWait.
func (f *flight[V]) wait(ctx context.Context, required bool) bool {
	if !required {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, f.started.Add(refreshWait))
		defer cancel()
	}
	select {
	case <-f.done:
		return true
	case <-ctx.Done():
		return false
	}
}
