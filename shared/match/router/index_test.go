package router_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// crowdedRoute returns a route that is likely to be stored at the root of a tree.
func (d generator) crowdedRoute() *entity.Route {
	r := &entity.Route{ID: d.id(), Priority: uint64(d.IntN(5))}
	regex := "(?i)" + d.pick("", "^") + d.pick("/A", "/a/B", "/[ab]/b", "/(ab|c/b)", "/sk") + d.pick("", "$", "(/|$)(.*)")
	switch d.IntN(6) {
	case 0:
		r = d.denseRoute()
		r.Paths = []string{"~" + regex}
		r.SNIs = d.subset(0.5, snis...)
	case 1:
		r.SNIs = []string{d.pick(snis...)}
	case 2:
		r.Expression = "http.path ~ " + strconv.Quote(regex) + d.pick("", ` && http.headers.host == "a.example"`)
	default:
		r.Expression = d.expr(3).String()
	}
	return r
}

// A table of many routes finds those that match in a table of their own, while its indexes grow and shrink.
func TestIndexAgreesWithScan(t *testing.T) {
	d := newGenerator(40)
	table := router.New(entity.Expressions)
	alone := map[string]*router.Table{}
	var ids []string
	for _, size := range []int{400, 100, 500, 300, 10, 200} {
		for len(ids) < size {
			r := d.crowdedRoute()
			ids = append(ids, r.ID)
			table = mustUpdate(t, table, []*entity.Route{r})
			alone[r.ID] = mustUpdate(t, router.New(entity.Expressions), []*entity.Route{r})
		}
		slices.Sort(ids)
		table = mustUpdate(t, table, nil, ids[size:]...)
		ids = ids[:size]
		mustUpdate(t, table, nil, ids[:size/2]...) // must not change the table

		for range 60 {
			q := d.request()
			q.HostHeader = q.Host
			q.Path = d.pick(q.Path, q.Path, strings.ToUpper(q.Path), "/\u017f\u212a")
			q.RawQuery = d.pick(q.RawQuery, q.RawQuery, "%71=A%20b&r=%31")
			want := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !alone[id].Match(q, &router.Match{}) })

			var got []string
			for _, c := range table.Explain(q) {
				got = append(got, c.Route().ID)
			}
			if !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				t.Fatalf("%s: matches %v, want %v", describeRequest(q), got, want)
			}
			if winner, _ := match(table, q); len(got) > 0 && winner.route != got[0] {
				t.Fatalf("%s: Match() = %q, want %q", describeRequest(q), winner.route, got[0])
			}
		}
	}
}

// crowd describes routes that share a host and a path prefix. In its texts, # stands for a route's number.
type crowd struct{ name, path, header, sni, expression string }

var crowds = []crowd{
	{name: "regex", path: `~/api/[^/]+/service-#/\d+$`},
	{name: "caseless-regex", path: `~(?i)/api/v1/service-#/\d+$`},
	{name: "header", path: "/", header: "tenant-#"},
	{name: "regex-and-header", path: `~/api/[^/]+/service`, header: "tenant-#"},
	{name: "wildcard-sni", path: "/", sni: "*.tenant-#.example"},
	{name: "ingress-nginx", expression: `http.path ~ "(?i)^(?:/api/v1/service-#(/|$)(.*))"`},
	{name: "httproute", expression: `(http.path == "/api" || http.path ^= "/api/") && any(http.headers.x%2Dtenant) == "tenant-#"`},
	{name: "query", expression: `http.method == "GET" && http.queries.tenant == "#"`},
	{name: "lower-path", expression: `lower(http.path) ^= "/api/v1/service-#/"`},
	{name: "segment", expression: `http.path.segments.2 == "service-#"`},
}

// generate returns n routes, and a request for each.
func (c crowd) generate(n int) (routes []*entity.Route, requests []*router.Request) {
	for i := range n {
		fill := strings.NewReplacer("#", strconv.Itoa(i)).Replace
		r := &entity.Route{ID: fill("#"), Expression: fill(c.expression)}
		r.Paths = strings.Fields(fill(c.path))
		r.SNIs = strings.Fields(fill(c.sni))
		if c.header != "" {
			r.Headers = map[string][]string{"x-tenant": {fill(c.header)}}
		}
		routes = append(routes, r)

		q := requestFor(fill("/api/v1/service-#/42"))
		q.Method = "GET"
		q.Protocol = "https"
		q.SNI = fill("www.tenant-#.example")
		q.RawQuery = fill("page=2&tenant=#")
		q.Header.Add("X-Tenant", fill("tenant-#"))
		requests = append(requests, q)
	}
	return routes, requests
}

func TestIndexLeavesFewCandidates(t *testing.T) {
	for _, c := range crowds {
		routes, requests := c.generate(200)
		table := mustUpdate(t, router.New(""), routes)
		for i, q := range requests {
			got, _ := match(table, q)
			if n := table.IndexCandidates(q); got.route != routes[i].ID || n < 1 || n > 4 {
				t.Fatalf("%s: matched %q among %d candidates, want %d among 1 to 4", c.name, got.route, n, i)
			}
		}
	}
}

func TestIndexDoesNotAllocate(t *testing.T) {
	routes, requests := crowd{expression: `http.queries.tenant == "#" && lower(http.path) contains "-#/"`}.generate(100)
	table := mustUpdate(t, router.New(""), routes)
	var m router.Match
	if n := testing.AllocsPerRun(10, func() { table.Match(requests[7], &m) }); n > 0 {
		t.Errorf("Match() allocates %v times, want 0", n)
	}
}

func BenchmarkCrowd(b *testing.B) {
	for _, c := range crowds {
		routes, requests := c.generate(5000)
		for _, n := range []int{1, len(routes)} {
			b.Run(fmt.Sprintf("%s/match/%d", c.name, n), func(b *testing.B) {
				table, _, _ := router.New("").Update(routes[:n], nil)
				var m router.Match
				for i := 0; b.Loop(); i++ {
					if !table.Match(requests[i*7919%n], &m) {
						b.Fatal("no match")
					}
				}
			})
		}
		b.Run(c.name+"/build", func(b *testing.B) {
			for b.Loop() {
				router.New("").Update(routes, nil)
			}
		})
	}
}
