package gate

import "slices"

// Scope is the traffic that a change can affect.
type Scope struct {
	// Routes and Services are the IDs of the routes and services that change, or whose plugins change.
	Routes   []string `json:"routes,omitempty"`
	Services []string `json:"services,omitempty"`
	// All means that any other request can be affected too.
	All bool `json:"all,omitempty"`
	// TLS means that the certificates served to clients can change.
	TLS bool `json:"tls,omitempty"`
}

// targetsRoute reports whether the change modifies a route or its service directly.
func (t *Trial) targetsRoute(route *Route) bool {
	s := t.Scope
	if s == nil || route == nil {
		return false
	}
	return slices.Contains(s.Routes, route.ID) ||
		slices.Contains(s.Services, t.Staged.countsFor(route).service) ||
		slices.Contains(s.Services, t.Baseline.countsFor(route).service)
}

// changeReach says whether a change applies to the requests that failed in a check.
type changeReach int

const (
	// reachDirect means that the change applies to the failed requests.
	reachDirect changeReach = iota
	// reachIndirect means that the change applies only to other requests. It may still be the cause,
	// for example if a changed login route issues tokens that fail later.
	reachIndirect
	// reachNone means that the change applies to no observed request.
	reachNone
)

// classifyReach determines whether the change applies to the failures on a route, or in all traffic if
// route is nil. excess is the number of unexpected failures.
func (t *Trial) classifyReach(route *Route, metric metricFunc, excess float64) changeReach {
	s := t.Scope
	if s == nil || s.All || t.targetsRoute(route) {
		return reachDirect
	}
	// A targeted route may be among those that were not counted separately.
	if route == nil && t.Staged.pooled && len(s.Routes)+len(s.Services) > 0 {
		return reachDirect
	}
	out := reachNone
	failures := 0.0
	for r, c := range t.Staged.routes {
		if t.targetsRoute(&r) {
			out = reachIndirect
			failures += metric(c).bad
		}
	}
	if route == nil && out == reachIndirect && failures >= excess/2 {
		return reachDirect
	}
	return out
}
