package gate

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
)

// Evaluate returns the checks for all traffic and for the most relevant routes, worst first.
func Evaluate(s *Settings, t *Trial) []Check {
	e := &evaluation{Settings: s, Trial: t, significant: math.Log(float64(1+len(t.Baseline.routes)) / falseAlarmRate)}
	known := map[Route]*counts{}
	if len(t.Past) > 0 {
		maps.Copy(known, t.Past[0].Staged.routes)
	}

	maps.Copy(known, t.Baseline.routes)
	for route := range t.Staged.routes {
		if known[route] != nil {
			e.checkRoute(&route)
		} else {
			e.checkNewRoute(&route)
		}
	}

	for route := range known {
		e.checkDisplacedTraffic(&route)
	}

	slices.SortFunc(e.checks, func(x, y Check) int {
		return cmp.Or(worstFirst(x, y), cmp.Compare(y.Staged.Requests, x.Staged.Requests), cmp.Compare(x.Route.ID, y.Route.ID), cmp.Compare(x.Gate, y.Gate))
	})
	e.checks = e.checks[:min(len(e.checks), maxRouteChecks)]
	e.checkRoute(nil)
	if t.Scope != nil && t.Scope.TLS {
		e.checkHandshakes()
	}

	Sort(e.checks)
	return e.checks
}

type evaluation struct {
	*Settings
	*Trial
	// significant is the evidence (see proportion.evidenceAbove) at which a check fails. It includes a
	// Bonferroni correction for the number of routes.
	significant float64
	checks      []Check
}

// metricFunc extracts the proportion of bad requests from counts.
type metricFunc func(*counts) proportion

// comparison is a check whose verdict is not decided yet. For all of its values, higher is worse.
type comparison struct {
	Check
	metric                   metricFunc
	staged, others, expected proportion
	past                     pastMetric
	evidence                 float64
	// pauseOnNotable makes evidence of at least notableEvidence pause the rollout.
	// cannotFail prevents a Failed verdict; it is set when there are too few requests.
	pauseOnNotable, cannotFail bool
	// trafficVanished is set if a route no longer gets its requests, which may be failing elsewhere.
	trafficVanished bool
}

// excessFailures returns the number of bad requests beyond those expected.
func (c *comparison) excessFailures() float64 { return c.staged.bad - c.expected.rate()*c.staged.total }

// measuredRoute returns the route whose requests are compared, or nil for all traffic.
func (c *comparison) measuredRoute() *Route {
	if c.AllTraffic {
		return nil
	}
	return c.Route
}

func (e *evaluation) hasEnoughRequests(requests float64) bool {
	return requests >= float64(e.MinRequests)
}

func (e *evaluation) checkRoute(route *Route) {
	success := e.compareRate(Success, route, e.MaxSuccessDecrease)
	gates := []string{ServerErrors, Auth, Redirects, NoRoute}
	if route != nil {
		gates = gates[:len(gates)-1]
	}

	for _, gate := range gates {
		c := e.compareRate(gate, route, e.tolerance(gate))
		if c.evidence >= notableEvidence && !e.isGateDisabled(Success) { // rank the specific gate above the general Success gate
			c.evidence = max(c.evidence, success.evidence)
		}
		e.recordVerdict(c)
	}

	e.recordVerdict(success)
	c := &comparison{Check: e.latencyCheck(e.Trial, route)}
	if c.Staged.Value > c.Limit {
		e.measureComparison(c, func(t *counts) proportion { return t.proportionSlowerThan(c.Limit) })
		c.evidence = c.staged.evidenceAbove(c.others) / latencyDispersion
	}
	e.recordVerdict(c)
}

func (e *evaluation) measureComparison(c *comparison, m metricFunc) {
	metric := func(s *Sample) proportion { return m(s.countsFor(c.Route)) }
	c.metric = m
	c.staged = metric(e.Staged)
	c.others = metric(e.Baseline)
	c.past = e.metricBeforeChange(metric)
	c.expected = c.others
}

// compareRate compares a gate's failure rate on the staged nodes with that on the other nodes. It
// compares with the staged nodes' own earlier rate instead if the two groups already differed before
// the change, or if the other nodes have too few requests.
func (e *evaluation) compareRate(gate string, route *Route, tolerance float64) *comparison {
	c := &comparison{Check: Check{Gate: gate, Route: route}}
	e.measureComparison(c, func(t *counts) proportion { return e.failureProportion(gate, t) })
	b := c.others
	p := c.past
	c.Staged = c.staged.measurement()
	c.Baseline = b.measurement()
	c.Limit = b.rate()

	baselineTooSmall := p.own.total > b.total && !e.hasEnoughRequests(b.total)
	pastCanStandIn := p.others.total < minMissing || p.own.rate() <= b.rate()
	switch {
	case p.own.differsNotably(p.others), baselineTooSmall && pastCanStandIn:
		c.Before = new(p.own.measurement())
		c.expected = p.projectCurrentRate(b)
		c.Limit = doubleOdds(c.expected.rate())
	case e.hasEnoughRequests(p.own.total):
		c.Limit += max(0, p.own.rate()-p.others.rate())
	}

	c.Limit = min(1, c.Limit+tolerance)
	c.evidence = c.staged.evidenceAbove(c.expected)
	c.pauseOnNotable = e.targetsRoute(route) && !e.hasEnoughSamples(c)
	return c
}

