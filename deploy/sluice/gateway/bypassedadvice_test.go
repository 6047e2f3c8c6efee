package gateway

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// adviceText captures the guarded route, the path, the cause, the broader route and the advice.
var adviceText = regexp.MustCompile(`route (r\d): (?:[A-Z]+ )?requests for (\S+) [^"]*?because ([^"]*?) \(route (r\d)\)\. ([^"]*?) Or add`)

// followAdvice returns the routes after a repair of the one at index i.
func followAdvice(routes []generatedRoute, i int, broader generatedRoute, advice string) []generatedRoute {
	says := func(text string) bool { return strings.Contains(advice, text) }
	routes = slices.Clone(routes)
	twin := routes[i]
	twin.name = "copy"
	if says("without hosts") {
		twin.host = ""
	}

	switch {
	case says("other writing methods"):
		routes[i].addedMethods = []string{"POST", "PUT", "PATCH", "DELETE"}
		return routes
	case says("as an expression"):
		twin.isExpression = true
		twin.path.text = twin.path.sample
		twin.regexPriority = broader.regexPriority + 1
		if strings.Contains(twin.host, "*") { // entity cannot write it
			twin.host = ""
		}
		return append(routes, twin)
	}

	if says("route's hosts") {
		twin.host = broader.host
	}
	if says("methods") {
		twin.method = broader.method
	}
	if says("headers") {
		twin.header = broader.header
	}
	if says("a regex path") {
		twin.path.text = "~" + twin.path.sample
		twin.regexPriority = broader.regexPriority + 1
	}
	return append(routes, twin)
}

// outcomesAt returns what happens to every kind of request for a path.
func (g routingTrial) outcomesAt(path string) map[probe]routingOutcome {
	outcomes := map[probe]routingOutcome{}
	for _, p := range (generatedRoute{path: routePath{sample: path}}).probes() {
		outcomes[p] = g.outcomeOf(p)
	}
	return outcomes
}

func TestLawTheAdviceForABypassClosesItAndOpensNothing(t *testing.T) {
	testkit.Integration(t)
	inEachFlavor(t, func(g routingTrial, routes []generatedRoute) bool {
		warnings := func() [][]string {
			return adviceText.FindAllStringSubmatch(g.read(rootToken, "/clustering/problems"), -1)
		}
		indexOf := func(name string) int {
			return slices.IndexFunc(routes, func(r generatedRoute) bool { return r.name == name })
		}
		g.load(routes, "")
		found := warnings()

		for _, w := range found {
			guarded, path, cause, broader, advice := w[1], w[2], w[3], w[4], w[5]
			g.load(routes, broader)
			before := g.outcomesAt(path)
			g.load(followAdvice(routes, indexOf(guarded), routes[indexOf(broader)], advice), broader)

			closed := 0
			for p, after := range g.outcomesAt(path) {
				if before[p].isRefused() && !after.isRefused() {
					g.t.Fatalf("%q opens %+v: %+v", w[0], p, routes)
				}
				if before[p] == (routingOutcome{http.StatusOK, broader}) && after.isRefused() {
					closed++
				}
			}
			remains := slices.ContainsFunc(warnings(), func(now []string) bool { return now[1] == guarded && now[3] == cause && now[4] == broader })
			if closed == 0 || remains {
				g.t.Fatalf("%q closes %d requests, and the warning remains: %t: %+v", w[0], closed, remains, routes)
			}
		}
		return len(found) > 0
	})
}
