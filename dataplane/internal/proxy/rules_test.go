package proxy_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
)

func TestRewrites(t *testing.T) {
	g, url := newGateway(t, nil), pathServer(t)
	for _, c := range []struct{ rewrite, base, target, want string }{
		{`"path":"/one"`, "", "/a/b?x=%2F&y", "/one?x=%2F&y"},
		{`"path":"/one"`, "/base", "/a/b", "/base/one"},
		{`"prefix":"/a","replace_prefix":"/xyz"`, "", "/a/b%2Fc%20d%25?q", "/xyz/b%2Fc%20d%25?q"},
		{`"prefix":"/a/","replace_prefix":"/xyz/"`, "", "/a/b", "/xyz/b"},
		{`"prefix":"/a","replace_prefix":"/xyz"`, "", "/a", "/xyz"},
		{`"prefix":"/a","replace_prefix":"/xyz"`, "", "/a/", "/xyz/"},
		{`"prefix":"/a","replace_prefix":""`, "", "/a/b", "/b"},
		{`"prefix":"/a","replace_prefix":"/"`, "", "/a", "/"},
		{`"prefix":"/","replace_prefix":"/xyz"`, "", "/a", "/xyz/a"},
		{`"prefix":"/a","replace_prefix":"/xyz"`, "", "/ab", "/ab"},
		{`"prefix":"/a%20b","replace_prefix":"/c%20d"`, "", "/%61%20b/../a%20b/e", "/c%20d/e"},
		{`"regex":"(?i)^/a(/|$)(.*)","substitution":"/$2"`, "", "/A/b%2F%0A?q", "/b%2F?q"},
		{`"regex":"^/a(/|$)(.*)(x)?","substitution":"/$2$3"`, "", "/a", "/"},
		{`"regex":"^/a/(.*)","substitution":"$1"`, "", "/a/b", "/b"},
		{`"regex":"^/a/(.*)","substitution":"/x?p=$1"`, "", "/a/b&admin=1%20?q", "/x?p=b%26admin%3D1%20&q"},
		{`"regex":"^/a/(.*)","substitution":"/$1?"`, "", "/a/b?q", "/b"},
		{`"regex":"^/a/(.*)","substitution":"/x"`, "", "/b", "/b"},
		{`"regex":"^/a(.*)","substitution":"/public/$1"`, "", "/a../secret", "400"},
		{`"regex":"^/a(.*)","substitution":"/public/$1"`, "", "/a%2e%2E", "400"},
	} {
		g.serve(g.put("services", 1, `"url":%q`, url+c.base), g.put("routes", 1, `"paths":["/"],"service":1,"filters":{"rewrite":{%s}}`, c.rewrite))

		r := g.get(c.target)
		if r.StatusCode != http.StatusOK {
			r.body = r.Status[:3]
		}
		if r.body != c.want {
			t.Errorf("%s with %s: got %s, want %s", c.target, c.rewrite, r.body, c.want)
		}
	}
}

func TestPreservePath(t *testing.T) {
	g := newGateway(t, nil)
	url := pathServer(t)
	segments := []string{"", "a", ".", "%61", "%2f", "%7E%20+", "%C3%A4", "..", "%2e%2E", "..%2Fa"}
	climbing := segments[7:]
	for _, base := range []string{"", "/base"} {
		g.serve(g.put("services", 1, `"url":%q`, url+base),
			g.put("routes", 1, `"paths":["/"],"service":1,"strip_path":false,"filters":{"preserve_path":true}`))
		for _, first := range segments {
			for _, second := range segments {
				path := "/" + first + "/" + second + "?q"
				r := g.get(path)
				if first == "" || slices.Contains(climbing, first) || slices.Contains(climbing, second) {
					if r.StatusCode != http.StatusBadRequest {
						t.Errorf("%s: got %d, want 400", path, r.StatusCode)
					}
				} else if r.body != base+path {
					t.Errorf("got %s, want %s", r.body, base+path)
				}
			}
		}
	}
}