// latencyCheck returns a P99 check without a verdict.
func (s *Settings) latencyCheck(t *Trial, route *Route) Check {
	limit := func(p99 float64) float64 { return max(p99*s.MaxP99Ratio, p99+s.MinP99IncreaseMs) }
	a, b := t.Staged.countsFor(route), t.Baseline.countsFor(route)
	c := Check{Gate: P99, Route: route, Staged: Measurement{a.requests + a.waiting, a.p99()}, Baseline: Measurement{b.requests + b.waiting, b.p99()}}
	c.Limit = limit(c.Baseline.Value)
	if c.Staged.Value <= c.Limit {
		return c
	}
	if p := t.metricBeforeChange(func(s *Sample) proportion {
		return s.countsFor(route).proportionSlowerThan(c.Limit)
	}); p.own.evidenceAbove(p.others) >= notableEvidence {
		own := p.period.Staged.countsFor(route)
		c.Before = &Measurement{own.requests, own.p99()}
		c.Limit = max(c.Limit, limit(own.p99()))
	}
	return c
}

// checkNewRoute compares a route that has no baseline with all traffic of the other nodes. It ignores
// authentication failures, since the route's first callers may lack credentials.
func (e *evaluation) checkNewRoute(route *Route) {
	check := func(gate string, tolerance float64, m metricFunc) {
		c := &comparison{Check: Check{Gate: gate, Route: route}, metric: m, staged: m(e.Staged.countsFor(route)), expected: m(&e.Baseline.total)}
		c.Staged = c.staged.measurement()
		c.Baseline = c.expected.measurement()
		c.evidence = c.staged.evidenceAbove(c.expected)
		c.Limit = min(1, c.expected.rate()+max(tolerance, e.tolerance(gate)))
		e.recordVerdict(c)
	}
	check(ServerErrors, newRouteTolerance, func(t *counts) proportion { return e.failureProportion(ServerErrors, t) })
	if e.targetsRoute(route) {
		lenient := *e.Settings
		lenient.Disabled = append([]string{Auth}, e.Disabled...)
		check(Success, newRouteFailures, func(t *counts) proportion { return lenient.failureProportion(Success, t) })
	}
}

// checkDisplacedTraffic checks for requests that no longer reach a route. They may now be unmatched or
// fail on another route, where they can be too few to exceed the usual tolerance.
func (e *evaluation) checkDisplacedTraffic(route *Route) {
	metric := func(s *Sample) proportion { return proportion{s.countsFor(route).requests, s.total.requests} }
	now := metric(e.Staged)
	usual := metric(e.Baseline)
	named := e.targetsRoute(route)
	if now.bad > 0 && !named {
		return
	}

	if p := e.metricBeforeChange(metric); p.own.differsNotably(p.others) {
		usual = p.own
	}
	evidence := usual.evidenceAbove(now)
	certain := e.hasEnoughRequests(usual.bad) && evidence >= e.significant
	if !certain && (!named || evidence < notableEvidence) {
		return
	}

	missing := usual.rate() - now.rate()
	lost := named && now.bad == 0 && e.Scope.All && !e.isGateDisabled(NoRoute) && !e.trafficMovedToTarget(missing)
	for _, gate := range []string{NoRoute, Success, Redirects} {
		tolerance := missing * max(0.5, 2*e.tolerance(gate))
		c := e.compareRate(gate, nil, tolerance)
		c.Route = route
		c.AllTraffic = true
		c.pauseOnNotable = named
		c.cannotFail = !certain
		if lost {
			// Other failures can hide the displaced requests, so require positive evidence that they do
			// not fail.
			c.Limit = min(1, c.expected.rate()+tolerance)
			failing := proportion{min(1, c.expected.rate()+2*tolerance) * c.expected.total, c.expected.total}
			if gate != Redirects && tolerance < missing {
				c.trafficVanished = failing.evidenceAbove(c.staged) < notableEvidence || e.hadPinnedFailures()
			}
		}
		if c.Staged.Value > c.Limit || c.trafficVanished {
			e.recordVerdict(c)
		}
	}
}

// trafficMovedToTarget reports whether a route that the change targets has gained at least half of the
// requests that another route lost. The missing argument is that loss as a fraction of all requests.
func (e *evaluation) trafficMovedToTarget(missing float64) bool {
	for route, stagedCounts := range e.Staged.routes {
		now := proportion{stagedCounts.requests, e.Staged.total.requests}
		usual := proportion{e.Baseline.countsFor(&route).requests, e.Baseline.total.requests}
		if now.rate()-usual.rate() >= missing/2 && now.evidenceAbove(usual) >= notableEvidence && e.targetsRoute(&route) {
			return true
		}
	}
	return false
}

