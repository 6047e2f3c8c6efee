package proxy_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// redirectingBackend redirects to the URL in X-To, in which HOST is the Host that it got.
func redirectingBackend(t *testing.T) *url.URL {
	t.Helper()
	address, err := url.Parse(testServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Location", strings.ReplaceAll(r.Header.Get("X-To"), "HOST", r.Host))
		w.WriteHeader(http.StatusMovedPermanently)
	})))
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func TestRedirectToTheUpstreamsOwnHost(t *testing.T) {
	t.Parallel()
	backend := redirectingBackend(t)
	g := newRedirectGateway(t)
	const shop, stays = `"paths":["/shop"]`, ""
	for _, c := range []struct{ route, scheme, to, want string }{
		{shop, "http", "http://HOST/api/items/", "/shop/items/"},
		{shop, "http", "//HOST/api?next=http://HOST/a#b", "/shop?next=http://" + backend.Host + "/a#b"},
		{shop, "https", "https://HOST/api/items/", "/shop/items/"},
		{shop + `,"strip_path":false`, "http", "http://HOST/api/shop/items/", "/shop/items/"},
		{shop + `,"filters":{"rewrite":{"host":"orders"}}`, "http", "http://orders/api/a", "/shop/a"},
		{shop + `,"filters":{"rewrite":{"host":"orders"}}`, "http", "http://orders:" + backend.Port() + "/api/a", "/shop/a"},
		{shop + `,"filters":{"rewrite_redirects":true}`, "http", "http://HOST/api/api/a", "/shop/api/a"},

		{shop, "http", "/api/items/", stays},
		{shop, "http", "http://HOST/login", stays},
		{shop, "http", "http://HOST/api-docs", stays},
		{shop, "http", "http://HOST/api/../login", stays},
		{shop, "http", "http://127.0.0.1/api/a", stays},
		{shop, "http", "http://127.0.0.1:1/api/a", stays},
		{shop, "http", "http://HOST@login.test/api/a", stays},
		{shop, "http", "https://login.test/api/a?next=http://HOST/api/a", stays},
		{shop, "http", "ftp://HOST/api/a", stays},
		{shop, "http", "https://HOST/api/items/", stays},
		{shop, "https", "https://HOST/api/items", stays},
		{shop + `,"strip_path":false`, "http", "http://HOST/api//login.test", stays},
		{shop + `,"preserve_host":true`, "http", "http://example.com/api/a", stays},
		{shop + `,"filters":{"rewrite":{"host":"example.com"}}`, "http", "http://example.com/api/a", stays},
		{shop + `,"filters":{"rewrite_redirects":false}`, "http", "http://HOST/api/a", stays},
		{shop + `,"filters":{"ingress_nginx":{"forwarded_for":"replace"}}`, "http", "http://HOST/api/a", stays},
	} {
		g.serve(g.put("services", 1, `"url":"%s/api"`, backend), g.put("routes", 1, `%s,"service":1`, c.route))
		want := c.want
		if want == stays {
			want = strings.ReplaceAll(c.to, "HOST", backend.Host)
		}
		if got := g.get("/shop/items", "X-Forwarded-Proto: "+c.scheme, "X-To: "+c.to).Header.Get("Location"); got != want {
			t.Errorf("%s, over %s, %s: got %q, want %q", c.route, c.scheme, c.to, got, want)
		}
	}
}

func TestOwnRedirectLeadsToThePageThatWasMeant(t *testing.T) {
	t.Parallel()
	backend := redirectingBackend(t)
	g := newRedirectGateway(t)
	g.serve(
		g.put("services", 1, `"url":"%s"`, backend),
		g.put("routes", 1, `"paths":["/docs"],"service":1`),
		g.put("routes", 2, `"paths":["/fixed"],"service":1`),
		g.put("plugins", 1, `"name":"request-transformer","route":2,"config":{"replace":{"uri":"/items"}}`),
	)
	for _, c := range []struct{ path, to, want string }{
		{"/docs/docs", "/docs/", "/docs/docs/"},
		{"/docs/a", "/docs/a/", "/docs/a/"},
		{"/docs/a", "/a", "/docs/a"},
		{"/fixed/", "/items/", backend.String() + "/items/"},
	} {
		if got := g.get(c.path, "X-To: http://HOST"+c.to).Header.Get("Location"); got != c.want {
			t.Errorf("%s, redirected to %s: got %q, want %q", c.path, c.to, got, c.want)
		}
	}
}

func TestCachedRedirectOfATarget(t *testing.T) {
	t.Parallel()
	g := newRedirectGateway(t)
	g.serve(
		g.put("upstreams", 1, `"name":"pool"`),
		g.put("targets", 1, `"upstream":{"id":%q},"target":%q`, numberedID(1), redirectingBackend(t).Host),
		g.put("services", 1, `"host":"pool"`),
		g.put("routes", 1, `"paths":["/shop"],"service":1`),
		g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory"}`),
	)
	for _, want := range []string{"Miss /shop/items/", "Hit /shop/items/"} {
		h := g.get("/shop/items", "X-To: http://HOST/items/").Header
		if got := fmt.Sprint(h.Get("X-Cache-Status"), " ", h.Get("Location")); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
