package router_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

func nearest(table *router.Table, q *router.Request) []router.NearMiss {
	s := table.NewNearestSearch(q, false)
	s.AddTable(table, func() bool { return true }, func(*entity.Route) (bool, *router.Mismatch) { return true, nil })
	return s.End()
}

// A route must meet all conditions in the search exactly if the router matches it.
func TestNearestAgreesWithRouter(t *testing.T) {
	for i, flavor := range flavors {
		d := newGenerator(uint64(i))
		for range 300 {
			routes := d.routes(flavor, 1).routes
			table := mustUpdate(t, router.New(flavor), routes)
			for range 20 {
				q := d.request()
				_, matched := match(table, q)
				s := table.NewNearestSearch(q, false)
				s.AddRoute(routes[0], &router.Mismatch{})
				if found := s.End(); matched != (len(found) == 1 && len(found[0].Failed) == 1) {
					t.Fatalf("%s: matched %v, but found %+v\n%s", describeRequest(q), matched, found, describeRoute(routes, routes[0].ID))
				}
			}
		}
	}
}

func TestNearestExpressions(t *testing.T) {
	q := &router.Request{Request: expression.Request{Protocol: "http", Method: "PUT", Host: "a.test", Path: "/a"}}
	for source, want := range map[string]string{
		`http.path ^= "/a" && http.method == "GET"`:                                            `[{method http.method == "GET" is false}]`,
		`http.path ^= "/a" && (http.method == "GET" || http.method == "HEAD")`:                 `[{method http.method == "GET" || http.method == "HEAD" is false}]`,
		`any(lower(http.headers.x_a)) == r#"b"# && !(http.host == "a.test")`:                   `[{header any(lower(http.headers.x_a)) == r#"b"# is false} {host !(http.host == "a.test") is false}]`,
		`(http.host == "b" && tls.sni == "b") || (http.path == "/a" && http.queries.v == "1")`: `[{expression http.queries.v == "1" is false}]`,
		`http.path == "/a"`: `[{protocol protocol http is not one of grpcs}]`,
	} {
		r := &entity.Route{ID: "r", Expression: source, Protocols: []string{"http"}}
		if source == `http.path == "/a"` {
			r.Protocols = []string{"grpcs"}
		}
		found := nearest(mustUpdate(t, router.New(entity.Expressions), []*entity.Route{r}), q)
		if len(found) != 1 || fmt.Sprint(found[0].Failed) != want {
			t.Errorf("%s: got %v, want %s", source, found, want)
		}
	}
}

func TestNearestHintsAtUnmarkedRegex(t *testing.T) {
	for path, hinted := range map[string]bool{
		"/users/(.*)/profile": true, `/users/\d+`: true, "/userss?/[0-9]": true, "/(users|staff)/7": true,
		"/users/[a-z]+/profile": false, "/users/(": false, `~/users/\d+$`: false,
	} {
		table := mustUpdate(t, router.New(""), []*entity.Route{{ID: "r", Paths: []string{path}}})
		for _, matched := range []bool{false, true} { // another route may have taken the request
			s := table.NewNearestSearch(&router.Request{Request: expression.Request{Protocol: "http", Method: "GET", Path: "/users/7/profile"}}, matched)
			s.AddTable(table, func() bool { return true }, func(*entity.Route) (bool, *router.Mismatch) { return true, nil })
			found := s.End()
			want := "path " + path + " is matched literally; write ~" + path + " to make it a regular expression"
			if got := len(found) == 1 && found[0].Failed[0].Message == want; got != hinted {
				t.Errorf("%s, matched %v: found %+v", path, matched, found)
			}
		}
	}
}

func manyRoutes(n int) (*router.Table, *router.Request) {
	routes := make([]*entity.Route, n)
	for i := range routes {
		routes[i] = &entity.Route{ID: fmt.Sprint("r", i), Methods: []string{"GET"}, Paths: []string{fmt.Sprintf("/api/%d/items", i)}}
		if i%4 == 0 {
			routes[i].Paths[0] = fmt.Sprintf(`~/api/%d/\w+$`, i)
		}
	}
	table, _, _ := router.New("").Update(routes, nil)
	return table, &router.Request{Request: expression.Request{Protocol: "http", Method: "PUT", Path: "/api/77/items"}}
}

func TestNearestIsBounded(t *testing.T) {
	table, q := manyRoutes(5000)
	found := nearest(table, q)
	if len(found) != 10 || found[0].Route.ID != "r77" || !slices.IsSortedFunc(found, func(a, b router.NearMiss) int { return len(a.Failed) - len(b.Failed) }) {
		t.Errorf("found %+v", found)
	}
	if n := testing.AllocsPerRun(1, func() { nearest(table, q) }); n > 2500 {
		t.Errorf("%v allocations for 5000 routes", n)
	}
}

func BenchmarkNearest100000(b *testing.B) {
	table, q := manyRoutes(100_000)
	for b.Loop() {
		nearest(table, q)
	}
}
