package routing

import (
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// isUnclaimed reports whether a request has one spelling, and the plan rules out that another route's guards concern it.
// That is so for most requests.
//
//go:noinline
func (s *Search) isUnclaimed(x *pdk.Exchange, route *plan.Route) bool {
	path := x.Request.Path
	if !isPlain(path) {
		return false
	}
	if s.others.MayTake(plan.AnyReading, path) && (s.others.MayTake(plan.AsSent, path) || hasOtherMethods(x)) {
		return false
	}
	if s.forwarded == path {
		return true
	}

	rest, isBelow := strings.CutPrefix(path, strings.TrimSuffix(x.MatchedPrefix, "/"))
	isSimplyMoved := isBelow && (rest == "" || rest[0] == '/') && route.Chain.Rules == nil && !route.PathV1
	if !isSimplyMoved {
		return false
	}
	if !s.others.Have(plan.AsForwarded) {
		return true
	}
	if s.others.MayTake(plan.AsForwarded, rest) {
		return false
	}
	return s.forwarded == rest || (isPlain(s.forwarded) && !s.others.MayTake(plan.AsForwarded, s.forwarded))
}

// hasOtherSpelling marks the bytes that a backend may read in another way.
var hasOtherSpelling = func() (marks [256]bool) {
	for _, c := range []byte(`;%\ABCDEFGHIJKLMNOPQRSTUVWXYZ`) {
		marks[c] = true
	}
	return marks
}()

// isPlain reports whether a normalized path has no other reading, no capital and no final slash.
func isPlain(path string) bool {
	for _, c := range []byte(path) {
		if hasOtherSpelling[c] {
			return false
		}
	}
	return path == "/" || !strings.HasSuffix(path, "/")
}

// MayHaveReadings reports whether a request for a route has readings, or could get some if a plugin changes its path.
func (s *Search) MayHaveReadings(route *plan.Route) bool {
	return len(s.Readings) > 0 || (route.Chain.MayChangePath() && s.others.Have(plan.AnyReading))
}
