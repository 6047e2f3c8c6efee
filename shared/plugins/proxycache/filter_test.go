package proxycache_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestPurgeFilters(t *testing.T) {
	test := func(t *testing.T, store string) {
		checkPurgeDropsExactlyWhatMatches(t, store)
		checkPurgeFindsEverySpellingOfAPath(t, store)
		checkPurgeByTagCoversOlderVariantsAndResponsesInFlight(t, store)
	}
	t.Run("memory", func(t *testing.T) { test(t, `"strategy":"memory"`) })
	t.Run("redis", func(t *testing.T) {
		testkit.Integration(t)
		test(t, startRedisStore(t))
	})
}

// purge purges a workspace, or all for "".
func purge(t *testing.T, p *pdktest.Plugin, workspace, query string) {
	t.Helper()
	ctx := t.Context()
	if workspace != "" {
		ctx = pdk.WithEndpointWorkspace(ctx, workspace)
	}
	r := httptest.NewRequestWithContext(ctx, http.MethodDelete, "/?"+query, nil)
	if status, body, err := proxycache.Advanced.Endpoints[0].Handle(ctx, fleet{nodes: []pdk.Node{p.Env.Node}}, nil, r); status != 204 {
		t.Fatalf("purge ?%s: got %d %v, %v", query, status, body, err)
	}
}

func checkPurgeDropsExactlyWhatMatches(t *testing.T, store string) {
	p := buildAdvanced(t, store)
	rnd := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[rnd.IntN(len(from))] }

	type resource struct{ workspace, route, path, tag string }
	misses := func(r resource) bool {
		x := p.NewExchange(pdktest.Request{Path: r.path, At: time.Now()})
		x.Workspace = r.workspace
		x.Route = &entity.Route{ID: r.route}
		upstream := upstreamWith("{}", "Cache-Tag", "first", pick("Cache-Tag", "surrogate-key"), "other"+pick(",", " ", ", ")+r.tag)
		return pdktest.Run(t, x, []*pdktest.Plugin{p}, upstream).Called
	}

	resources := make([]resource, 30)
	for i := range resources {
		resources[i] = resource{pick("team", "pay"), pick("r1", "r2"), fmt.Sprint(pick("/a/", "/ab/", "/A/", "/b/a/"), i), pick("", "t", "tt", "T")}
		misses(resources[i])
	}

	for range 60 {
		f := resource{pick("", "team"), pick("", "r1"), pick("", "/", "/a", "/a/"), pick("", "t", "tt")}
		query := url.Values{}
		for name, value := range map[string]string{"route": f.route, "prefix": f.path, "tag": f.tag} {
			if value != "" {
				query.Set(name, value)
			}
		}
		purge(t, p, f.workspace, query.Encode())

		allows := func(filter, value string) bool { return filter == "" || filter == value }
		for _, r := range resources {
			want := allows(f.workspace, r.workspace) && allows(f.route, r.route) && allows(f.tag, r.tag) && strings.HasPrefix(r.path, f.path)
			if got := misses(r); got != want {
				t.Fatalf("filter %+v purged %+v: %t, want %t", f, r, got, want)
			}
		}
	}
}

func checkPurgeFindsEverySpellingOfAPath(t *testing.T, store string) {
	p := buildAdvanced(t, store+`,"ignore_uri_case":true`)
	for path, prefix := range map[string]string{"/%61/1": "/a/", "/x/..//b": "/b", "/%c3%b6/1": "/ö", "/%ff": "/%FF", "/Cd?q": "/cD", "/e%20f": "/e f"} {
		request := pdktest.Request{Path: path, At: time.Now()}
		p.Do(request)
		stored := !p.Do(request).Called
		purge(t, p, "", "prefix="+url.QueryEscape(prefix))
		if purged := p.Do(request).Called; !stored || !purged {
			t.Errorf("%s with prefix %s: stored %t, purged %t", path, prefix, stored, purged)
		}
	}
}

func checkPurgeByTagCoversOlderVariantsAndResponsesInFlight(t *testing.T, store string) {
	p := buildAdvanced(t, store)
	want := func(status, tag string, inFlight func()) {
		t.Helper()
		r := p.DoWith(pdktest.Request{At: time.Now(), Header: headerPairs("A", tag)}, func(x *pdk.Exchange) pdktest.Response {
			inFlight()
			return upstreamWith("{}", "Vary", "A", "Cache-Tag", tag)(x)
		})
		if got := r.Get("X-Cache-Status"); got != status {
			t.Errorf("variant %s: got %s, want %s", tag, got, status)
		}
	}
	want("Miss", "old", func() {})
	want("Miss", "new", func() {})
	want("Hit", "old", nil)
	purge(t, p, "", "tag=old")
	want("Miss", "old", func() { purge(t, p, "", "tag=old") })
	want("Miss", "old", func() {})
}
