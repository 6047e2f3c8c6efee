// Package gate decides whether a rollout is healthy. It compares the traffic of the nodes that have the
// change (the staged nodes) with a baseline, per route and in total. A gate is one criterion, such as
// the 5xx rate. It fails when the difference is above its threshold and statistically significant,
// unless the nodes' earlier traffic or a change in their clients explains it. The package is stateless
// and does not deal with node IDs or clock times.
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
	// falseAlarmRate is the significance level of a gate over all routes. It is small because gates are
	// evaluated every second.
	falseAlarmRate = 1e-4
	// notableEvidence is a log-likelihood ratio that occurs by chance about once in 200 evaluations. It
	// is too weak to fail a gate on its own.
	notableEvidence = 4
	// latencyDispersion divides the evidence from slow requests. They are not independent samples,
	// because one stall delays all requests in flight.
	latencyDispersion = 3
	// newRouteTolerance is the allowed increase in the 5xx rate for a new route, which can only be
	// compared with total traffic.
	newRouteTolerance = 0.25
	// newRouteFailures is the allowed increase in the overall failure rate for a new route.
	newRouteFailures = 0.5
	// lostTolerance is the increase in the fraction of lost nodes that fails the gate even when there
	// are too few nodes for statistical significance.
	lostTolerance = 0.1
	// minMissing is the smallest number of missing responses that is unlikely to be due to chance,
	// since e^-10 < falseAlarmRate.
	minMissing     = 10
	maxRouteChecks = 30
)

// Check is the result of one gate on one route, or on all traffic.
type Check struct {
	Gate     string      `json:"gate"`
	Verdict  Verdict     `json:"verdict"`
	Route    *Route      `json:"route,omitempty"`
	Staged   Measurement `json:"staged"`
	Baseline Measurement `json:"baseline"`
	// Before is the staged nodes' value before the change. It is set when the limit is derived from it.
	Before *Measurement `json:"before,omitempty"`
	// Limit is the highest value on the staged nodes that always passes. For the Success gate, it is
	// the lowest.
	Limit   float64 `json:"limit"`
	Message string  `json:"message,omitempty"`
	// Inconclusive is set on an Insufficient check whose value looks worse, but perhaps not because of
	// the change.
	Inconclusive bool `json:"inconclusive,omitempty"`
	// AllTraffic is set if the check measures all traffic. Route then names a route that no longer gets
	// its requests.
	AllTraffic bool `json:"all_traffic,omitempty"`
}

// Route identifies a route. The caller fills in Name.
type Route struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Workspace string `json:"ws_id,omitempty"`
}

// Measurement is a gate's value and the number of requests behind it. Value is a fraction of requests
// for most gates, milliseconds for P99, and a number of nodes for Rejected and LostNodes.
type Measurement struct {
	Requests float64 `json:"requests"`
	Value    float64 `json:"value"`
}

// Trial is the traffic to evaluate.
type Trial struct {
	// Staged is the traffic of the nodes with the change, and Baseline that of nodes without it.
	Staged, Baseline *Sample
	// Opening is the traffic at the start of the stage. It may be nil.
	Opening *Period
	// Past holds the traffic of periods that end when the change began, longest first. It may be empty.
	Past []Period
	// Scope is what the change can affect; nil means all requests.
	Scope *Scope
	// Alone is set if all nodes have the change, so that none is left to compare with. Error rates
	// below the thresholds then pass without a baseline.
	Alone bool
	// Revoked means that another write revoked a client's access during the rollout.
	Revoked bool
}

