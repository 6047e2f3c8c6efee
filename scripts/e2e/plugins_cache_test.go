package e2e

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/protocols/redis/redistest"
)

// proxy-cache caches responses, and its Admin API endpoints reach the nodes' caches over the cluster
// connection.
func TestProxyCache(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	n, other := c.nodes[0], c.nodes[1]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	plugin := c.must("POST", "/plugins", object{
		"name": "proxy-cache",
		"config": object{
			"strategy":      "memory",
			"content_type":  []string{"application/json"},
			"cache_ttl":     300,
			"cache_control": true,
			"vary_headers":  []string{"x-vary"},
		},
	}, 201).text("id")

	for _, n := range c.nodes {
		eventually(t, waitTimeout, func() error {
			if n.try("POST", "/one", "x").header.Get("X-Cache-Status") != "Bypass" {
				return fmt.Errorf("no proxy-cache yet")
			}
			return nil
		}, n.program)
	}

	status := func(r *response) string { return r.header.Get("X-Cache-Status") }
	fresh := headers{"X-Cache-Control", "max-age=300"} // with cache_control, a response must state its lifetime
	miss, hit := n.get("/one/a", fresh), n.get("/one/a", fresh)
	if status(miss) != "Miss" || status(hit) != "Hit" || string(miss.body) != string(hit.body) {
		t.Errorf("first %q, second %q, bodies\n%s\n%s", status(miss), status(hit), miss.body, hit.body)
	}
	key := hit.header.Get("X-Cache-Key")
	if len(key) != 64 || key != miss.header.Get("X-Cache-Key") {
		t.Errorf("X-Cache-Key = %q and %q", miss.header.Get("X-Cache-Key"), key)
	}
	if age, err := strconv.Atoi(hit.header.Get("Age")); err != nil || age < 0 || age > 60 {
		t.Errorf("Age = %q", hit.header.Get("Age"))
	}

	if got := status(n.get("/one/a", fresh, headers{"X-Vary", "2"})); got != "Miss" {
		t.Errorf("another value of a vary header: %q", got)
	}
	if got := status(n.get("/one/a", fresh, headers{"Cache-Control", "min-fresh=100000"})); got != "Refresh" {
		t.Errorf("min-fresh: %q", got)
	}
	if got := status(n.get("/one/private", headers{"X-Cache-Control", "private"})); got != "Bypass" {
		t.Errorf("a private answer: %q", got)
	}
	if got := status(n.get("/one/a", fresh)); got != "Hit" {
		t.Errorf("after the refresh: %q", got)
	}
	n.must("GET", "/one/unknown", nil, 504, headers{"Cache-Control", "only-if-cached"})

	// Each node has its own cache, and the Admin API reaches all of them.
	c.get("/proxy-cache/" + key)
	c.get("/proxy-cache/" + plugin + "/caches/" + key)
	c.must("GET", "/proxy-cache/"+plugin+"/caches/0000", nil, 404)

	c.must("DELETE", "/proxy-cache/"+plugin+"/caches/"+key, nil, 204)
	c.must("GET", "/proxy-cache/"+key, nil, 404)
	if got := status(n.get("/one/a", fresh)); got != "Miss" {
		t.Errorf("after DELETE of the key: %q", got)
	}
	if got := status(other.get("/one/a", fresh)); got != "Miss" {
		t.Errorf("first call at the other node: %q", got)
	}

	c.must("DELETE", "/proxy-cache", nil, 204)
	for i, n := range c.nodes {
		if got := status(n.get("/one/a", fresh)); got != "Miss" {
			t.Errorf("node %d after DELETE of everything: %q", i+1, got)
		}
	}
}

