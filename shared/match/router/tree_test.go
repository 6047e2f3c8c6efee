package router_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// path returns a path for a wide tree, whose nodes have dozens of children and long labels that split
// at any position.
func (d generator) path() string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLM0123456789-._"
	var b strings.Builder
	for range 1 + d.IntN(3) {
		b.WriteByte('/')
		b.WriteString("configurations-of-things"[:d.IntN(3)*d.IntN(13)])
		b.WriteString(d.pick("", "", "caf%C3%A9", letters[d.IntN(26):][:d.IntN(20)]))
		b.WriteByte(letters[d.IntN(len(letters)-2)]) // avoid dot segments
	}
	return b.String()
}

// wideTreeRoute returns a route for a tree whose nodes have dozens of children. A third of the routes
// share a few nodes.
func (d generator) wideTreeRoute() *entity.Route {
	r := d.denseRoute()
	if d.IntN(3) > 0 {
		r = &entity.Route{ID: d.id(), Hosts: d.subset(0.2, "a.example", "*.example", "a.*"), Methods: d.subset(0.1, "GET", "POST")}
		for range 1 + d.IntN(3) {
			r.Paths = append(r.Paths, d.pick("", "", "", "=")+d.path())
		}
		if d.IntN(4) == 0 {
			r.Paths = append(r.Paths, "~"+d.path()+"(/[a-z]+)?$")
		}
	}
	return r
}

// TestWideTrees updates a large table repeatedly and checks that earlier tables are not affected by
// later or discarded updates.
func TestWideTrees(t *testing.T) {
	d := newGenerator(90)
	type version struct {
		table  *router.Table
		routes naiveMatcher
	}
	var versions []version
	table, now := router.New(""), map[string]*entity.Route{}

	for round := range iterationCount(t, 16) {
		var put []*entity.Route
		var removed []string
		gone := []float64{0, 0.1, 0.7, 1}[d.IntN(4)]
		for _, id := range slices.Sorted(maps.Keys(now)) {
			if d.Float64() < gone {
				removed = append(removed, id)
			}
			if d.IntN(10) == 0 { // some IDs are both removed and put
				r := d.wideTreeRoute()
				r.ID = id
				put = append(put, r)
			}
		}
		for range d.IntN(300) {
			put = append(put, d.wideTreeRoute())
		}

		mustUpdate(t, table, append([]*entity.Route{d.wideTreeRoute()}, put[len(put)/2:]...), removed...) // the result is discarded
		table = mustUpdate(t, table, put, removed...)
		for _, id := range removed {
			delete(now, id)
		}
		for _, r := range put {
			now[r.ID] = r
		}

		versions = append(versions, version{table, naiveMatcher{routes: sortedRoutes(now)}})
		if table.Len() != len(now) {
			t.Fatalf("seed %d round %d: Len() = %d, want %d", seed, round, table.Len(), len(now))
		}
	}

	for i := range versions {
		v := &versions[i]
		for range 200 {
			q := d.request()
			if some := v.routes.routes; len(some) > 0 && d.IntN(5) > 0 {
				path := strings.TrimLeft(d.pick(some[d.IntN(len(some))].Paths...), "=~")
				q.Path = path[:1+d.IntN(len(path))] + d.pick("", "/", "/x", "x")
			}

			got, ok := match(v.table, q)
			want, wantOK := v.routes.match(q)
			if ok != wantOK || !cmp.Equal(got, want, cmp.AllowUnexported(matchResult{})) {
				t.Fatalf("seed %d version %d: %s: found %v %+v, want %v %+v", seed, i, describeRequest(q), ok, got, wantOK, want)
			}
		}
	}
}

// TestDiscardedUpdates checks that a discarded update has no effect: routes that it reindexed can still
// be removed from the original table.
func TestDiscardedUpdates(t *testing.T) {
	for name, shape := range map[string]entity.Route{
		"by text":   {Paths: []string{`~/[a-z]+/aaaa/[a-z]+/bbbb$`}},
		"by header": {Paths: []string{"/"}, Headers: map[string][]string{"x-v": {"1"}, "x-w": {"1", "2"}}},
	} {
		t.Run(name, func(t *testing.T) {
			crowd := func(from int) (routes []*entity.Route, ids []string) {
				for i := range 30 {
					r := shape
					r.ID = fmt.Sprintf("%02d", from+i)
					routes, ids = append(routes, &r), append(ids, r.ID)
				}
				return routes, ids
			}
			routes, ids := crowd(0)
			table := mustUpdate(t, router.New(""), routes)
			others, _ := crowd(30)
			mustUpdate(t, table, others, ids[:25]...)
			table = mustUpdate(t, table, nil, ids[25:]...)
			q := requestFor("/x/aaaa/x/bbbb")
			q.Header.Add("X-V", "1")
			q.Header.Add("X-W", "2")
			if got := table.Explain(q); len(got) != 25 {
				t.Errorf("%d routes match, want 25", len(got))
			}
		})
	}
}
