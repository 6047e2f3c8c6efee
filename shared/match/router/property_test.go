package router_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"testing"
	"uuid"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// seed is the seed of all random test cases.
const seed = 20261124

// generator creates random routes and requests from a small vocabulary, so that many overlap.
type generator struct{ *rand.Rand }

func newGenerator(stream uint64) generator {
	return generator{rand.New(rand.NewPCG(seed, stream))}
}

func (d generator) pick(choices ...string) string { return choices[d.IntN(len(choices))] }

func (d generator) subset(chance float64, choices ...string) []string {
	var out []string
	for d.Float64() < chance && len(out) < len(choices) {
		if s := d.pick(choices...); !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

var (
	hosts = []string{
		"a.example", "b.example", "x.a.example", "a.com", "a.example:8000", "b.example:9000",
		"*.example", "*.a.example", "a.*", "x.a.*", "*.example:8000", "*.COM", "*.example:80", "a.*:443",
	}
	paths = []string{
		"=/a", "=/a/b", "=/", "=/a/",
		"/", "/a", "/ab", "/abc", "/a/", "/a/b", "/a/b/c", "/b",
		"~/a", "~/a/(?<id>[a-z]+)$", "~/[ab]/.*", "~/(a|b)", "~/a|/b", "~/a?/b", "~/A", "~(?i)/A", "~/a/b{1,2}/?",
	}
	headers = []string{"1", "2", "One", "~*^v[0-9]$", "~*x", "~*^V5$"}
	snis    = []string{"a.example", "*.example", "a.*", "b.example."}
)

func (d generator) id() string {
	var id [16]byte
	for i := range id {
		id[i] = byte(d.Uint32())
	}
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return uuid.UUID(id).String()
}

// route returns a random route without an expression.
func (d generator) route() *entity.Route {
	r := &entity.Route{
		ID: d.id(), Methods: d.subset(0.2, "GET", "POST", "PUT"), Hosts: d.subset(0.4, hosts...), CreatedAt: int64(d.IntN(5)),
		Paths: d.subset(0.7, paths...), SNIs: d.subset(0.1, snis...), RegexPriority: d.IntN(4) - 1,
		Protocols: [][]string{{"http", "https"}, {"http"}, {"https"}, {"grpc"}, {"grpcs", "grpc"}, {"grpcs"}}[d.IntN(6)],
	}
	for _, name := range d.subset(0.2, "X-V", "x-w", "X_V") {
		if r.Headers == nil {
			r.Headers = map[string][]string{}
		}
		r.Headers[name] = append(d.subset(0.4, "1", "2", "three", "~*5"), d.pick(headers...))
	}
	for range d.IntN(20) / 18 {
		r.Sources = append(r.Sources, entity.Endpoint{IP: d.pick("", "10.0.0.1", "10.0.0.0/8", "::1"), Port: 1000 * d.IntN(2)})
		r.Destinations = append(r.Destinations, entity.Endpoint{IP: d.pick("127.0.0.1", "0.0.0.0/0"), Port: 8000})
	}
	return r
}

// denseRoute returns a route without an expression that shares its tree node with many others.
func (d generator) denseRoute() *entity.Route {
	r := &entity.Route{ID: d.id(), Paths: []string{d.pick("/", "/a", "~/a", "~/[a-z]/(b|c)", "~/[a-z]+/bb/?", "~/.*/c/d", "~/[ab]/b(/c/d)?")}}
	switch d.IntN(4) {
	case 0:
		r.Methods = []string{d.pick("GET", "POST", "PUT"), "DELETE"}
	case 1:
		r.Headers = map[string][]string{d.pick("x-v", "x-w"): {d.pick("1", "2", "One", "Three", "v5")}}
	case 2:
		r.SNIs = []string{d.pick(snis...)}
	}
	return r
}

// routes returns a naive matcher with n random routes of a flavor.
func (d generator) routes(flavor entity.Flavor, n int) *naiveMatcher {
	out := &naiveMatcher{flavor: flavor, exprs: map[string]exprNode{}}
	dense := d.IntN(3) == 0
	for range n {
		r := d.route()
		if dense {
			r = d.denseRoute()
		}
		if flavor == entity.Expressions && d.IntN(2) == 0 {
			out.exprs[r.ID] = d.expr(3)
			r = &entity.Route{ID: r.ID, Protocols: r.Protocols, Expression: out.exprs[r.ID].String(), Priority: uint64(d.IntN(5))}
		}
		out.routes = append(out.routes, r)
	}
	return out
}

func (d generator) request() *router.Request {
	q := &router.Request{HostPort: d.IntN(2) * (8000 + 1000*d.IntN(2))}
	q.Request = expression.Request{
		Method:      d.pick("GET", "POST", "DELETE"),
		Host:        d.pick("", "a.example", "b.example", "x.a.example", "y.example", "a.com", "x.a.net", "other", "example", ".example", "a."),
		Port:        8000,
		Path:        d.pick("/", "/a", "/A", "/ab", "/abcd", "/a/", "/a/b", "/a/bb/", "/a/b/c/d", "/b", "/b/b", "/c", "/c/b", "*"),
		Protocol:    d.pick("http", "https"),
		Header:      &pdk.Header{},
		RawQuery:    d.pick("", "q=1", "q", "q=a+b&r=1", "r=&q=2&q=1"),
		Source:      netip.AddrPortFrom(netip.MustParseAddr(d.pick("10.0.0.1", "10.9.9.9", "::1")), uint16(1000*d.IntN(2))),
		Destination: netip.MustParseAddrPort(d.pick("127.0.0.1:8000", "127.0.0.2:8000")),
	}
	if q.HostPort != 0 {
		q.Port = q.HostPort
	}
	if q.Protocol == "https" {
		q.SNI = d.pick("", "a.example", "A.example.", "b.example", "a.com")
	}
	for _, name := range d.subset(0.6, "x-v", "X-W", "x_v", "other") {
		for range 1 + d.IntN(2) {
			q.Header.Add(name, d.pick("1", "2", "ONE", "three", "v5", "V5", "axe", ""))
		}
	}
	return q
}

func mustUpdate(t *testing.T, table *router.Table, put []*entity.Route, removed ...string) *router.Table {
	t.Helper()
	next, _, errs := table.Update(put, removed)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	return next
}

func match(table *router.Table, q *router.Request) (matchResult, bool) {
	var m router.Match
	if !table.Match(q, &m) {
		return matchResult{}, false
	}
	f := matchResult{route: m.Route().ID, prefix: m.Prefix}
	if m.Route().Expression == "" && len(m.Values) > 0 {
		f.values = m.Values
	}
	return f, true
}

var flavors = []entity.Flavor{entity.TraditionalCompatible, entity.Traditional, entity.Expressions}

// iterationCount returns the number of iterations of a property test: ROUTER_ROUNDS, or a small
// default.
func iterationCount(t *testing.T, fallback int) int {
	t.Helper()
	s := os.Getenv("ROUTER_ROUNDS")
	if s == "" {
		return fallback
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestRouterAgreesWithNaiveMatcher compares random tables with the naive matcher. ROUTER_ROUNDS=5600 checks a
// million requests.
func TestRouterAgreesWithNaiveMatcher(t *testing.T) {
	t.Run("small", func(t *testing.T) { checkRouterAgreesWithNaiveMatcher(t, 15) })
	t.Run("large", func(t *testing.T) {
		testkit.Integration(t)
		checkRouterAgreesWithNaiveMatcher(t, iterationCount(t, 60))
	})
}

func checkRouterAgreesWithNaiveMatcher(t *testing.T, rounds int) {
	for i, flavor := range flavors {
		t.Run(string(flavor), func(t *testing.T) {
			d := generator{rand.New(rand.NewPCG(seed, uint64(i)))}
			cases, matched := 0, 0
			for round := range rounds {
				n := d.routes(flavor, 1+d.IntN(80))
				table := mustUpdate(t, router.New(flavor), n.routes)
				if table.Len() != len(n.routes) {
					t.Fatalf("seed %d round %d: Len() = %d, want %d", seed, round, table.Len(), len(n.routes))
				}

				for range 60 {
					q := d.request()
					want, wantOK := n.match(q)
					got, ok := match(table, q)
					if ok != wantOK || !cmp.Equal(got, want, cmp.AllowUnexported(matchResult{})) {
						t.Fatalf("seed %d round %d: %s\nfound %v %+v, want %v %+v\n%s\n%s",
							seed, round, describeRequest(q), ok, got, wantOK, want, describeRoute(n.routes, got.route), describeRoute(n.routes, want.route))
					}

					cases++
					if ok {
						matched++
					}
					if cases%8 == 0 {
						checkExplain(t, n, table, q, got)
					}
				}
			}

			t.Logf("%d cases, %d of them with a route", cases, matched)
			if matched < cases/3 || matched > cases*199/200 {
				t.Errorf("%d of %d cases have a route, which tests little", matched, cases)
			}
		})
	}
}

// checkExplain checks that Explain lists every match, with a reason for each loser.
func checkExplain(t *testing.T, n *naiveMatcher, table *router.Table, q *router.Request, winner matchResult) {
	t.Helper()
	best := map[string]precedence{}
	n.eachMatch(q, func(f matchResult, k precedence) {
		if old, ok := best[f.route]; !ok || k.compare(old) > 0 {
			best[f.route] = k
		}
	})
	want := slices.SortedFunc(maps.Keys(best), func(a, b string) int { return best[b].compare(best[a]) })
	var got []string
	for i, c := range table.Explain(q) {
		got = append(got, c.Route().ID)
		if (c.LossReason == "") != (i == 0) || c.LossReason == "equal precedence" {
			t.Fatalf("%s: candidate %d lost: %q", describeRequest(q), i, c.LossReason)
		}
		if i == 0 && (c.Route().ID != winner.route || c.Prefix != winner.prefix) {
			t.Fatalf("%s: explained by %s %s, matched by %+v", describeRequest(q), c.Route().ID, c.Prefix, winner)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s: explained by %v, want %v", describeRequest(q), got, want)
	}
}

// TestUpdatesEqualRebuild compares an incrementally updated table with tables built from scratch, and
// checks that earlier tables do not change.
func TestUpdatesEqualRebuild(t *testing.T) {
	for i, flavor := range flavors {
		t.Run(string(flavor), func(t *testing.T) { checkUpdatesEqualRebuild(t, flavor, uint64(i), 12) })
		t.Run(string(flavor)+", large", func(t *testing.T) {
			testkit.Integration(t)
			checkUpdatesEqualRebuild(t, flavor, uint64(i), iterationCount(t, 50))
		})
	}
}

func checkUpdatesEqualRebuild(t *testing.T, flavor entity.Flavor, stream uint64, rounds int) {
	d := generator{rand.New(rand.NewPCG(seed, 10+stream))}
	table, now := router.New(flavor), map[string]*entity.Route{}
	questions := map[string]exprNode{}
	naiveOf := func(routes []*entity.Route) *naiveMatcher {
		return &naiveMatcher{flavor: flavor, routes: routes, exprs: maps.Clone(questions)}
	}

	for round := range rounds {
		before, old := table, naiveOf(sortedRoutes(now))
		var put []*entity.Route
		var removed []string
		for _, id := range slices.Sorted(maps.Keys(now)) {
			switch d.IntN(8) {
			case 0:
				removed = append(removed, id)
			case 1:
				n := d.routes(flavor, 1)
				n.routes[0].ID, questions[id] = id, n.exprs[n.routes[0].ID]
				put = append(put, n.routes[0])
			}
		}

		n := d.routes(flavor, d.IntN(30))
		put = append(put, n.routes...)
		maps.Copy(questions, n.exprs)
		for _, id := range removed {
			delete(now, id)
		}
		for _, r := range put {
			now[r.ID] = r
		}

		table = mustUpdate(t, table, put, append(removed, "never-there")...)
		routes := sortedRoutes(now)
		rebuilt := mustUpdate(t, router.New(flavor), routes)
		if table.Len() != len(now) {
			t.Fatalf("seed %d round %d: Len() = %d, want %d", seed, round, table.Len(), len(now))
		}

		for range 40 {
			q := d.request()
			got, ok := match(table, q)
			want, wantOK := match(rebuilt, q)
			if ok != wantOK || !cmp.Equal(got, want, cmp.AllowUnexported(matchResult{})) {
				t.Fatalf("seed %d round %d: %s: found %v %+v, a rebuilt table %v %+v", seed, round, describeRequest(q), ok, got, wantOK, want)
			}

			got, ok = match(before, q)
			want, wantOK = old.match(q)
			if ok != wantOK || got.route != want.route {
				t.Fatalf("seed %d round %d: %s: the table before an update finds %v %+v, want %v %+v", seed, round, describeRequest(q), ok, got, wantOK, want)
			}
		}
	}

	table = mustUpdate(t, table, nil, slices.Collect(maps.Keys(now))...)
	if _, ok := match(table, d.request()); ok || table.Len() != 0 {
		t.Errorf("a table that was emptied has %d routes", table.Len())
	}
}

func sortedRoutes(routes map[string]*entity.Route) []*entity.Route {
	var out []*entity.Route
	for _, r := range routes {
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b *entity.Route) int { return compareStrings(a.ID, b.ID) })
	return out
}

func compareStrings(a, b string) int {
	if a < b {
		return -1
	}
	return 1
}

func describeRoute(routes []*entity.Route, id string) string {
	for _, r := range routes {
		if r.ID == id {
			return fmt.Sprintf("%+v", *r)
		}
	}
	return "no route"
}

func describeRequest(q *router.Request) string {
	return fmt.Sprintf("%s %s://%s:%d(%d)%s?%s %s from %s to %s with %v",
		q.Method, q.Protocol, q.Host, q.Port, q.HostPort, q.Path, q.RawQuery, q.SNI, q.Source, q.Destination, q.Header.Fields())
}