// A cache keeps apart the requests that only these filters make different.
func TestPreservedPathAndPortAreCachedApart(t *testing.T) {
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = w.Write([]byte(r.Header.Get("X-Forwarded-Host") + r.RequestURI))
	})
	g := newGateway(t, nil)
	g.serve(g.put("services", 1, `"url":%q`, url), g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory"}`),
		g.put("routes", 1, `"paths":["/"],"service":1,"strip_path":false,"filters":{"preserve_path":true,"forward_host_port":true}`))
	for _, host := range []string{"a:1", "a:2", "a"} {
		for _, path := range []string{"/a/b", "/a//b"} {
			r := g.do("GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nX-Forwarded-Host: forged\r\n\r\n")
			if r.body != host+path {
				t.Errorf("got %s, want %s", r.body, host+path)
			}
		}
	}
}

func TestRedirects(t *testing.T) {
	ports := map[uint16]uint16{}
	for port := range 1 << 16 {
		ports[uint16(port)] = 8080
	}
	g := newGateway(t, func(o *proxy.Options) { o.Ports = ports })

	for _, c := range []struct{ redirect, target, want string }{
		{`"host":"example.org"`, "/a/%7e%2f?x=%2F", "302 http://example.org:8080/a/%7e%2f?x=%2F"},
		{`"status_code":303`, "//other.example/", "303 http://example.com:8080//other.example/"},
		{`"status_code":308,"scheme":"https"`, "/a?", "308 https://example.com/a?"},
		{`"status_code":307,"scheme":"http"`, "/a", "307 http://example.com/a"},
		{`"status_code":301,"scheme":"https","port":8443`, "/a", "301 https://example.com:8443/a"},
		{`"port":80,"path":"/b"`, "/a?q", "302 http://example.com/b?q"},
		{`"port":443,"host":"::1"`, "/a", "302 http://[::1]:443/a"},
		{`"port":80,"prefix":"/a","replace_prefix":"/b"`, "/a/c%0D%0A%2F", "302 http://example.com/b/c%0D%0A%2F"},
	} {
		g.serve(g.put("routes", 1, `"paths":["/"],"filters":{"redirect":{%s}}`, c.redirect))
		r := g.get(c.target)
		if got := r.Status[:4] + r.Header.Get("Location"); got != c.want {
			t.Errorf("%s with %s: got %s, want %s", c.target, c.redirect, got, c.want)
		}

		explained, err := g.proxy.Explain(&explain.Request{Scheme: "http", Host: "example.com", Path: c.target})
		if err != nil || explained.Response.Location != c.want[4:] || explained.Response.Status != r.StatusCode {
			t.Errorf("%s with %s: explained as %+v, %v", c.target, c.redirect, explained, err)
		}
	}

	g.apply(g.put("plugins", 1, `"name":"key-auth","route":1`))
	if r := g.get("/a"); r.StatusCode != http.StatusUnauthorized {
		t.Errorf("got %s without a key, want 401 before the redirect", r.Status)
	}
}

func TestHeaderFiltersOfRouteAndBackend(t *testing.T) {
	g := newGateway(t, nil)
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		for name, values := range r.Header {
			w.Header()["Got-"+name] = values
		}
		w.Header().Set("Got-Host", r.Host)
		w.Header().Set("Secret", "1")
		w.Header().Set("Added", "upstream")
	})

	g.serve(
		g.put("services", 1, `"url":%q`, url),
		g.put("routes", 1, `"paths":["/"],"preserve_host":true,"filters":{"rewrite":{"host":"route"},
			"request_headers":{"set":[{"name":"a","value":"route"},{"name":"X-Forwarded-Proto","value":"https"}],"add":[{"name":"b","value":"$(route)"}],"remove":["c"]},
			"response_headers":{"add":[{"name":"added","value":"route"}],"remove":["secret","via"]}}`),
		g.put("route_backends", 1, `"route":1,"service":1,"filters":{"rewrite":{"host":"backend"},
			"request_headers":{"add":[{"name":"A","value":"backend"}]},"response_headers":{"set":[{"name":"Server","value":"backend"}]}}`),
	)

	r := g.get("/", "A: 1", "A: 2", "B: client", "C: 1", "c: 2", "Connection: a, b2")
	want := map[string]string{
		"Got-A": "route,backend", "Got-B": "client,$(route)", "Got-C": "", "Got-X-Forwarded-Proto": "https", "Got-Host": "backend",
		"Added": "upstream,route", "Secret": "", "Via": "", "Server": "backend",
	}
	got := map[string]string{}
	for name := range want {
		got[name] = strings.Join(r.Header.Values(name), ",")
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
