// Package gate compares the traffic of a rollout's nodes with a baseline, per route and in total.
// A gate fails when the difference is both above its threshold and statistically significant. The
// package has no state, and knows neither the identity of nodes nor time.
package gate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Verdict is the result of a check.
type Verdict string

// Verdicts.
const (
	Passed       Verdict = "passed"
	Insufficient Verdict = "insufficient"
	Failed       Verdict = "failed"
)

const (
	// falseAlarm is the significance level of a gate over all routes. It is small because gates
	// are evaluated every second.
	falseAlarm = 1e-4
	// latencyDispersion discounts slow requests: one stall delays all that are in flight.
	latencyDispersion = 3
	// newRouteTolerance is the 5xx increase allowed to a route that only the total can be compared with.
	newRouteTolerance = 0.25
	// lostTolerance is the increase in the share of lost nodes that fails even when there are too
	// few nodes for it to be significant.
	lostTolerance = 0.1
	// minMissing is the number of missing responses that chance does not explain, as e^-10 < falseAlarm.
	minMissing     = 10
	maxRouteChecks = 30
)

// Check is one gate on one route, or on all traffic.
type Check struct {
	Gate     string      `json:"gate"`
	Verdict  Verdict     `json:"verdict"`
	Route    *Route      `json:"route,omitempty"`
	Staged   Measurement `json:"staged"`
	Baseline Measurement `json:"baseline"`
	// Limit is the highest staged value that always passes.
	Limit   float64 `json:"limit"`
	Message string  `json:"message,omitempty"`
}

// Route identifies a route. Name is left to the caller.
type Route struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Workspace string `json:"ws_id,omitempty"`
}

// Measurement is a share of requests, milliseconds for P99, or a number of nodes for Rejected and LostNodes.
type Measurement struct {
	Requests float64 `json:"requests"`
	Value    float64 `json:"value"`
}

// Evaluate returns the checks of the total and of the most telling routes, the worst first. alone
// says that no node is left to compare with; errors below the thresholds then need no baseline.
func Evaluate(s *Settings, staged, baseline *Sample, alone bool) []Check {
	e := &evaluation{Settings: s, alone: alone, significant: math.Log(float64(1+len(baseline.routes)) / falseAlarm)}
	a, b := &staged.total, &baseline.total
	unmatched, usually := share{a.noRoute, a.requests}, share{b.noRoute, b.requests}
	for route, mine := range staged.routes {
		if theirs := baseline.routes[route]; theirs != nil {
			e.compare(&route, mine, theirs)
		} else {
			e.rate(ServerErrors, &route, share{mine.serverErrors, mine.requests}, share{b.serverErrors, b.requests}, max(s.Max5xxIncrease, newRouteTolerance))
		}
	}
	// An unmatched request has no route. It is attributed to one whose traffic has vanished.
	for route, theirs := range baseline.routes {
		if lost := (share{theirs.requests, b.requests}); staged.routes[route] == nil && e.enough(lost.bad) && lost.evidenceAbove(share{0, a.requests}) >= e.significant {
			e.rate(NoRoute, &route, unmatched, usually, lost.rate()*max(0.5, 2*s.MaxNoRouteIncrease))
		}
	}
	slices.SortFunc(e.checks, func(x, y Check) int {
		return cmp.Or(worstFirst(x, y), cmp.Compare(y.Staged.Requests, x.Staged.Requests), cmp.Compare(x.Route.ID, y.Route.ID), cmp.Compare(x.Gate, y.Gate))
	})
	e.checks = e.checks[:min(len(e.checks), maxRouteChecks)]
	e.compare(nil, a, b)
	e.rate(NoRoute, nil, unmatched, usually, s.MaxNoRouteIncrease)
	Sort(e.checks)
	return e.checks
}

// Hanging returns a failed check for each busy route on which the staged nodes have only waiting
// requests, and the other nodes none. Clients that block on a request never make a full sample, so
// it is the responses that are missing which must reach the minimum. ratio is the number of staged
// nodes per other node.
func Hanging(s *Settings, staged, baseline *Sample, ratio float64) (checks []Check) {
	for route, mine := range staged.routes {
		theirs := baseline.routes[route]
		if mine.requests > 0 || theirs == nil || theirs.waiting > 0 || slices.Contains(s.Disabled, P99) {
			continue
		}
		if c := s.latency(&route, mine, theirs); c.Staged.Value > c.Limit && theirs.requests*min(1, ratio) >= float64(max(s.MinRequests, minMissing)) {
			c.Verdict, c.Message = Failed, fmt.Sprintf("no response after %.0f s with the change, %.1f ms without", c.Staged.Value/1000, c.Baseline.Value)
			checks = append(checks, c)
		}
	}
	slices.SortFunc(checks, func(x, y Check) int { return cmp.Compare(x.Route.ID, y.Route.ID) })
	return checks[:min(len(checks), maxRouteChecks)]
}

