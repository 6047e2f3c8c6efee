package proxy

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
)

// runReadingGuards runs the guards of the routes that take another reading of the request; see routing.Reading.
//
// Each route with a login starts without a caller, because one with an anonymous consumer admits whoever has already
// logged in. The last login names the caller.
//
//go:noinline
func (rc *requestContext) runReadingGuards() {
	x := rc.x
	if x.Exited() {
		return
	}
	caller := x.Caller()
	prepareFor := func(route *plan.Route) {
		if route.Chain.HasLogin() {
			x.RestoreCaller(&caller)
		}
	}

	for i := range rc.search.Readings {
		reading := &rc.search.Readings[i]
		prepareFor(reading.Route)
		rc.runGuardsOf(reading)
		if x.Exited() {
			rc.search.Refused = reading
			return
		}
	}

	prepareFor(rc.route)
	x.MarkCallerUnknown() // a cache does not know what the guards have decided by
}

// runGuardsOf runs the access phase of a reading's guards.
func (rc *requestContext) runGuardsOf(reading *routing.Reading) {
	earlier := rc.plugins
	callbacks := len(rc.onFinalStatus)
	rc.plugins = nil
	rc.accessed = 0
	rc.asReading(reading, rc.runAccessPhase)

	// The configs of a plugin share their state in a request, so only one of them gets the later phases.
	for _, i := range rc.plugins {
		isOfPlugin := func(other *plan.Instance) bool { return other.Plugin == i.Plugin }
		if !rc.route.Chain.HasConfigOf(i.Plugin) && !slices.ContainsFunc(earlier, isOfPlugin) {
			earlier = append(earlier, i)
		} else if i.IsLimiter() {
			rc.onFinalStatus = rc.onFinalStatus[:callbacks]
		}
	}
	rc.plugins = earlier
	rc.accessed = len(earlier)
}

// asReading calls f while plugins and their conditions see the request as the reading's route would get it.
func (rc *requestContext) asReading(reading *routing.Reading, f func()) {
	x := rc.x
	own := routing.Reading{Method: x.Request.Method, Path: x.Request.Path, Route: rc.route, Captures: x.Captures}
	rc.show(reading)
	f()
	rc.show(&own)
	rc.early.Reset()
}

func (rc *requestContext) show(r *routing.Reading) {
	x := rc.x
	rc.route = r.Route
	x.Route = r.Route.Entity
	if s := r.Route.Service; s != nil {
		x.Service = s.Entity
	}
	x.Captures = r.Captures
	x.Request.Method = r.Method
	x.Request.Path = r.Path
	rc.search.Query.Method = r.Method
	rc.search.Query.Path = r.Path
}
