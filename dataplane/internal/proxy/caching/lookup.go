// Package caching decides when a request's caches may look up and store a response, and which requests they must
// keep apart. The caches are plugins, whose phases the proxy runs.
package caching

import (
	"crypto/sha256"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Lookup schedules the access phase of a request's caches, which waits for the plugins that may refuse
// or change the request.
type Lookup struct {
	// used is set by Add, Snapshot and Inherit, one of which precedes any other change.
	used    bool
	changes requestChanges
	// caches are those that the access phase has reached. waiting is set until all of them have run.
	caches  []*plan.Instance
	waiting bool
	// begun is set once a cache has run.
	begun bool
	// informed is the number of caches that have run, or have been told that they wait.
	informed int
	// digest is that of the request's changes at the last lookup.
	digest [sha256.Size]byte
	// method and query are those of the upstream request, from Begin to End.
	method, query string
}

// Reset prepares l for the next request.
func (l *Lookup) Reset() {
	if !l.used {
		return
	}
	l.used = false
	l.changes.reset()
	clear(l.caches)
	l.caches = l.caches[:0]
	l.waiting = false
	l.begun = false
	l.informed = 0
	l.digest = [sha256.Size]byte{}
}

// precedes reports whether dynamic ordering puts a cache before a plugin.
func (l *Lookup) precedes(i *plan.Instance) bool {
	own := i.Entity.Ordering
	follows := own != nil && slices.ContainsFunc(l.caches, func(cache *plan.Instance) bool {
		return slices.Contains(own.After[entity.OrderedPhase], cache.Plugin.Name)
	})
	return follows || l.orderedBefore(i.Plugin.Name) || l.orderedBefore("*")
}

func (l *Lookup) orderedBefore(name string) bool {
	return slices.ContainsFunc(l.caches, func(cache *plan.Instance) bool {
		o := cache.Entity.Ordering
		return o != nil && slices.Contains(o.Before[entity.OrderedPhase], name)
	})
}

// Add makes a cache wait, in place of its access phase.
func (l *Lookup) Add(cache *plan.Instance) {
	l.used = true
	l.caches = append(l.caches, cache)
	l.waiting = true
}

// Remove undoes Add. It reports false if the caches have already run.
func (l *Lookup) Remove(cache *plan.Instance) bool {
	if l.begun {
		return false
	}
	if at := slices.Index(l.caches, cache); at >= 0 {
		l.caches = slices.Delete(l.caches, at, at+1)
		l.waiting = len(l.caches) > 0
		if at < l.informed {
			l.informed--
		}
	}
	return true
}

// HasCaches reports whether the access phase has reached a cache.
func (l *Lookup) HasCaches() bool { return len(l.caches) > 0 }

// IsWaiting reports whether a cache has yet to run.
func (l *Lookup) IsWaiting() bool { return l.waiting }

// Postpone returns the caches that must be told that they wait, each of them once.
func (l *Lookup) Postpone() []*plan.Instance {
	uninformed := l.caches[l.informed:]
	l.informed = len(l.caches)
	return uninformed
}

// MustWaitFor reports whether a hit would skip a plugin that may refuse or change the request, or set a response
// header. Only a limiter that dynamic ordering puts after the cache may be skipped.
func (l *Lookup) MustWaitFor(i *plan.Instance) bool {
	if i == nil || i.Phases.Access == nil {
		return i != nil && i.Phases.Serve != nil
	}
	neutral := i.Plugin.CacheNeutral && i.Condition == nil // a condition separates entries
	exemptsHits := i.IsLimiter() && l.precedes(i)
	return !neutral && !exemptsHits
}

// Pending is what will still affect a request or its response, and does not show in the exchange.
type Pending struct {
	// Plugins are those selected so far.
	Plugins []*plan.Instance
	// AfterAccess and Proxies are what plugins have passed to pdk.UpstreamHost, or nil.
	AfterAccess func() (apply func())
	Proxies     *forward.Proxies
}

// Begin returns the caches whose access phase must run now, or nil if they have already seen the request as it
// is. The digest of the request's changes becomes part of the caller's identity. If Begin returns caches, End must follow.
func (l *Lookup) Begin(x *pdk.Exchange, pending Pending) []*plan.Instance {
	if x.Exited() {
		return nil
	}

	digest := l.changes.digest(x, pending)
	if digest != l.digest {
		x.DistinguishCaller("request", x.Text.Commit(append(x.Text.Reserve(len(digest)), digest[:]...)))
	} else if !l.waiting && !l.changes.readdressed {
		return nil
	}

	l.digest = digest
	l.begun = true
	l.waiting = false
	l.informed = len(l.caches)
	l.changes.readdressed = false
	x.Cache = nil
	up := &x.Upstream
	l.method = up.Method
	l.query = up.RawQuery
	up.Method = l.changes.ignoredMethod.undo(l.method)
	up.RawQuery = l.changes.ignoredQuery.undo(l.query)
	return l.caches
}

// End restores the changes that Begin has hidden from the caches.
func (l *Lookup) End(x *pdk.Exchange) {
	x.Upstream.Method = l.method
	x.Upstream.RawQuery = l.query
	l.method = ""
	l.query = ""
}