// Silent returns an Insufficient check for each of the given routes that is busy in the baseline but
// has no staged responses. The cause may be a hang that has not been reported, or the load balancer.
func Silent(s *Settings, staged, baseline *Sample, routes []string) (checks []Check) {
	for route, theirs := range baseline.routes {
		if mine := staged.routes[route]; mine != nil && mine.requests > 0 || s.MinRequests == 0 || slices.Contains(s.Disabled, ServerErrors) || !slices.Contains(routes, route.ID) {
			continue
		}
		if expected := theirs.requests * staged.total.requests / max(1, baseline.total.requests); expected >= float64(s.MinRequests) {
			checks = append(checks, Check{
				Gate: ServerErrors, Verdict: Insufficient, Route: &route, Baseline: Measurement{theirs.requests, theirs.serverErrors / theirs.requests},
				Message: fmt.Sprintf("no responses with the change, %.0f without", theirs.requests),
			})
		}
	}
	slices.SortFunc(checks, func(x, y Check) int { return cmp.Compare(x.Route.ID, y.Route.ID) })
	return checks
}

// Nodes is the size of a group of nodes, and how many of them have crashed or disappeared.
type Nodes struct{ Lost, Total int }

// Lost returns a failed check if more of the staged nodes are lost than of the others, or else none.
func Lost(s *Settings, staged, others Nodes) []Check {
	a, b := share{float64(staged.Lost), float64(staged.Total)}, share{float64(others.Lost), float64(others.Total)}
	if slices.Contains(s.Disabled, LostNodes) || a.rate() <= b.rate()+lostTolerance && a.evidenceAbove(b) < -math.Log(falseAlarm) {
		return nil
	}
	return []Check{{
		Gate: LostNodes, Verdict: Failed, Staged: Measurement{Value: a.bad}, Baseline: Measurement{Value: b.bad}, Limit: math.Floor(b.rate() * a.of),
		Message: fmt.Sprintf("%d of %d nodes with the change crashed or disappeared, %d of %d without", staged.Lost, staged.Total, others.Lost, others.Total),
	}}
}

// Sort puts failed checks first and passed ones last.
func Sort(checks []Check) { slices.SortStableFunc(checks, worstFirst) }

func worstFirst(x, y Check) int {
	order := []Verdict{Failed, Insufficient, Passed}
	return slices.Index(order, x.Verdict) - slices.Index(order, y.Verdict)
}

type evaluation struct {
	*Settings
	alone bool
	// significant is the evidence that fails a check, with a Bonferroni correction for the routes.
	significant float64
	checks      []Check
}

func (e *evaluation) enough(requests float64) bool { return requests >= float64(e.MinRequests) }

func (e *evaluation) compare(route *Route, a, b *counts) {
	e.rate(ServerErrors, route, share{a.serverErrors, a.requests}, share{b.serverErrors, b.requests}, e.Max5xxIncrease)
	e.rate(Auth, route, share{a.denied, a.requests}, share{b.denied, b.requests}, e.MaxAuthIncrease)
	c := e.latency(route, a, b)
	e.decide(c, a.slowerThan(c.Limit).evidenceAbove(b.slowerThan(c.Limit))/latencyDispersion)
}

// latency returns a P99 check without a verdict.
func (s *Settings) latency(route *Route, a, b *counts) Check {
	c := Check{Gate: P99, Route: route, Staged: Measurement{a.requests + a.waiting, a.p99()}, Baseline: Measurement{b.requests + b.waiting, b.p99()}}
	c.Limit = max(c.Baseline.Value*s.MaxP99Ratio, c.Baseline.Value+s.MinP99IncreaseMs)
	return c
}

func (e *evaluation) rate(gate string, route *Route, a, b share, tolerance float64) {
	e.decide(Check{
		Gate: gate, Route: route, Staged: Measurement{a.of, a.rate()}, Baseline: Measurement{b.of, b.rate()}, Limit: min(1, b.rate()+tolerance),
	}, a.evidenceAbove(b))
}

func (e *evaluation) decide(c Check, evidence float64) {
	if slices.Contains(e.Disabled, c.Gate) {
		return
	}
	above := c.Staged.Value > c.Limit
	worse := above && evidence >= e.significant
	sampled := e.enough(c.Staged.Requests) && e.enough(c.Baseline.Requests)
	switch {
	case sampled && worse && c.Gate == P99:
		c.Verdict, c.Message = Failed, fmt.Sprintf("%.1f ms with the change, %.1f ms without", c.Staged.Value, c.Baseline.Value)
	case sampled && worse:
		c.Verdict, c.Message = Failed, fmt.Sprintf("%.1f%% of requests with the change, %.1f%% without", 100*c.Staged.Value, 100*c.Baseline.Value)
	case sampled, e.alone && e.enough(c.Staged.Requests) && !worse && (!above || c.Gate == P99):
		c.Verdict = Passed
	case c.Route != nil && !worse:
		return // a quiet route holds up a rollout only when it looks broken
	default:
		c.Verdict = Insufficient
		c.Message = fmt.Sprintf("%.0f requests with the change and %.0f without; each side needs %d", c.Staged.Requests, c.Baseline.Requests, e.MinRequests)
	}
	e.checks = append(e.checks, c)
}
