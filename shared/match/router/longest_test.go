package router_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

func TestMatchKeeper(t *testing.T) {
	// Routes are named by their paths. The first wins, because it has more kinds of conditions.
	for _, c := range []struct {
		routes     []string
		path, want string
	}{
		{[]string{"/", "/admin"}, "/admin/users", "/admin"},
		{[]string{"~/.*", "/admin", "/admin/health"}, "/admin/health", "/admin/health"},
		{[]string{"/", "~/admin/[0-9]+$"}, "/admin/7", "~/admin/[0-9]+$"},
		{[]string{"/", "=/admin"}, "/administration", "none"},
		{[]string{"/", ""}, "/x", ""},
		{[]string{"", "/admin"}, "/admin", "/admin"},
		{[]string{"/ ~/.*[.]php$", "/admin"}, "/admin/a.php", "/admin"},
		{[]string{"", "/"}, "/x", "none"},
		{[]string{"/health", ""}, "/health", "none"},
		{[]string{"~/$", ""}, "/", "none"},
		{[]string{"/admin", "/admin/"}, "/admin/x", "none"},
		{[]string{"~/.* /admin", "/admin"}, "/admin", "none"},
		{[]string{"~/api/[^/]+/health$", "/api/admin"}, "/api/admin/health", "none"},
		{[]string{"/", "/admin", "/admin/other-workspace"}, "/admin/other-workspace", "/admin"},
	} {
		for _, flavor := range []entity.Flavor{entity.Traditional, entity.TraditionalCompatible, entity.Expressions} {
			var routes []*entity.Route
			for i, paths := range c.routes {
				routes = append(routes, &entity.Route{ID: strconv.Itoa(i), Name: paths, Paths: strings.Fields(paths), Methods: []string{"GET"}})
			}
			routes[0].Hosts = []string{"a.test"}
			routes[0].SNIs = []string{"a.test"}
			table, _, errs := router.New(flavor).Update(routes, nil)
			if errs != nil {
				t.Fatal(errs)
			}

			q := router.Request{Request: expression.Request{Protocol: "https", Method: "GET", Host: "a.test", SNI: "a.test", Path: c.path}}
			var winner, keeper router.Match
			if !table.Match(&q, &winner) || winner.Route() != routes[0] {
				t.Fatalf("%s, %q: the first route does not win %s", flavor, c.routes, c.path)
			}
			got := "none"
			if table.MatchKeeper(&q, &winner, func(slot uint32) bool { return !strings.Contains(c.routes[slot], "other") }, &keeper) {
				got = keeper.Route().Name
			}
			if got != c.want {
				t.Errorf("%s, %q: MatchKeeper(%s) = %q, want %q", flavor, c.routes, c.path, got, c.want)
			}
		}
	}
}
