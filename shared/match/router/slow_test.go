package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// slowPattern reaches the step limit on slowPath.
const slowPattern = `/(?=a)(a+a+)+z`

var slowPath = "/" + strings.Repeat("a", 100)

// matchedRouteID returns the ID of the route that q matches, marked with "?" if its regex reached the
// step limit. It also checks that Explain agrees.
func matchedRouteID(t *testing.T, table *router.Table, q *router.Request) (id string) {
	t.Helper()
	var m router.Match
	if table.Match(q, &m) {
		id = m.Route().ID
	} else if m.Undecided != nil {
		id = m.Undecided.ID + "?"
	}
	if all := table.Explain(q); len(all) == 0 || all[0].Route() != m.Route() || all[0].Undecided != m.Undecided {
		t.Errorf("Match found %q, Explain %+v", id, all)
	}
	return id
}

func TestRoutesAtRegexStepLimit(t *testing.T) {
	t.Run("small", func(t *testing.T) { checkRoutesAtRegexStepLimit(t, flavors[:1]) })
	t.Run("large", func(t *testing.T) {
		testkit.Integration(t)
		checkRoutesAtRegexStepLimit(t, flavors[1:])
	})
}

func checkRoutesAtRegexStepLimit(t *testing.T, tested []entity.Flavor) {
	slow, header := "~"+slowPattern, map[string][]string{"x": {"~*" + slowPattern}}
	const expression = `http.path ~ "` + slowPattern + `"`

	for _, c := range []struct {
		name, want string
		routes     []*entity.Route
	}{
		{"path", "slow?", []*entity.Route{{ID: "slow", Paths: []string{slow}}}},
		{"header", "slow?", []*entity.Route{{ID: "slow", Paths: []string{"/"}, Headers: header}}},
		{"header, other path", "open", []*entity.Route{{ID: "slow", Paths: []string{"~/.*b"}, Headers: header}}},
		{"other method", "open", []*entity.Route{{ID: "slow", Paths: []string{slow}, Methods: []string{"PUT"}}}},
		{"outranked", "first", []*entity.Route{{ID: "slow", Paths: []string{slow}}, {ID: "first", Paths: []string{"~/aa(?!b)"}, RegexPriority: 1}}},
		{"expression", "slow?", []*entity.Route{{ID: "slow", Expression: expression}}},
		{"negated", "slow?", []*entity.Route{{ID: "slow", Expression: "!(" + expression + ")"}}},
		{"any header", "slow?", []*entity.Route{{ID: "slow", Expression: `any(http.headers.x) ~ "` + slowPattern + `"`}}},
		{"all headers", "open", []*entity.Route{{ID: "slow", Expression: `http.headers.x ~ "` + slowPattern + `"`}}},
		{"or true", "slow", []*entity.Route{{ID: "slow", Expression: expression + ` || http.path ~ "a(?!b)"`}}},
		{"and false", "open", []*entity.Route{{ID: "slow", Expression: expression + ` && http.method == "PUT"`}}},
	} {
		for _, flavor := range tested {
			table := mustUpdate(t, router.New(flavor), append(c.routes, &entity.Route{ID: "open", Paths: []string{"/a"}}))
			q := requestFor(slowPath)
			q.Header.Add("X", slowPath)
			q.Header.Add("X", "b")
			if got := matchedRouteID(t, table, q); got != c.want {
				t.Errorf("%s, %s: got %s, want %s", c.name, flavor, got, c.want)
			}
		}
	}
}

// All the slow regexes of one search share one backtracking budget, and the next search starts with a
// full budget.
func TestSlowPatternsShareBudget(t *testing.T) {
	routes := []*entity.Route{{ID: "plain", Paths: []string{"/a"}}}
	for i := range 200 {
		routes = append(routes, &entity.Route{ID: fmt.Sprint(i), Paths: []string{fmt.Sprint("~", slowPattern, i)}, RegexPriority: i})
	}
	table := mustUpdate(t, router.New(""), routes)
	q := requestFor(slowPath)
	if got := matchedRouteID(t, table, q); got != "199?" {
		t.Errorf("got %s, want the first route undecided", got)
	}
	q.Path = "/aaz7"
	if got := matchedRouteID(t, table, q); got != "7" {
		t.Errorf("the next search found %s", got)
	}
}

func TestStreamRouteAtRegexStepLimit(t *testing.T) {
	table := mustUpdate(t, router.New(entity.Expressions), []*entity.Route{
		{ID: "slow", Protocols: []string{"tls"}, Priority: 2, Expression: `tls.sni ~ "(?=a)(a+a+)+z"`},
		{ID: "open", Protocols: []string{"tls"}, Priority: 1, Expression: `tls.sni ^= "a"`},
	})
	for name, want := range map[string]string{"aaz": "slow", "ab": "open", strings.Repeat("a", 60): "slow?"} {
		q := &router.Request{}
		q.Protocol, q.SNI = "tls", name
		if got := matchedRouteID(t, table, q); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