// CheckHangingRequests returns a failed check for each busy route whose requests all hang on the staged nodes, while
// none hang on the other nodes. Blocked clients send too few requests for a full sample, so MinRequests
// applies to the number of missing responses instead. ratio is the number of staged nodes divided by
// the number of other nodes.
func CheckHangingRequests(s *Settings, t *Trial, ratio float64) (checks []Check) {
	if s.isGateDisabled(P99) {
		return nil
	}

	for route, stagedCounts := range t.Staged.routes {
		baselineCounts := t.Baseline.routes[route]
		if stagedCounts.requests > 0 || baselineCounts == nil || baselineCounts.waiting > 0 {
			continue
		}

		c := s.latencyCheck(t, &route)
		tooSlow := c.Staged.Value > c.Limit
		enoughMissing := baselineCounts.requests*min(1, ratio) >= float64(max(s.MinRequests, minMissing))
		if tooSlow && enoughMissing {
			c.Verdict = Failed
			c.Message = fmt.Sprintf("no response after %.0f s with the change, %.1f ms without", c.Staged.Value/1000, c.Baseline.Value)
			checks = append(checks, c)
		}
	}

	slices.SortFunc(checks, func(x, y Check) int { return cmp.Compare(x.Route.ID, y.Route.ID) })
	return checks[:min(len(checks), maxRouteChecks)]
}

// CheckSilentRoutes returns an Insufficient check for each of the given routes that is busy in the baseline but
// has no responses on the staged nodes. The cause may be a hang that has not been reported yet, or a
// load balancer that sends the route's traffic elsewhere.
func CheckSilentRoutes(s *Settings, staged, baseline *Sample, routes []string) (checks []Check) {
	if s.MinRequests == 0 || s.isGateDisabled(ServerErrors) {
		return nil
	}

	for route, baselineCounts := range baseline.routes {
		stagedCounts := staged.routes[route]
		hasResponses := stagedCounts != nil && stagedCounts.requests > 0
		if hasResponses || !slices.Contains(routes, route.ID) {
			continue
		}

		expected := baselineCounts.requests * staged.total.requests / max(1, baseline.total.requests)
		if expected >= float64(s.MinRequests) {
			checks = append(checks, Check{
				Gate:     ServerErrors,
				Verdict:  Insufficient,
				Route:    &route,
				Baseline: s.failureProportion(ServerErrors, baselineCounts).measurement(),
				Message:  fmt.Sprintf("no responses with the change, %.0f without", baselineCounts.requests),
			})
		}
	}

	slices.SortFunc(checks, func(x, y Check) int { return cmp.Compare(x.Route.ID, y.Route.ID) })
	return checks
}

// Nodes is the size of a group of nodes, and how many of them have crashed or disappeared.
type Nodes struct{ Lost, Total int }

// CheckLostNodes returns a failed check if the fraction of lost nodes is clearly larger among the staged nodes
// than among the others. Otherwise it returns nil.
func CheckLostNodes(s *Settings, staged, others Nodes) []Check {
	stagedLoss := proportion{float64(staged.Lost), float64(staged.Total)}
	otherLoss := proportion{float64(others.Lost), float64(others.Total)}
	withinTolerance := stagedLoss.rate() <= otherLoss.rate()+lostTolerance
	mayBeChance := stagedLoss.evidenceAbove(otherLoss) < -math.Log(falseAlarmRate)
	if s.isGateDisabled(LostNodes) || (withinTolerance && mayBeChance) {
		return nil
	}

	return []Check{{
		Gate:     LostNodes,
		Verdict:  Failed,
		Staged:   Measurement{Value: stagedLoss.bad},
		Baseline: Measurement{Value: otherLoss.bad},
		Limit:    math.Floor(otherLoss.rate() * stagedLoss.total),
		Message:  fmt.Sprintf("%d of %d nodes with the change crashed or disappeared, %d of %d without", staged.Lost, staged.Total, others.Lost, others.Total),
	}}
}

// Sort puts failed checks first and passed ones last. Among failed checks, Success comes last, as it is
// the least specific.
func Sort(checks []Check) { slices.SortStableFunc(checks, worstFirst) }

func worstFirst(x, y Check) int {
	order := []Verdict{Failed, Insufficient, Passed}
	rank := func(c *Check) int {
		unspecificFailure := c.Verdict == Failed && c.Gate == Success
		onlyLacksTraffic := c.Verdict == Insufficient && !c.Inconclusive
		if unspecificFailure || onlyLacksTraffic { // last among the checks with its verdict
			return 2*slices.Index(order, c.Verdict) + 1
		}
		return 2 * slices.Index(order, c.Verdict)
	}
	return rank(&x) - rank(&y)
}
