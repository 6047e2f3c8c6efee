package e2e

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/protocols/redis/redistest"
)

func TestPurgeByFilterReachesADisconnectedNode(t *testing.T) {
	t.Parallel()
	r := newPurgeRig(t)
	r.want("Miss", "/basic/a", "/basic/b", "/basic/kept", "/advanced/a", "/advanced/b")
	r.cli().must("purge", "--tag", "a")
	r.want("Miss", "/basic/a", "/advanced/a")
	r.want("Hit", "/basic/b", "/advanced/b")
	r.cutOff()
	r.cli().must("purge", "--tag", "a")
	r.cli().must("purge", "--path-prefix", "/basic/b")
	r.cli().must("purge", "--route", "advanced")
	r.catchUp()
	r.want("Miss", "/basic/a", "/basic/b", "/advanced/b")
	r.want("Hit", "/basic/kept")
}

func TestPurgeRefusesBadFilters(t *testing.T) {
	t.Parallel()
	r := newPurgeRig(t, "--audit_log", "on")
	key := r.want("Miss", "/basic/a", "/advanced/a")
	wantText := func(got *response, text string) {
		t.Helper()
		if !strings.Contains(string(got.body), text) {
			t.Errorf("got %s, want %q in it", got.body, text)
		}
	}

	queries := strings.Fields(
		"tags=a Tag=a tag[]=a service=basic tag=a,b tag=+ prefix=basic prefix=// prefix=/x/.. prefix=/%252e prefix=/* prefix=/a%3Fb prefix=/%25",
	)
	for _, name := range []string{"route", "prefix", "tag"} {
		queries = append(queries, name, name+"=", name+"=/&"+name+"=/", name+"=/%ff", name+"=/%00", name+"=/"+strings.Repeat("a", 1024))
	}

	for _, path := range []string{"/proxy-cache", "/default/proxy-cache-advanced"} {
		for _, query := range queries {
			name, _, _ := strings.Cut(query, "=")
			wantText(r.must("DELETE", path+"?"+query, nil, 400), name)
		}
		wantText(r.must("DELETE", path+"?tag=a;b", nil, 400), "query")
		wantText(r.must("DELETE", path, object{"tag": "b"}, 400), "belong in the query")
		wantText(r.must("DELETE", path, form("tag", "b"), 400), "belong in the query")
		wantText(r.must("DELETE", path+"/"+key+"?tag=b", nil, 400), "cache key")
		wantText(r.must("DELETE", path+"?route=none", nil, 404), "not found in workspace default")
	}

	out, err := newCLI(t).try("purge", "--route", "basic", "--prefix", t.TempDir(), "--admin_listen", strings.TrimPrefix(r.base, "http://"))
	if err == nil {
		t.Errorf("purge with a path in --prefix: got %q, want an error", out)
	}

	r.must("DELETE", "/proxy-cache?apikey=secret&tag=other", nil, 204)
	awaitEqual(t, "the audit log has the filter", true, func() any {
		return strings.Contains(string(r.must("GET", "/audit/requests?size=1000", nil, 200).body), `proxy-cache?tag=other"`)
	})
	r.want("Hit", "/basic/a", "/advanced/a")
}

func TestUpgradeFromReleasePurgesByFilter(t *testing.T) {
	released := releaseBinaries(t)
	r := newPurgeRig(t)
	r.addRoutePlugin("redis", "proxy-cache-advanced", object{"strategy": "redis", "redis": json.RawMessage(redistest.Start(t).Config())})
	r.catchUp()
	old := &purgeRig{cluster: r.cluster, n: r.newNode()}
	old.n.dir = released
	start := func() {
		old.n.start()
		old.n.awaitReady()
		r.awaitState(old.n, "applied")
	}
	start()
	for range 2 {
		r.cli().must("purge", "--tag", "a")
		r.want("Miss", "/redis/a")
		old.want("Hit", "/redis/a") // the two versions share their entries
		for _, rig := range []*purgeRig{r, old} {
			rig.want("Miss", "/basic/a", "/advanced/a")
			rig.want("Hit", "/basic/a", "/advanced/a", "/redis/a")
		}
	}

	// Each version purges what the other left in Redis.
	old.n.stop()
	r.cli().must("purge", "--route", "redis")
	start()
	old.want("Miss", "/redis/a")
	r.want("Hit", "/redis/a")
	r.cutOff()
	r.cli().must("purge", "--route", "redis")
	r.want("Miss", "/redis/a")
}

// The release purges while the node that stored a visitor's entry is cut off.
func TestUpgradeFromReleasePurgesAVisitorsEntry(t *testing.T) {
	released := releaseBinaries(t)
	r := newPurgeRig(t)
	r.addRoutePlugin("redis", "proxy-cache-advanced", object{"strategy": "redis", "redis": json.RawMessage(redistest.Start(t).Config())})
	r.catchUp()
	old := r.newNode()
	old.dir = released
	old.start()
	old.awaitReady()
	r.awaitState(old, "applied")
	r.cutOff()

	visit := func() http.Header { return r.n.get("/redis/a", headers{"Cookie", "s=1"}).header }
	key := visit().Get("X-Cache-Key")
	for _, c := range [][2]string{{"?tag=b", "Hit"}, {"/" + key, "Miss"}, {"?tag=a", "Miss"}, {"?route=redis", "Miss"}, {"?prefix=/redis", "Miss"}, {"", "Miss"}} {
		r.must("DELETE", "/proxy-cache-advanced"+c[0], nil, 204)
		if got := visit().Get("X-Cache-Status"); got != c[1] {
			t.Errorf("after DELETE %q: got %s, want %s", c[0], got, c[1])
		}
	}
}