func TestSharedCacheWithTransformer(t *testing.T) {
	t.Parallel()
	redis := redistest.Start(t)
	pads := map[string]string{"/small": "x", "/large": strings.Repeat("x", 9<<20)}
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Set-Cookie", "session=1")
		w.Header().Set("Cache-Control", "public")
		var out io.Writer = w
		if r.Header.Get("Accept-Encoding") == "gzip" {
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			defer func() { _ = z.Close() }()
			out = z
		}
		_, _ = io.WriteString(out, `{"pad":"`+pads[r.URL.Path]+`","secret":1,"l":[]}`)
	}))
	defer up.Close()

	c := newCluster(t, 0)
	nodes := []*node{c.addNode(), c.addNode()}
	c.addService("one", up.URL, "/one")
	id := c.addRoutePlugin("one", "proxy-cache-advanced", object{"strategy": "redis", "redis": json.RawMessage(redis.Config())}).text("id")
	c.addRoutePlugin("one", "response-transformer", object{"remove": object{"json": []string{"secret"}}, "append": object{"json": []string{"l:x"}}})

	for path, pad := range pads {
		for _, encoding := range []string{"gzip", "identity"} {
			for i, status := range []string{"Miss", "Hit"} {
				r := nodes[i].get("/one"+path, headers{"Accept-Encoding", encoding})
				if r.header.Get("X-Cache-Status") != status || (r.header.Get("Set-Cookie") == "") != (i == 1) ||
					string(r.body) != `{"pad":"`+pad+`","l":["x"]}` {
					t.Errorf("%s %s %s: got %v %.60q", path, encoding, status, r.header, r.body)
				}
			}
		}
	}

	key := nodes[0].get("/one/small").header.Get("X-Cache-Key")
	c.must("POST", "/workspaces", object{"name": "team"}, 201)
	c.must("GET", "/team/proxy-cache-advanced/"+key, nil, 404)
	c.must("DELETE", "/team/proxy-cache-advanced", nil, 204)
	c.get("/proxy-cache-advanced/" + key)

	c.must("DELETE", "/proxy-cache-advanced/"+id+"/caches/"+key, nil, 204)
	c.must("GET", "/proxy-cache-advanced/"+key, nil, 404)
	c.must("DELETE", "/proxy-cache-advanced", nil, 204)
	if left, err := redis.Do("DBSIZE"); left != int64(0) {
		t.Errorf("%v keys are left after the purge, %v", left, err)
	}
}

func TestCacheStoresWasmOutput(t *testing.T) {
	t.Parallel()
	on := []string{"--wasm=on", "--wasm_filters_path", buildFilters(t, "probe")}
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"a":1}`)
	}))
	defer up.Close()
	c := newCluster(t, 0, on...)
	n := c.addNode(on...)
	c.addService("one", up.URL, "/one")
	c.must("POST", "/routes/one/filter-chains", object{"filters": []any{object{"name": "probe", "config": "body upper"}}}, 201,
		waitForAll, headers{"X-Sluice-Wait-Timeout", "120"}) // the node compiles the filter
	n.awaitResponse("/one", 200, `"A"`)
	c.addRoutePlugin("one", "proxy-cache", object{"strategy": "memory"})
	c.addRoutePlugin("one", "response-transformer", object{"append": object{"json": []string{"l:x"}}})
	for _, status := range []string{"Miss", "Hit"} {
		if r := n.get("/one"); r.header.Get("X-Cache-Status") != status || string(r.body) != `{"A":1,"l":["x"]}` {
			t.Errorf("%s: got %v %s", status, r.header, r.body)
		}
	}
}

func TestStatusNamesTheCacheThatCookiesKeepFromHits(t *testing.T) {
	t.Parallel()
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, strings.Repeat("the same page\n", 10_000))
	}))
	defer site.Close()
	c := newCluster(t, 1)
	c.addService("site", site.URL, "/")
	c.must("POST", "/routes/site/plugins", object{"name": "proxy-cache", "config": object{"strategy": "memory"}}, 201, waitForAll)

	visitUntil := func(reported bool) {
		for id := range 100 {
			c.nodes[0].get("/", headers{"Cookie", fmt.Sprint("_ga=", id)})
		}
		awaitEqual(t, "the link to the recipe", reported, func() any {
			return strings.Contains(c.cli().must("status"), "#a-site-that-ignores-its-cookies")
		})
	}
	visitUntil(true)
	removeCookies := object{"remove": object{"headers": []string{"Cookie"}}}
	c.must("POST", "/routes/site/plugins", object{"name": "request-transformer", "config": removeCookies}, 201, waitForAll)
	visitUntil(false)
}
