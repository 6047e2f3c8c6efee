package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func (s *summary) inspectRoute(o schema.Object) {
	s.route = s.id
	s.traffic = chain.TrafficOfStoredRoute(o)
	s.public = allows(o, openAuthentication)
	s.mayBypass = allows(o, bypassedGuard)
	s.groups = append(s.groups, groupOf(routesIn, s.workspace))
	s.inspectMethods(o)
	if s.service != "" {
		s.groups = append(s.groups, groupOf(routesOf, s.service))
	}

	if o["tie_break"] != nil { // the route expects to have equals, as in Kubernetes
		return
	}

	conditions := s.workspace + "\n" + conditionsBesidePaths(o)
	paths := texts(o["paths"])
	if len(paths) == 0 {
		paths = []string{""}
	}

	for _, path := range sortedSet(paths) {
		s.groups = append(s.groups, groupOf(matching, conditions+path))
	}
}

// routeConditions are the fields of a route that a request must satisfy.
var routeConditions = entity.Routes(entity.Expressions, nil).Traits.Match.Conditions

// conditionsBesidePaths returns a text that is equal for routes whose conditions differ only in their paths.
// Priorities are left out, because they only choose which duplicate wins. A fallback route is no duplicate of
// an ordinary one.
func conditionsBesidePaths(route schema.Object) string {
	key := fmt.Appendln(nil, route["fallback"])
	for _, field := range routeConditions {
		if field == "paths" {
			continue
		}
		switch value := route[field].(type) {
		case nil, []any:
			key = fmt.Appendln(key, strings.Join(sortedSet(texts(value)), ","))
		default:
			key = fmt.Appendln(key, value)
		}
	}
	return string(key)
}

func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

func (s *summary) inspectService(o schema.Object) {
	s.upstream = upstreamOf(o)
	s.backend = backendOf(s.id, o)
	switch fmt.Sprintf("%v:%v", o["protocol"], o["port"]) {
	case "http:443", "grpc:443":
		s.report(wrongPort, "it sends plain text to port 443, which usually expects TLS")
	case "https:80", "grpcs:80":
		s.report(wrongPort, "it uses TLS on port 80, which usually expects plain text")
	}
}

var duplicateFinding = finding{duplicateRoute, "another route matches the same requests, so one of the two never gets them"}

// duplicateOf returns another route that shares a path and all other conditions with s, or nil.
func (x *index) duplicateOf(s *summary) *summary {
	if x.duplicates == 0 {
		return nil
	}

	for _, g := range s.groups {
		if g.relation != matching {
			continue
		}
		for _, other := range x.groups[g] {
			if other == s || !x.isServed(other) {
				continue
			}
			if !x.isServed(s) {
				return nil
			}
			return other
		}
	}
	return nil
}

func (x *index) isServed(route *summary) bool {
	service := x.entities[ref{kindServices, route.service}]
	return service == nil || !service.disabled
}

// checkCollisions reports each route once per side, so that a tenant cannot count the routes of others.
func (q *search) checkCollisions(report isolation.Report) {
	seen := map[[2]string]bool{}
	add := func(route, other isolation.RouteRef, message string) {
		key := [2]string{route.ID, message}
		if !seen[key] {
			seen[key] = true
			p := q.add(routeCollision, ref{kindRoutes, route.ID}, "%s", message)
			p.Related = q.describe(ref{kindRoutes, other.ID}).Entity
		}
	}
	for i, c := range report.Collisions {
		if i == maxPerCheck {
			q.incomplete = true
			return
		}
		add(c.Route, c.TakesFrom, "it could take requests from another workspace")
		add(c.TakesFrom, c.Route, "another workspace could take its requests")
	}
}

// upstreamOf returns the group of the upstream that a service's host would name.
func upstreamOf(service schema.Object) group {
	return groupOf(named, text(service, schema.WorkspaceID)+text(service, "host"))
}
