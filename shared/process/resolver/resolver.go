// Package resolver resolves and caches names for both planes: upstreams use it directly, and
// all other connections through package dial. It implements the search list, the order of
// record types, SRV and CNAME records, TTLs, stale answers and the hosts file.
//
// A lookup of a cached name takes no lock and allocates nothing. Concurrent lookups share one
// query, and records are refreshed in the background before they expire.
package resolver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/base/budget"
	"github.com/sluice-gateway/sluice/shared/base/percpu"
	"github.com/sluice-gateway/sluice/shared/dial"
)

// Errors returned by lookups.
var (
	// ErrNotFound means that the name does not exist or has no matching records.
	ErrNotFound = dial.ErrNotFound
	// ErrServer means that no server returned a usable response.
	ErrServer = errors.New("no DNS server responded")
	// ErrClosed means that the resolver was closed.
	ErrClosed = errors.New("resolver is closed")
	// ErrBusy means that too many lookups are in progress.
	ErrBusy = fmt.Errorf("too many DNS lookups in progress: %w", budget.ErrExhausted)
)

const (
	// maxLookups bounds the lookups in progress, each of which holds a socket or two.
	maxLookups = 2048
	// serveStaleTimeout is how long a lookup may take before its callers use the previous records
	// (the client response timer of RFC 8767).
	serveStaleTimeout = time.Second
)

// Options configures a Resolver. A zero duration selects the field's default, and a negative one means
// 0.
type Options struct {
	// Servers lists name servers as ip:port. Empty means the servers in ResolvConf.
	Servers []string
	// ResolvConf is the path of resolv.conf; empty means /etc/resolv.conf. Hosts is the path of the
	// hosts file; empty means none.
	ResolvConf, Hosts string
	// LocalDomain and ResOptions are the values of LOCALDOMAIN and RES_OPTIONS; see resolv.conf(5).
	LocalDomain, ResOptions string
	// Hostname is the machine's host name. Its domain is searched if there is no search list.
	Hostname string
	// Order lists the record types to try. Empty means LAST, SRV, A, CNAME. LAST is the type that last
	// resolved the name.
	Order []Type
	// StrictSRV queries SRV records only for names of the form _service._proto.name.
	StrictSRV bool
	// ValidTTL overrides the TTL of answers; 0 keeps the records' TTL.
	ValidTTL time.Duration
	// StaleTTL is how long an expired answer may be used while it is refreshed; the default is 1h.
	// NotFoundTTL is how long a missing name is cached; the default is its zone's negative TTL, from 1s to 5s.
	// ErrorTTL is how long other failures are cached; the default is 1s.
	StaleTTL, NotFoundTTL, ErrorTTL time.Duration
	// CacheSize is the maximum number of cached names; 0 means 10000.
	CacheSize int
	// NoSync makes concurrent lookups of a name send their own queries instead of sharing one.
	NoSync bool
	// Static, if valid, is the address of every name. No server is asked.
	Static netip.Addr
	// Dial opens connections to servers; nil means dial.Context.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Logger receives warnings; nil disables logging.
	Logger hclog.Logger
}

// Resolver is a caching DNS resolver. It is safe for concurrent use.
type Resolver struct {
	o          Options
	log        hclog.Logger
	system     *systemFiles
	servers    sync.Map // address to *server
	cache      sync.Map // name to *cacheEntry; written under mu
	unregister func()   // unregisters from package dial; nil unless created by Start
	// fallback resolves the names that this resolver cannot, for package dial only. It may be nil.
	fallback *Resolver
	// followsSOA is set if Options.NotFoundTTL was not given. Its default then only paces recheckInterval.
	followsSOA bool

	mu      sync.Mutex
	size    int // number of entries in cache
	running int // lookups in progress
	pending map[string]*pendingLookup
	watched map[string]*watcherSet
	wake    chan struct{} // capacity 1; wakes refreshLoop

	work sync.WaitGroup
	ctx  context.Context //nolint:containedctx // bounds lookups that outlive their caller, canceled by Close
	stop context.CancelFunc
}

// pendingLookup is a lookup in progress.
type pendingLookup struct {
	began  time.Time
	done   chan struct{}
	answer *Answer
}

// cacheEntry is the cache entry of a name. Its counters persist when the answer is replaced.
type cacheEntry struct {
	answer      atomic.Pointer[Answer]
	used        atomic.Int64   // time of the last lookup, in Unix seconds
	hits        percpu.Counter // lookups served from the cache
	stale       atomic.Int64   // hits served with an expired answer
	resolutions atomic.Int64
	failures    atomic.Int64
	lastError   atomic.Pointer[string]
}

// New reads resolv.conf and the hosts file and returns a Resolver. Call Close to stop its background
// work.
func New(o Options) (*Resolver, error) {
	followsSOA := o.NotFoundTTL == 0
	o = o.withDefaults()
	sys, err := readSystemFiles(o)
	if err != nil {
		return nil, err
	}
	r := &Resolver{o: o, log: o.Logger, system: sys, pending: map[string]*pendingLookup{}, watched: map[string]*watcherSet{}, wake: make(chan struct{}, 1)}
	r.followsSOA = followsSOA
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.work.Go(r.refreshLoop)
	return r, nil
}

