package router_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
)

// TestCachedMatch reuses cached matches for other requests with the same host and significant prefix,
// and compares the results with the reference matcher.
func TestCachedMatch(t *testing.T) {
	kept, cut := 0, 0
	for i, flavor := range flavors {
		d := newGenerator(uint64(60 + i))
		for range iterationCount(t, 400) {
			n := d.routes(flavor, 1+d.IntN(12))
			table := mustUpdate(t, router.New(flavor), n.routes)
			for range 30 {
				q := d.request()
				var m router.Match
				if !table.Match(q, &m) {
					continue
				}

				k, ok := table.CacheMatch(q, &m)
				if !ok {
					continue
				}
				kept++

				telling := table.SignificantPrefix(q.Path)
				for range 10 {
					other := d.request()
					if table.HasHosts() {
						other.Host = q.Host
					}
					other.Path = telling + d.pick("", "/", "/a", "/b/c")
					if table.SignificantPrefix(other.Path) != telling {
						continue
					}
					if len(other.Path) > len(telling) {
						cut++
					}

					m.LoadCached(&k, other.Path)
					got := matchResult{route: m.Route().ID, prefix: m.Prefix}
					if want, ok := n.match(other); !ok || !cmp.Equal(got, want, cmp.AllowUnexported(matchResult{})) {
						t.Fatalf("%s, kept for %s\nfound %+v, want %v %+v\n%s",
							describeRequest(other), describeRequest(q), got, ok, want, describeRoute(n.routes, want.route))
					}
				}
			}
		}
	}

	if kept < 500 || cut < 500 {
		t.Errorf("%d matches were kept and %d paths cut, which tests little", kept, cut)
	}
}

// TestSignificantPrefix checks that segments deeper than any route are cut off, and that removing a
// route lowers the depth.
func TestSignificantPrefix(t *testing.T) {
	table := mustUpdate(t, router.New(""), []*entity.Route{{ID: "1", Paths: []string{"/a"}}, {ID: "2", Paths: []string{"/a/b/"}}})
	check := func(path, want string) {
		t.Helper()
		if got := table.SignificantPrefix(path); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
	check("/a/b/c/d/e", "/a/b/c")
	check("/a/b", "/a/b")
	table = mustUpdate(t, table, nil, "2")
	check("/a/b/c/d/e", "/a")
	check("/a", "/a")
	table = mustUpdate(t, table, []*entity.Route{{ID: "3", Paths: []string{"/1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16/17"}}})
	check("/1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16/17/18/19", "/1/2/3/4/5/6/7/8/9/10/11/12/13/14/15/16/17/18/19")
	table = mustUpdate(t, table, []*entity.Route{{ID: "3", Hosts: []string{"a.example"}}}, "1")
	check("/a/b", "")
}
