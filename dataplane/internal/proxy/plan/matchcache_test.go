package plan

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unsafe"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

func routingOf(t *testing.T, routes []*entity.Route) *routeTable {
	t.Helper()
	table, numbers, errs := router.New("").Update(routes, nil)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	edit := new(routeSlots).edit()
	for i, slot := range numbers {
		edit.set(slot, newRoute("", routes[i], nil))
	}
	return &routeTable{router: table, routes: edit.done(), cache: newMatchCache(requests, table)}
}

func newRequest(host, path string) *router.Request {
	return &router.Request{Request: expression.Request{Method: "GET", Host: host, Path: path, Protocol: "http", Header: &pdk.Header{}}}
}

// TestMatchCache repeatedly requests more paths than the cache can hold.
func TestMatchCache(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	var routes []*entity.Route
	for i := range 2 * cacheMinRoutes {
		r := &entity.Route{ID: fmt.Sprint("r", i), Paths: []string{fmt.Sprintf("/r%d", i)}}
		switch i % 5 {
		case 0:
			r.Hosts = []string{fmt.Sprintf("h%d.example", i%7)}
		case 1:
			r.Methods = []string{"GET", "POST"}[i%2 : i%2+1]
		case 2:
			r.Paths[0] += "/with-a-long-name-of-its-own-that-takes-more-room" + strings.Repeat("-than-there-is", 5)
		}
		routes = append(routes, r)
	}

	r := routingOf(t, routes)
	recalled := 0
	for range 200_000 {
		i := random.IntN(len(routes))
		q := newRequest(fmt.Sprintf("h%d.example", i%7), routes[i].Paths[0])
		q.Method = []string{"GET", "POST"}[random.IntN(2)]
		if random.IntN(2) == 0 {
			q.Path += "/" + fmt.Sprint(random.IntN(100))
		}

		var got, want router.Match
		gotRoute, ok := r.match(q, &got)
		wantRoute, wantOK := r.search(q, &want)
		if ok != wantOK || got.Route() != want.Route() || got.Prefix != want.Prefix || got.Slot != want.Slot {
			t.Fatalf("%s %s%s: %v %+v, want %v %+v", q.Method, q.Host, q.Path, ok, got.Route(), wantOK, want.Route())
		}

		if !ok {
			continue
		}
		if gotRoute.RouteConfig != wantRoute.RouteConfig {
			t.Fatalf("%s%s: %+v, want %+v", q.Host, q.Path, gotRoute.RouteConfig, wantRoute.RouteConfig)
		}
		if gotRoute != wantRoute {
			recalled++
		}
	}

	if recalled < 10_000 {
		t.Errorf("%d matches were recalled, which tests little", recalled)
	}
}

// A cache hit does not allocate.
func TestMatchCacheHitDoesNotAllocate(t *testing.T) {
	var routes []*entity.Route
	for i := range cacheMinRoutes {
		routes = append(routes, &entity.Route{ID: fmt.Sprint("r", i), Paths: []string{fmt.Sprintf("/r%d", i)}})
	}
	r, q, m := routingOf(t, routes), newRequest("", "/r7/whatever"), router.Match{}
	for i := 0; ; i++ {
		if found, _ := r.match(q, &m); found != r.routes.get(m.Slot) {
			break
		}
		if i == 100_000 {
			t.Fatal("it is never kept")
		}
	}
	if n := testing.AllocsPerRun(100, func() { r.match(q, &m) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// A path that is too long to cache does not allocate either.
func TestLongPathsAllocateNothing(t *testing.T) {
	var routes []*entity.Route
	for i := range cacheMinRoutes {
		routes = append(routes, &entity.Route{ID: fmt.Sprint("r", i), Paths: []string{fmt.Sprintf("/r%d", i)}})
	}
	r, q, m := routingOf(t, routes), newRequest("", "/r7"+strings.Repeat("x", maxKeySize)), router.Match{}
	r.cache.table.Store(&cacheTable{})
	if n := testing.AllocsPerRun(10, func() {
		for range 100 * admitChance {
			r.match(q, &m)
		}
	}); n > 0 {
		t.Errorf("%v allocations in %d matches", n, 100*admitChance)
	}
}

// A WebSocket can keep its plan alive for days, so frequent changes leave many old plans. None of them
// may retain its match cache.
func TestOldPlanReleasesMatchCache(t *testing.T) {
	upstreams := balancer.New(balancer.Options{})
	defer upstreams.Close()
	b := New(Options{Bundled: pluginset.NewBundled(), Kinds: entity.NewKinds(entity.Options{}), Balancer: upstreams})
	apply := func(whole bool, kind string, n int) {
		t.Helper()
		u := config.Update{Full: whole}
		for i := range n {
			id := fmt.Sprint(kind, i)
			u.Changes = append(u.Changes, config.Change{Op: config.Put, Kind: kind, ID: id, Body: fmt.Appendf(nil, `{"id":%q,"paths":["/%s"]}`, id, id)})
		}
		if errs, err := b.Apply(t.Context(), u); err != nil {
			t.Fatal(err, errs)
		}
	}
	apply(true, "routes", cacheMinRoutes)
	old := b.Current().routing[requests].cache
	old.table.Store(&cacheTable{})
	apply(false, "consumers", 1)
	if now := b.Current().routing[requests].cache; now != old || now.table.Load() == nil {
		t.Error("a change of something else forgets the routes")
	}
	apply(false, "routes", 1)
	if old.table.Load() != nil {
		t.Error("the plan before still has them")
	}
}

// A cache entry must be a multiple of the cache line size, so that entries are aligned.
func TestCacheEntrySize(t *testing.T) {
	if n := unsafe.Sizeof(cacheEntry{}); n != 192 {
		t.Errorf("it has %d bytes", n)
	}
}
