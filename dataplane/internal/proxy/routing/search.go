// Package routing finds the listener, route and backend of a request, and applies what the route says: its
// protocols, the upstream host and path, and redirects. Package router does the matching. It runs no plugins.
package routing

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routefilter"
	"github.com/sluice-gateway/sluice/shared/base/backtrack"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Search is one request's search for its route. It keeps its memory across Reset.
type Search struct {
	// Conn is the connection to the port of a listeners entity, and Listener has the routes that can
	// match. Both are nil on proxy_listen and stream_listen.
	Conn     *Conn
	Listener *plan.Listener
	// Query is the request as routes and the conditions of plugins see it.
	Query router.Request
	Match router.Match
	// IsOnlyPreflight is set if the route does not take the request's method, but may respond to it as a CORS preflight.
	IsOnlyPreflight bool
	// Readings are the other readings of the request whose routes' guards must decide too.
	Readings []Reading
	// Decided counts those whose guards have run.
	Decided int
	// Refused is the reading whose guards have ended the request, or nil.
	Refused *Reading

	// misdirected is set if the request came on a connection that is not valid for its listener.
	misdirected bool
	// forwarded is the upstream path whose readings were found, or "".
	forwarded string
	// others describes the guarded routes that may keep the request from its backend.
	others plan.OtherGuards
	budget budget
	// hasRoutedWhole is set once the readings of all of the client's path have been routed.
	hasRoutedWhole bool
	// lastReadings and lastClimbs are the last results of urlpath.Readings.
	lastReadings []string
	lastClimbs   bool
	// scratch is nil until a request has needed it.
	scratch *readerMatches
}

// Reset prepares s for the next request.
func (s *Search) Reset() {
	s.Conn = nil
	s.Listener = nil
	s.Query.Reset()
	s.Query.OwnRuns = 0
	s.Match.Reset()
	s.IsOnlyPreflight = false
	s.Readings = nil
	s.Decided = 0
	s.Refused = nil
	s.forwarded = ""
	s.others.Reset()
	s.hasRoutedWhole = false
	s.budget = budget{}
	s.lastReadings = nil
	s.misdirected = false
}

// Find returns the route of a request, and whether there is one.
func (s *Search) Find(current *plan.Plan, x *pdk.Exchange) (*plan.Route, bool) {
	s.Query.Load(x)
	_, s.Query.HostPort = expression.SplitHost(x.Request.Host)
	route, ok := current.Match(s.Listener, &s.Query, &s.Match)
	if !ok || filtersOf(route).DecodesRequest() {
		route, ok = s.rematchDecoded(current, &x.Request, route, ok)
	}
	if !ok {
		return s.findForPreflight(current, &x.Request)
	}
	return route, ok
}

// rematchDecoded routes a request again if decoding changes its path. It is for requests that matched
// a route whose filters decode them, or matched no route. In the second case, only a decoding route is accepted.
//
//go:noinline
func (s *Search) rematchDecoded(current *plan.Plan, q *pdk.Request, first *plan.Route, matched bool) (*plan.Route, bool) {
	path, ambiguous := routefilter.DecodePath(q.RawPath)
	if !ambiguous || s.Match.Undecided != nil {
		return first, matched
	}
	s.Query.Path = path
	route, found := current.Match(s.Listener, &s.Query, &s.Match)
	if matched || (found && filtersOf(route).DecodesRequest()) {
		q.Path = s.Query.Path
		return route, found
	}
	s.Query.Path = q.Path
	s.Match.Reset()
	return nil, false
}

// filtersOf returns the filters of a route, which may have none.
func filtersOf(route *plan.Route) routefilter.List {
	if route.Chain.Rules == nil {
		return nil
	}
	return route.Chain.Rules.Filters
}

// Reasons for refusing a request or a stream.
var (
	ErrNoRoute   = errors.New("no Route found with those values")
	ErrNoService = errors.New("no Service found with those values")
)

// Err returns the reason why no route was selected.
func (s *Search) Err() error {
	if r := s.Match.Undecided; r != nil {
		return fmt.Errorf("route %s: regular expression: %w", r.ID, backtrack.ErrSteps)
	}
	return ErrNoRoute
}

// noRouteReason starts the reason for a request or stream without a route. "sluice requests" then searches for the
// nearest routes.
const noRouteReason = "no route matched"

// countAsLost is plan.Former.CountUnmatched for the request or stream.
func (s *Search) countAsLost(current *plan.Plan, x *pdk.Exchange) string {
	if x.ID == "" { // in Explain
		return ""
	}

	var port uint16
	if s.Conn != nil {
		port = x.Request.Local.Port()
	}
	return current.Former().CountUnmatched(x.Request.IsStream(), port, &s.Query, &s.Match)
}

// Fail ends a request for which no route was found.
func (s *Search) Fail(current *plan.Plan, x *pdk.Exchange, log hclog.Logger) {
	if current.Position.IsZero() { // clients and caches would believe a 404
		_ = x.WithReason("the node has no configuration yet").Fail(503, "no configuration available")
		return
	}
	if s.misdirected {
		status := 421
		if x.IsGRPC() {
			status = 503 // UNAVAILABLE, which clients can retry; gRPC has no equivalent of 421
		}
		_ = x.WithReason("the host does not belong to the listener of this connection").Fail(status, "Misdirected request")
		return
	}

	if s.Match.Undecided == nil {
		status := 404
		if s.Conn != nil && x.IsGRPC() {
			status = 501 // UNIMPLEMENTED, as the Gateway API requires. Kong's ports respond with NOT_FOUND.
		}
		reason := noRouteReason
		if former := s.countAsLost(current, x); former != "" {
			reason = x.Text.Concat(reason, former)
		}
		_ = x.WithReason(reason).Fail(status, plan.NoRouteMessage)
		return
	}

	if x.ID != "" { // the ID is empty in Explain, which must not log
		log.Error("routing failed", "request_id", strings.Clone(x.ID), "error", s.Err())
	}
	_ = x.WithReason(s.Err().Error()).Fail(500, "")
	x.Source = pdk.SourceError
}
