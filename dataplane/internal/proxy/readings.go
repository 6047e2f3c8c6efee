package proxy

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// guardBeforeAccess runs the guards of the request's readings before the plugins of its own route. A CORS preflight
// waits for guardAfterAccess, because the route's cors may answer it.
//
//go:noinline
func (rc *requestContext) guardBeforeAccess() {
	x := rc.x
	rc.verdicts.Open(x)
	if len(rc.search.Readings) == 0 || x.Exited() || x.Request.IsCORSPreflight() {
		return
	}
	rc.runReadingGuards()
	if !x.Exited() && rc.taker == nil && rc.route.Chain.HasLogin() {
		rc.verdicts.Rewind(x)
	}
}

// guardAfterAccess runs the guards that have not decided yet, and those for a path that a plugin has changed.
func (rc *requestContext) guardAfterAccess() {
	if s := &rc.search; s.Decided < len(s.Readings) || s.IsOutdated(rc.x) {
		rc.runLateGuards()
	}
}

//go:noinline
func (rc *requestContext) runLateGuards() {
	if !rc.x.Exited() && rc.search.IsOutdated(rc.x) {
		rc.search.FindReadings(rc.plan, rc.x, rc.route)
	}
	rc.runReadingGuards()
}

// runReadingGuards runs the guards of the routes that take another reading of the request; see routing.Reading.
// The last login names the caller.
func (rc *requestContext) runReadingGuards() {
	x := rc.x
	s := &rc.search
	for ; s.Decided < len(s.Readings) && !x.Exited(); s.Decided++ {
		reading := &s.Readings[s.Decided]
		if rc.taker == nil && reading.Route.Chain.HasLogin() {
			rc.verdicts.Rewind(x)
		}
		rc.runGuardsOf(reading)
		x.MarkCallerUnknown() // a cache does not know what the guards have decided by
		if x.Exited() {
			s.Refused = reading
		}
	}
}

// runGuardsOf runs the access phase of a reading's guards.
func (rc *requestContext) runGuardsOf(reading *routing.Reading) {
	earlier := rc.plugins
	callbacks := len(rc.onFinalStatus)
	rc.plugins = nil
	rc.accessed = 0
	rc.asReading(reading, rc.runChain)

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

// beginVerdict returns the access phase to run for a config. The route's own logins are recorded even without a reading,
// because a later plugin may change the path.
//
// It is not inlined, like keepGuard, to keep the stacks of idle connections small.
//
//go:noinline
func (rc *requestContext) beginVerdict(step *plan.Step, config *plan.Instance, access func(*pdk.Exchange) error) func(*pdk.Exchange) error {
	if len(rc.search.Readings) == 0 && !step.Authenticates() {
		return access
	}
	return rc.verdicts.Begin(rc.x, config, access)
}

// keepGuard returns the config that a step has selected. In a reading, one that is no guard must not respond, nor lift the step's base config.
//
//go:noinline
func (rc *requestContext) keepGuard(step *plan.Step, config *plan.Instance) *plan.Instance {
	if rc.reading == nil || config == nil || config.IsGuard || step.Authenticates() {
		return config
	}
	return step.GuardBase()
}

// asReading calls f while plugins and their conditions see the request as the reading's route would get it.
func (rc *requestContext) asReading(reading *routing.Reading, f func()) {
	x := rc.x
	own := routing.Reading{Form: routing.Form{Method: x.Request.Method, Path: x.Request.Path}, Route: rc.route, Captures: x.Captures}
	early := rc.early
	rc.early = plan.EarlyChoices{}
	rc.reading = reading
	x.Request.SentMethod = own.Method
	rc.show(reading)

	f()

	rc.show(&own)
	x.Request.SentMethod = ""
	rc.reading = nil
	rc.early = early
}

func (rc *requestContext) show(r *routing.Reading) {
	x := rc.x
	rc.route = r.Route
	x.Route = r.Route.Entity
	if s := r.Route.Service; s != nil {
		x.Service = s.Entity
	}
	x.Captures = r.Captures
	rc.showForm(r.Form)
}

func (rc *requestContext) showForm(f routing.Form) {
	rc.x.Request.Method = f.Method
	rc.x.Request.Path = f.Path
	rc.search.Query.Method = f.Method
	rc.search.Query.Path = f.Path
}

// evalInAnyForm evaluates a condition on the request, or on the forms of the reading whose guards are running.
func (rc *requestContext) evalInAnyForm(c *condition.Condition) (ok bool, err error) {
	if rc.reading == nil {
		return c.Eval(&rc.search.Query.Request, rc)
	}

	defer rc.showForm(rc.reading.Form)
	for _, form := range rc.reading.Forms {
		rc.showForm(form)
		if ok, err = c.Eval(&rc.search.Query.Request, rc); ok || err != nil {
			break
		}
	}
	return ok, err
}