// checkHandshakes checks TLS handshake failures, with no tolerance. A failed handshake has no route, so
// it is measured against all traffic, of which the affected host may be a tiny part. Open connections
// keep working, which hides the failures further.
func (e *evaluation) checkHandshakes() {
	c := e.compareRate(TLSHandshake, nil, 0)
	c.Limit = max(c.Limit, doubleOdds(c.expected.rate()))
	c.pauseOnNotable = true
	c.cannotFail = !e.hasEnoughRequests(c.staged.bad)
	e.recordVerdict(c)
}

func (e *evaluation) hasEnoughSamples(c *comparison) bool {
	return e.hasEnoughRequests(c.Staged.Requests) && e.hasEnoughRequests(max(c.Baseline.Requests, c.expected.total))
}

func (e *evaluation) recordVerdict(c *comparison) {
	if e.isGateDisabled(c.Gate) {
		return
	}

	above := c.Staged.Value > c.Limit
	sampled := e.hasEnoughSamples(c)
	worse := above && c.evidence >= e.significant
	mayPause := above && c.pauseOnNotable && c.evidence >= notableEvidence
	verdict := Passed
	why := ""
	if worse || mayPause {
		verdict, why = e.attributeToChange(c)
	}
	if c.trafficVanished && (verdict != Failed || !worse) {
		verdict = Insufficient
		why = "the route gets no more requests"
	}

	acceptable := !above || c.Gate == P99
	passesAlone := e.Alone && e.hasEnoughRequests(c.Staged.Requests) && !worse && acceptable
	switch {
	case verdict == Failed && worse && sampled && !c.cannotFail:
		c.Verdict = Failed
		c.Message = c.describe()
	case verdict != Passed && sampled:
		c.Verdict = Insufficient
		c.Inconclusive = true
		c.Message = c.describe() + "; " + cmp.Or(why, "too few requests to be sure")
	case sampled, passesAlone:
		c.Verdict = Passed
	case c.Route != nil && verdict == Passed:
		return // a low-traffic route delays a rollout only when it looks broken
	default:
		c.Verdict = Insufficient
		c.Message = fmt.Sprintf("%.0f requests with the change and %.0f without; each side needs %d", c.Staged.Requests, c.Baseline.Requests, e.MinRequests)
	}

	if c.Gate == Success {
		c.Staged.Value = 1 - c.Staged.Value
		c.Baseline.Value = 1 - c.Baseline.Value
		c.Limit = 1 - c.Limit
		if c.Before != nil {
			c.Before.Value = 1 - c.Before.Value
		}
	}
	e.checks = append(e.checks, c.Check)
}

// attributeToChange decides whether the change is the reason that a check is worse than expected.
func (e *evaluation) attributeToChange(c *comparison) (verdict Verdict, why string) {
	cause := e.classifyCause(c)
	reach := e.classifyReach(c.Route, c.metric, c.excessFailures())
	switch {
	case c.Gate == TLSHandshake && cause != causeMoved:
		return Failed, ""
	case cause == causeMoved, cause == causeAdded && reach != reachDirect:
		return Passed, ""
	case c.Gate == ServerErrors, c.Gate == P99 && cause == causeRegression: // a change can overload the whole node
		return Failed, ""
	case cause == causeAdded:
		return Insufficient, "a client may be the cause"
	case reach == reachNone:
		return Passed, ""
	case reach == reachIndirect:
		return Insufficient, "the change does not apply to these requests"
	case e.Revoked && c.staged.rate() < nearlyAll && e.mostlyAuthFailures(c):
		return Insufficient, "a credential was revoked during the rollout"
	}

	return Failed, ""
}

// mostlyAuthFailures reports whether 401 and 403 responses make up nearly all of a check's excess
// failures.
func (e *evaluation) mostlyAuthFailures(c *comparison) bool {
	return (c.Gate == Auth || c.Gate == Success) && e.failureProportion(Auth, e.Staged.countsFor(c.measuredRoute())).bad >= c.excessFailures()*nearlyAll
}

func (c *comparison) describe() string {
	unit := "%"
	scale := 100.0
	what := " of requests"
	switch c.Gate {
	case P99:
		unit = " ms"
		scale = 1
		what = ""
	case Success:
		what = " of requests failed"
	}

	text := fmt.Sprintf("%.1f%s%s with the change", scale*c.Staged.Value, unit, what)
	if c.Baseline.Requests > 0 {
		text += fmt.Sprintf(", %.1f%s without", scale*c.Baseline.Value, unit)
	}
	if c.Before != nil {
		text += fmt.Sprintf(", %.1f%s on the same nodes before", scale*c.Before.Value, unit)
	}
	return text
}
