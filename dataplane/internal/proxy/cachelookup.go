package proxy

import (
	"crypto/sha256"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// cacheLookup schedules the access phase of a request's caches, which waits for the plugins that may refuse
// or change the request.
type cacheLookup struct {
	rc *requestContext
	// caches are those that the access phase has reached. waiting is set until all of them have run.
	caches  []*plan.Instance
	waiting bool
	// informed is the number of caches that have run, or have been told that they wait.
	informed int
	// digest is that of the request's changes at the last lookup.
	digest [sha256.Size]byte
}

func (l *cacheLookup) reset() {
	clear(l.caches)
	*l = cacheLookup{rc: l.rc, caches: l.caches[:0]}
}

// precedes reports whether dynamic ordering puts a cache before a plugin.
func (l *cacheLookup) precedes(i *plan.Instance) bool {
	own := i.Entity.Ordering
	follows := own != nil && slices.ContainsFunc(l.caches, func(cache *plan.Instance) bool {
		return slices.Contains(own.After[entity.OrderedPhase], cache.Plugin.Name)
	})
	return follows || l.orderedBefore(i.Plugin.Name) || l.orderedBefore("*")
}

func (l *cacheLookup) orderedBefore(name string) bool {
	return slices.ContainsFunc(l.caches, func(cache *plan.Instance) bool {
		o := cache.Entity.Ordering
		return o != nil && slices.Contains(o.Before[entity.OrderedPhase], name)
	})
}

// runWatchedAccess is runAccess with tracing and the record of changes. A cache has to wait.
//
//go:noinline
func (rc *requestContext) runWatchedAccess(i *plan.Instance, phase func(*pdk.Exchange) error) {
	switch {
	case !rc.route.Chain.Cached:
		rc.runTracedPhase(pdk.TraceAccess, "kong.access.plugin", i, phase)
	case i.Plugin.Caches:
		rc.lookup.caches = append(rc.lookup.caches, i)
		rc.lookup.waiting = true
	default:
		rc.lookup.postponeCaches()
		rc.changes.snapshot(rc.x)
		rc.runTracedPhase(pdk.TraceAccess, "kong.access.plugin", i, phase)
		rc.recordChanges(i)
	}
}

// postponeCaches shows the waiting caches the request as it is at their own position.
func (l *cacheLookup) postponeCaches() {
	for _, cache := range l.caches[l.informed:] {
		if cache.Phases.Postponed != nil {
			l.rc.runPhase(cache, cache.Phases.Postponed)
		}
	}
	l.informed = len(l.caches)
}

// mustWait reports whether a hit would skip a plugin that may refuse or change the request, or set a response
// header. Only a limiter that dynamic ordering puts after the cache may be skipped.
func (l *cacheLookup) mustWait(remaining []plan.Step) bool {
	for n := range remaining {
		i := l.rc.configOf(&remaining[n])
		if i == nil || i.Phases.Access == nil {
			continue
		}
		neutral := i.Plugin.CacheNeutral && i.Condition == nil // a condition separates entries
		exemptsHits := i.IsLimiter() && l.precedes(i)
		if !neutral && !exemptsHits {
			return true
		}
	}
	return l.rc.route.Chain.Filters != nil
}

// lookUp runs the caches, unless they have already seen the request as it is now. They get its changes as
// part of the caller's identity.
//
//go:noinline
func (l *cacheLookup) lookUp() {
	rc := l.rc
	x := rc.x
	if x.Exited() {
		return
	}
	digest := rc.changesDigest()
	if digest != l.digest {
		x.DistinguishCaller("request", x.Text.Commit(append(x.Text.Reserve(len(digest)), digest[:]...)))
	} else if !l.waiting && !rc.changes.readdressed {
		return
	}
	l.digest = digest
	l.waiting = false
	l.informed = len(l.caches)
	rc.changes.readdressed = false
	x.Cache = nil
	up := &x.Upstream
	method, query := up.Method, up.RawQuery
	up.Method = rc.changes.ignoredMethod.undo(method)
	up.RawQuery = rc.changes.ignoredQuery.undo(query)
	for _, cache := range l.caches {
		if !x.Exited() {
			rc.runTracedPhase(pdk.TraceAccess, "kong.access.plugin", cache, cache.Phases.Access)
		}
	}
	up.Method = method
	up.RawQuery = query
	if wasm := rc.route.Chain.Filters; x.Exited() && rc.plugins[0] == wasm {
		rc.plugins[0] = wasm.Unstored() // a stored response has already passed them
	}
}