func (o Options) withDefaults() Options {
	if o.ResolvConf == "" {
		o.ResolvConf = "/etc/resolv.conf"
	}
	if len(o.Order) == 0 {
		o.Order = []Type{Last, SRV, A, CNAME}
	}

	for _, d := range []struct {
		value    *time.Duration
		standard time.Duration
	}{{&o.ValidTTL, 0}, {&o.StaleTTL, time.Hour}, {&o.NotFoundTTL, 30 * time.Second}, {&o.ErrorTTL, time.Second}} {
		if *d.value == 0 {
			*d.value = d.standard
		}
		*d.value = max(*d.value, 0)
	}

	if o.CacheSize == 0 {
		o.CacheSize = 10000
	}
	if o.Dial == nil {
		o.Dial = dial.Context
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	return o
}

// Close cancels lookups in progress and waits for them to finish.
func (r *Resolver) Close() {
	if r.unregister != nil {
		r.unregister()
	}
	r.mu.Lock()
	r.stop() // under mu, so that no new lookup starts
	r.mu.Unlock()
	r.work.Wait()
	if r.fallback != nil {
		r.fallback.Close()
	}
}

// Lookup returns the answer for a name or an IP literal. If no usable answer is cached, it blocks until
// the lookup finishes or ctx is done. It returns the answer's error, or that of ctx.
func (r *Resolver) Lookup(ctx context.Context, name string) (*Answer, error) {
	if e := r.cachedEntry(name); e != nil {
		a := e.answer.Load()
		if a.Until.IsZero() {
			return a, nil
		}

		now := r.o.Now()
		e.touch(now)
		switch {
		case a.Err != nil && now.Before(a.Until):
			e.hits.Add(1)
			return a, a.Err
		case a.isUsable(now) && (a.TTL > 0 || a.failing):
			e.hits.Add(1)
			if !now.Before(a.refresh) {
				_, _ = r.startLookup(name, false) // if it cannot start, the next request tries again
			}
			if !now.Before(a.Until) {
				e.stale.Add(1)
			}
			return a, nil
		}
	}

	return r.resolveAndWait(ctx, name)
}

// Refresh resolves a cached name again in the background, unless it was resolved in the last second.
// Call it when connecting to an address fails: a recreated container gets a new address long before the
// old record's TTL expires.
func (r *Resolver) Refresh(name string) {
	if a := r.Peek(name); a != nil && a.Err == nil && !r.isRecent(a) {
		_, _ = r.startLookup(name, false) // if it cannot start, the next call tries again
	}
}

// Poll returns the cached answer for a name, or nil, without waiting. If the answer is missing or due for a
// refresh, it resolves the name in the background, at most once a second.
func (r *Resolver) Poll(name string) *Answer {
	a := r.Peek(name)
	if a == nil {
		a = literalAnswer(name)
	}
	if a == nil || r.isDue(a) {
		_, _ = r.startLookup(name, false) // if it cannot start, the next call tries again
	}
	return a
}

// isDue reports whether it is time to refresh a in the background.
func (r *Resolver) isDue(a *Answer) bool {
	return !r.o.Now().Before(a.refresh) && !r.isRecent(a)
}

// isRecent reports whether a is for an IP literal or is too new to be resolved again.
func (r *Resolver) isRecent(a *Answer) bool {
	return a.Until.IsZero() || r.o.Now().Sub(a.fetched) < minRefresh
}

// resolveAndWait resolves a name and waits for the result.
func (r *Resolver) resolveAndWait(ctx context.Context, name string) (*Answer, error) {
	if a := literalAnswer(name); a != nil {
		r.storeAnswer(strings.Clone(name), a, nil)
		return a, nil
	}

	previous := r.Peek(name)
	q, err := r.startLookup(name, r.o.NoSync)
	if err != nil {
		return nil, err
	}

	var staleTimeout <-chan time.Time
	if previous.isUsable(r.o.Now()) {
		timer := time.NewTimer(serveStaleTimeout - time.Since(q.began))
		defer timer.Stop()
		staleTimeout = timer.C
	}

	select {
	case <-q.done:
		return q.answer, q.answer.Err
	case <-staleTimeout:
		return previous, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// startLookup starts a lookup, or returns the one in progress unless exclusive is set.
func (r *Resolver) startLookup(name string, exclusive bool) (*pendingLookup, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	switch q := r.pending[name]; {
	case q != nil && !exclusive:
		return q, nil
	case r.ctx.Err() != nil:
		return nil, ErrClosed
	case r.running >= maxLookups:
		return nil, ErrBusy
	}

	key := strings.Clone(name)
	q := &pendingLookup{began: time.Now(), done: make(chan struct{})}
	if !exclusive {
		r.pending[key] = q
	}

	r.running++
	r.work.Go(func() { r.runLookup(key, q) })
	return q, nil
}

// runLookup resolves a name, caches the result, and notifies waiters and watchers.
func (r *Resolver) runLookup(name string, q *pendingLookup) {
	previous := r.Peek(name)
	o := r.resolve(r.ctx, name, previous)
	q.answer = r.buildAnswer(name, previous, o)
	failure := q.answer.Err
	if q.answer.failing {
		failure = o.err()
	}

	r.storeAnswer(name, q.answer, failure)
	r.mu.Lock()
	r.running--
	if r.pending[name] == q {
		delete(r.pending, name)
	}

	w := r.watched[name]
	r.mu.Unlock()

	close(q.done)
	if w != nil {
		w.notify(q.answer)
		r.wakeRefreshLoop()
	}
}
