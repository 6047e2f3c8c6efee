package router_test

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

func numbered(format string, n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf(format, i))
	}
	return list
}

// Routes that share hosts and paths are indexed by another list, which must not multiply their entries.
func TestIndexDoesNotMultiplyLongLists(t *testing.T) {
	const routes, hosts, keys = 30, 100, 100
	for name, c := range map[string]struct {
		set  func(r *entity.Route, values []string)
		send func(q *router.Request, value string)
	}{
		"methods": {func(r *entity.Route, v []string) { r.Methods = v }, func(q *router.Request, v string) { q.Method = v }},
		"snis":    {func(r *entity.Route, v []string) { r.SNIs = v }, func(q *router.Request, v string) { q.SNI = v }},
		"headers": {func(r *entity.Route, v []string) { r.Headers = map[string][]string{"x": v} }, func(q *router.Request, v string) { q.Header.Add("x", v) }},
	} {
		var put []*entity.Route
		for i := range routes {
			r := &entity.Route{ID: fmt.Sprint("r", i), Hosts: numbered("h%d", hosts)}
			c.set(r, numbered(r.ID+"-%d", keys))
			put = append(put, r)
		}

		var table *router.Table
		allocations := testing.AllocsPerRun(1, func() { table = mustUpdate(t, &router.Table{}, put) })
		if limit := 10.0 * routes * (hosts + keys); allocations > limit {
			t.Errorf("%s: %v allocations, want at most %v", name, allocations, limit)
		}

		q := requestFor("/")
		q.Protocol = "https"
		q.Host = "h9"
		c.send(q, "r7-42")
		if got := matchedRouteID(t, table, q); got != "r7" {
			t.Errorf("%s: matched %q, want r7", name, got)
		}

		table, _, _ = table.Update(nil, []string{"r7"})
		if got, ok := match(table, q); ok {
			t.Errorf("%s: matched %+v after its removal", name, got)
		}
	}
}

func TestListenersShareACompiledRoute(t *testing.T) {
	const regexes = 200
	route := &entity.Route{ID: "r", Listeners: []string{"a", "b"}, Paths: []string{"/r"}, Headers: map[string][]string{"x": numbered("~*^v%d$", regexes)}}
	var shared router.Shared
	first, _, _ := new(router.Table).UpdateShared([]*entity.Route{route}, nil, &shared)
	other := mustUpdate(t, &router.Table{}, []*entity.Route{{ID: "other", Paths: []string{"/other"}}})
	var second *router.Table
	if n := testing.AllocsPerRun(1, func() { second, _, _ = other.UpdateShared([]*entity.Route{route}, nil, &shared) }); n >= regexes {
		t.Errorf("the second table takes %v allocations, want fewer than the %d regexes", n, regexes)
	}
	q := requestFor("/r")
	q.Header.Add("x", "v7")
	for slot, table := range []*router.Table{first, second} {
		var m router.Match
		if !table.Match(q, &m) || m.Route() != route || m.Slot != uint32(slot) {
			t.Errorf("table %d matched %v in slot %d, want the route in its own slot", slot, m.Route(), m.Slot)
		}
	}
}
