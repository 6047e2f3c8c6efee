package proxy

import (
	"fmt"
	"runtime/debug"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/caching"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// postponeCaches runs the Postponed phase of the waiting caches, so that they see the request as it is at their
// own position in the plugin chain.
func (rc *requestContext) postponeCaches() {
	for _, cache := range rc.lookup.Postpone() {
		if cache.Phases.Postponed != nil {
			rc.runPhase(cache, cache.Phases.Postponed)
		}
	}
}

// cachesMustWait reports whether the caches must wait for one of the remaining steps, or for Wasm filters.
func (rc *requestContext) cachesMustWait(remaining []plan.Step) bool {
	for n := range remaining {
		step := &remaining[n]
		config := rc.lineage.ConfigOf(rc.x, rc.plan, step)
		alreadyVisited := step.Visit == chain.LateVisit && config == rc.early.Of(step)
		if !alreadyVisited && rc.lookup.MustWaitFor(config) {
			return true
		}
	}
	return rc.route.Chain.Filters != nil
}

// runCaches runs the caches' access phase, unless they have already seen the request as it is now.
//
//go:noinline
func (rc *requestContext) runCaches() {
	x := rc.x
	caches := rc.lookup.Begin(x, caching.Pending{Plugins: rc.plugins, AfterAccess: rc.afterAccess, Proxies: rc.upstream.Proxies})
	if caches == nil {
		return
	}
	for _, cache := range caches {
		if !x.Exited() {
			rc.runTracedPhase(pdk.TraceAccess, "kong.access.plugin", cache, cache.Phases.Access)
		}
	}
	rc.lookup.End(x)
	if wasm := rc.route.Chain.Filters; x.Exited() && rc.plugins[0] == wasm {
		rc.plugins[0] = wasm.Unstored() // a stored response has already passed the Wasm filters
	}
}

// prepareCache lets x.Cache prepare the upstream request. If that is sent in the background, x ends with
// the stored response.
//
//go:noinline
func (rc *requestContext) prepareCache(x *pdk.Exchange) {
	inBackground := caching.Prepare(x, caching.Fetch{
		Route:            rc.route,
		Plugins:          rc.plugins,
		HasResponsePhase: rc.response.hasResponsePhase(x),
		Upgrade:          rc.upstream.Upgrade,
	})
	if inBackground {
		rc.startRefresh(x)
	}
}

// startRefresh sends a copy of the upstream request in the background, if the node has room for it.
func (rc *requestContext) startRefresh(x *pdk.Exchange) {
	p := rc.p
	service := rc.route.Service.Entity.ID
	if !p.refreshes.Acquire(service) {
		return
	}

	refresh, deadlines := caching.NewRefresh(p.background.Context(), x, rc.rules)
	if refresh == nil {
		p.refreshes.Release(service)
		return
	}

	detached := p.newContext(rc.plan, refresh)
	detached.plugins = caching.RefreshPlugins(rc.plugins)
	detached.route = rc.route
	detached.upstream.Deadlines = deadlines
	detached.upstream.Proxies = rc.upstream.Proxies
	finish := x.Cache.Detach(x, refresh)

	p.background.Go(func() {
		defer p.refreshes.Release(service)
		detached.refresh(refresh, finish)
	})
}

// refresh runs a background refresh, from the upstream call to the release of x.
func (rc *requestContext) refresh(x *pdk.Exchange, finish func()) {
	defer func() {
		if r := recover(); r != nil {
			rc.p.Counts.Panics.Add(1)
			rc.p.log.Error("cache refresh panicked", "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
		}
	}()
	defer x.Reset()
	defer rc.upstream.Release()
	defer finish()

	rc.prepareCall()
	result := rc.upstream.Run(x, nil)
	if result != forward.ResponseReady {
		return
	}

	rc.mapOwnRedirect(x)
	rc.response.substituteCached(x)
	rc.p.headers.PrepareResponse(x)
	rc.response.runCapturePhases(x)
	rc.response.runHeaderFilters()
}

// substituteCached lets x.Cache replace the result of the upstream call with a stored response.
//
//go:noinline
func (resp *clientResponse) substituteCached(x *pdk.Exchange) {
	rc := resp.rc
	if x.Overloaded() != nil {
		return
	}

	if x.Response.Status == 304 {
		rc.p.headers.PrepareResponse(x) // its headers update the stored ones
	}

	serveStored := x.Cache.Substitute(x)
	if serveStored == nil {
		return
	}

	rc.upstream.Release()
	if !x.Exited() {
		transport.Discard(x, 0)
	}

	x.Response.Header.Reset()
	x.Upstream.BufferResponse = false // the stored response has already passed the response phases
	caching.SkipStoredFilters(rc.route, rc.plugins)
	serveStored()
}

// runCapturePhases runs the Capture phases. It is not inlined, to keep its caller's stack frame small.
//
//go:noinline
func (resp *clientResponse) runCapturePhases(x *pdk.Exchange) {
	rc := resp.rc
	if x.Exited() || x.Source != pdk.SourceUpstream {
		return
	}
	for n, i := range rc.plugins {
		if caching.RunsBeforeCapture(rc.route, i) {
			rc.plugins[n] = i.Unstored()
			resp.applyFilters(x, i.Stored())
		}
	}
	for _, i := range rc.plugins {
		if i.Phases.Capture != nil && !x.Exited() {
			rc.runPhase(i, i.Phases.Capture)
		}
	}
}

// applyFilters applies filters that do not run on a cache hit, such as Wasm filters, to the upstream
// response, so that their output is what gets captured.
func (resp *clientResponse) applyFilters(x *pdk.Exchange, f *plan.Instance) {
	if f.Phases.HeaderFilter != nil {
		ok := resp.runHeaderFilter(f)
		if !ok {
			return
		}
	}
	if f.Phases.BodyFilter == nil {
		return
	}
	if filterBuffered := caching.FilterBody(x, f); filterBuffered != nil {
		resp.rc.runPhase(f, filterBuffered)
	}
}
