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
	rc.runReadingGuards(beforeLogins)
	if rc.search.Decided > 0 && !x.Exited() && rc.taker == nil && rc.route.Chain.HasLogin() {
		rc.verdicts.Rewind(x)
	}
}

// awaitsLogins reports whether guardBeforeAccess has left readings for after the logins of the request's own route.
func (rc *requestContext) awaitsLogins() bool {
	return rc.search.Decided < len(rc.search.Readings) && rc.reading == nil && !rc.x.Request.IsCORSPreflight()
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
	if !rc.verdicts.IsOpen() && len(rc.search.Readings) > 0 { // a guard has changed the path
		rc.verdicts.Open(rc.x)
	}
	rc.runReadingGuards(afterLogins)
}

// moment says whether the logins of the request's own route have run.
type moment bool

const (
	beforeLogins moment = false
	afterLogins  moment = true
)

// runReadingGuards runs the guards of the routes that take another reading of the request; see routing.Reading.
// The last login names the caller.
//
//go:noinline
func (rc *requestContext) runReadingGuards(at moment) {
	x := rc.x
	s := &rc.search
	for ; s.Decided < len(s.Readings) && !x.Exited(); s.Decided++ {
		reading := &s.Readings[s.Decided]
		if at == beforeLogins && reading.FollowsLogins() {
			return
		}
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

// evalInAnyForm evaluates a config's condition. That of a guard is also met if it holds in another reading of the request.
func (rc *requestContext) evalInAnyForm(i *plan.Instance) (bool, error) {
	ok, err := i.Condition.Eval(&rc.search.Query.Request, rc)
	if ok || err != nil || i.Spellings == nil || rc.route == nil || rc.stream || rc.x.Exited() {
		return ok, err
	}
	return (rc.reading != nil || routing.HasOtherForms(rc.x, rc.route, i)) && rc.holdsInAnotherForm(i), nil
}

//go:noinline
func (rc *requestContext) holdsInAnotherForm(i *plan.Instance) bool {
	current := routing.Form{Method: rc.x.Request.Method, Path: rc.x.Request.Path}
	defer rc.showForm(current)
	return rc.search.HoldsInAnotherForm(rc.x, rc.route, rc.reading, i, func(c *condition.Condition, f routing.Form) (bool, error) {
		rc.showForm(f)
		return c.Eval(&rc.search.Query.Request, rc)
	})
}
