package router_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func requestFor(path string) *router.Request {
	return &router.Request{Request: expression.Request{Path: path, Header: &pdk.Header{}}}
}

func TestErrorsNameTheField(t *testing.T) {
	good := &entity.Route{ID: "good", Paths: []string{"/good"}}
	table := mustUpdate(t, &router.Table{}, []*entity.Route{good})
	for _, c := range []struct {
		field string
		route entity.Route
	}{
		{"hosts.2", entity.Route{Hosts: []string{"a.example", "a.*.example"}}},
		{"hosts.1", entity.Route{Hosts: []string{"a.example:0"}}},
		{"hosts.1", entity.Route{Hosts: []string{"a.example:x"}}},
		{"hosts.1", entity.Route{Hosts: []string{"*"}}},
		{"hosts.1", entity.Route{Hosts: []string{""}}},
		{"paths.2", entity.Route{Paths: []string{"/a", "~/a(", "/b"}}},
		{"headers.x-v", entity.Route{Headers: map[string][]string{"x-v": {"~*["}}}},
		{"sources.1.ip", entity.Route{Sources: []entity.Endpoint{{IP: "1.2.3"}}}},
		{"destinations.2.ip", entity.Route{Destinations: []entity.Endpoint{{IP: "::1"}, {IP: "10.0.0.0/33"}}}},
	} {
		c.route.ID, c.route.Name = "wrong", "name"
		next, _, errs := table.Update([]*entity.Route{{ID: "other", Paths: []string{"/other"}}, &c.route}, []string{"good"})
		if next != nil || len(errs) != 1 || errs[0].RouteID != "wrong" || errs[0].Name != "name" || errs[0].Field != c.field || errs[0].Message == "" {
			t.Errorf("%s: %+v", c.field, errs)
		}
	}
	q := requestFor("/good")
	if got, ok := match(table, q); !ok || got.route != "good" || table.Len() != 1 {
		t.Error("a refused update has changed the table")
	}
}

// TestPathsAreDecoded checks that all kinds of route paths match the percent-decoded request path.
func TestPathsAreDecoded(t *testing.T) {
	for _, flavor := range []entity.Flavor{entity.TraditionalCompatible, entity.Traditional, entity.Expressions} {
		table := mustUpdate(t, router.New(flavor), []*entity.Route{
			{ID: "1", Paths: []string{"/café"}},
			{ID: "2", Paths: []string{"/{x}"}},
			{ID: "3", Paths: []string{"~/one two/[a-z ]+"}},
			{ID: "4", Paths: []string{"~/th(é|ë)s?/.$"}},
		})
		for path, want := range map[string]string{
			"/café/y": "/café", "/{x}/y": "/{x}", "/one two/a b/c": "/one two/a b", "/thés/ü": "/thés/ü",
		} {
			var m router.Match
			if !table.Match(requestFor(path), &m) || m.Prefix != want {
				t.Errorf("%s: %s matches by %q, want %q", flavor, path, m.Prefix, want)
			}
		}
	}
	table := mustUpdate(t, router.New(entity.Expressions), []*entity.Route{{ID: "1", Expression: `http.path ^= "/a b" && http.path.segments.1 == "é"`}})
	if !table.Match(requestFor("/a b/é"), &router.Match{}) {
		t.Error("the expression does not match")
	}
}

// TestTraditionalHosts checks the host rules of the traditional flavor, and IPv6 hosts with and without
// brackets.
func TestTraditionalHosts(t *testing.T) {
	table := mustUpdate(t, router.New(entity.Traditional), []*entity.Route{
		{ID: "address", Hosts: []string{"::1", "[::2]:80"}},
		{ID: "secure", Hosts: []string{"both"}, SNIs: []string{"both"}, CreatedAt: 1},
		{ID: "plain", Hosts: []string{"both"}, CreatedAt: 2},
		{ID: "alone", Hosts: []string{"one"}, SNIs: []string{"one"}},
	})
	for _, c := range []struct {
		protocol, host string
		port           int
		want           string
	}{
		{"http", "[::1]", 0, "address"},
		{"http", "[::1]", 81, "address"},
		{"http", "[::2]", 80, "address"},
		{"http", "[::2]", 81, ""},
		{"https", "both", 0, "secure"},
		{"http", "both", 0, "plain"},
		{"http", "one", 0, "alone"},
	} {
		q := &router.Request{HostPort: c.port, Request: expression.Request{Protocol: c.protocol, Host: c.host, SNI: c.host, Path: "/", Header: &pdk.Header{}}}
		if got, _ := match(table, q); got.route != c.want {
			t.Errorf("%s://%s:%d leads to %q, want %q", c.protocol, c.host, c.port, got.route, c.want)
		}
	}
}

