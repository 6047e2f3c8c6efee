package effect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// trial is a sample with its explanations.
type trial struct {
	request       *explain.Request
	before, after *explain.Explanation
}

// lineOf returns the line of a route, or nil if the change makes no difference to it and there is nothing to warn of.
// The line shows the route's first sample, or else the first that changes. If that gives no warning, the warning is
// about the first sample that the change takes from the route.
func (c *comparison) lineOf(id string, otherHosts []string) *Line {
	route := cmp.Or(c.after.Route(id), c.before.Route(id))
	if route == nil || !c.visible[route.WorkspaceID] {
		return nil
	}

	samples := samplesOf(c.after, route, otherHosts)
	lost := c.firstLost(route, samples)
	if old := c.before.Route(id); lost == nil && old != nil && old != route {
		lost = c.firstLost(route, samplesOf(c.before, old, otherHosts))
	}
	if lost == nil && !c.after.Affected[id] {
		return nil
	}

	shown := c.firstTrial(route, samples)
	isQuiet := false
	before := c.before.Route(id)
	after := c.after.Route(id)
	if before != nil && after != nil && lost == nil && shown != nil && c.isUnchanged(route, shown) {
		different := c.firstDifferent(route, samples)
		shown = cmp.Or(different, shown)
		isQuiet = different == nil && plan.SameTraffic(before, after) // no sample shows a protocol or a path that is gone
	}

	line := c.describe(route, shown)
	isServed := shown != nil && winnerOf(shown.after) == id
	if isQuiet && (line.Warning == "" || !isServed) {
		return nil
	}
	if lost != nil && line.Warning == "" {
		if other := c.describe(route, lost); other.Warning != "" {
			line.Warning = other.Request + ": " + other.Warning
		}
	}
	return line
}

// firstTrial returns the first sample that stands for a route, or nil. If another route takes only that exact
// path, it returns a sample below the path.
func (c *comparison) firstTrial(route *entity.Route, samples []explain.Request) *trial {
	for _, q := range samples {
		t := c.try(q)
		if t.after == nil || !c.isSampleOf(route, t) {
			continue
		}
		if winnerOf(t.after) == route.ID || q.IsStream() {
			return t
		}
		q.Path = strings.TrimSuffix(q.Path, "/") + "/x"
		if below := c.try(q); below.after != nil && winnerOf(below.after) == route.ID {
			return below
		}
		return t
	}
	return nil
}

// firstDifferent returns the first sample that a route wins and that the change makes a difference to, or nil.
func (c *comparison) firstDifferent(route *entity.Route, samples []explain.Request) *trial {
	for _, q := range samples {
		t := c.try(q)
		if t.after != nil && winnerOf(t.after) == route.ID && !c.isUnchanged(route, t) {
			return t
		}
	}
	return nil
}

// isUnchanged reports whether a route's line would say the same about a sample as before the change. It is false
// if another route takes the sample: such a sample proves nothing, and its warning says why the change has no effect.
func (c *comparison) isUnchanged(route *entity.Route, t *trial) bool {
	switch winner := winnerOf(t.after); {
	case winner != winnerOf(t.before):
		return false
	case winner != route.ID:
		return winner == ""
	}
	before := new(Line).setOutcome(c.before.Route(route.ID), t.before, c.idleBefore)
	return before == new(Line).setOutcome(route, t.after, c.idleAfter)
}

func (c *comparison) try(q explain.Request) *trial {
	return &trial{request: &q, before: c.explain(c.before, q), after: c.explain(c.after, q)}
}

// firstLost returns the first sample that a route does not win after the change, although the route won it before or
// newly matches it. It returns nil if there is none.
func (c *comparison) firstLost(route *entity.Route, samples []explain.Request) *trial {
	for _, q := range samples {
		after := c.explain(c.after, q)
		if after == nil || winnerOf(after) == route.ID {
			continue
		}
		t := &trial{request: &q, before: c.explain(c.before, q), after: after}
		if winnerOf(t.before) == route.ID && !t.endsAlike() {
			return t
		}
		newlyMatches := matches(after, route.ID) && !matches(t.before, route.ID)
		// The winner has the same path, for only some methods or hosts. If it takes them all, the line says so.
		isSpecialCase := q.Path == samples[0].Path && rooted(after.Prefix) == q.Path
		if newlyMatches && !isSpecialCase {
			return t
		}
	}
	return nil
}

// endsAlike reports whether the sample reaches the same URL through the same plugins as before.
func (t *trial) endsAlike() bool {
	if t.before.Upstream == nil || t.after.Upstream == nil {
		return false
	}
	samePlugins := slices.EqualFunc(t.before.Plugins, t.after.Plugins, func(a, b explain.PluginStep) bool { return a.ID == b.ID })
	return samePlugins && new(Line).setDestination(t.before) == new(Line).setDestination(t.after)
}

// explain returns nil if the sample is not a valid request, which does not depend on the draft.
func (c *comparison) explain(d *plan.Draft, q explain.Request) *explain.Explanation {
	q.Port = cmp.Or(q.Port, c.o.DefaultPort(&q))
	e, _ := c.o.Proxy.ExplainDraft(d, &q)
	return e
}

// isSampleOf reports whether a request stands for a route. A route that no router has cannot be checked.
func (c *comparison) isSampleOf(route *entity.Route, t *trial) bool {
	return matches(t.after, route.ID) || matches(t.before, route.ID) || c.after.WhyUnserved(route) != ""
}

func matches(e *explain.Explanation, id string) bool {
	return slices.ContainsFunc(e.Candidates, func(c explain.Candidate) bool { return c.Route.ID == id })
}

func winnerOf(e *explain.Explanation) string { return idOf(e.Route) }

func idOf(ref *explain.EntityRef) string {
	if ref == nil {
		return ""
	}
	return ref.ID
}