// TestCaptureGroups checks that a regex match returns its groups and their names.
func TestCaptureGroups(t *testing.T) {
	table := mustUpdate(t, &router.Table{}, []*entity.Route{{ID: "1", Paths: []string{`~/u/(?<id>\d+)(/x)?`}}, {ID: "2", Paths: []string{`~/look(?=ahead)`}}})
	var m router.Match
	if !table.Match(requestFor("/u/12/y"), &m) {
		t.Fatal("no match")
	}
	if m.Prefix != "/u/12" || !cmp.Equal(m.Values, []string{"/u/12", "12", ""}) || !cmp.Equal(m.Names, []string{"", "id", ""}) || m.Absent != 1<<2 {
		t.Errorf("%+v", m)
	}
	for path, want := range map[string]bool{"/lookahead": true, "/lookbehind": false} {
		if got := table.Match(requestFor(path), &m); got != want {
			t.Errorf("%s: %v", path, got)
		}
	}
}

func TestMatchesAllocateNothing(t *testing.T) {
	var routes []*entity.Route
	for i := range 500 {
		routes = append(
			routes,
			&entity.Route{ID: fmt.Sprint("p", i), Paths: []string{fmt.Sprintf("/svc%d", i)}},
			&entity.Route{ID: fmt.Sprint("h", i), Hosts: []string{fmt.Sprintf("h%d.example", i)}, Methods: []string{"GET"}},
			&entity.Route{
				ID:      fmt.Sprint("w", i),
				Hosts:   []string{fmt.Sprintf("*.w%d.example", i)},
				Paths:   []string{"/w"},
				Headers: map[string][]string{"x-v": {"One"}},
			},
			&entity.Route{ID: fmt.Sprint("e", i), Hosts: []string{fmt.Sprintf("e%d.*", i)}, SNIs: []string{"*.example"}},
			&entity.Route{ID: fmt.Sprint("r", i), Paths: []string{fmt.Sprintf(`~/re%d/\d+$`, i)}},
		)
	}
	table := mustUpdate(t, &router.Table{}, routes)

	header := &pdk.Header{}
	header.Add("X-V", "ONE")
	for _, e := range []expression.Request{
		{Method: "GET", Host: "any.test", Path: "/svc77/x/y"},
		{Method: "GET", Host: "h400.example", Path: "/svc77"},
		{Method: "PUT", Host: "a.b.w3.example", Path: "/w/x"},
		{Method: "PUT", Host: "e42.test", Path: "/", Protocol: "https", SNI: "a.example"},
		{Method: "GET", Host: "none.test", Path: "/nowhere"},
		{Method: "GET", Host: "none.test", Path: "/re7/x"},
	} {
		e.Header = header
		q := router.Request{Request: e}
		var m router.Match
		if n := testing.AllocsPerRun(200, func() { table.Match(&q, &m) }); n > 0 {
			t.Errorf("%s%s costs %v allocations", q.Host, q.Path, n)
		}
	}
}

// TestDuplicateIDLastWins checks that the last of several routes with the same ID in one update wins,
// in both empty and non-empty tables.
func TestDuplicateIDLastWins(t *testing.T) {
	routes := []*entity.Route{
		{ID: "a", Paths: []string{"/first", "/a"}},
		{ID: "b", Paths: []string{"/b"}},
		{ID: "a", Paths: []string{"/second"}, Hosts: []string{"h"}},
		{ID: "a", Paths: []string{"/last"}},
	}
	other := &entity.Route{ID: "other", Paths: []string{"/other"}}
	for name, table := range map[string]*router.Table{"empty": router.New(""), "not empty": mustUpdate(t, router.New(""), []*entity.Route{other})} {
		n := table.Len()
		next := mustUpdate(t, table, routes)
		if next.Len() != n+2 {
			t.Errorf("%s: %d routes, want %d", name, next.Len(), n+2)
		}
		for path, want := range map[string]string{"/first": "", "/a": "", "/second": "", "/last": "a", "/b": "b"} {
			got, _ := match(next, &router.Request{Request: expression.Request{Method: "GET", Host: "h", Path: path, Protocol: "http"}})
			if got.route != want {
				t.Errorf("%s: %s leads to %q, want %q", name, path, got.route, want)
			}
		}
		last, _ := next.Slot("a")
		if again, _ := mustUpdate(t, next, []*entity.Route{{ID: "c", Paths: []string{"/c"}}}).Slot("c"); again == last {
			t.Errorf("%s: two routes have slot %d", name, last)
		}
	}
}
