package routefilter

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestRewriteRedirects(t *testing.T) {
	const location, cookie, same = "Location", "Set-Cookie", ""
	list := List{{RouteFilters: &entity.RouteFilters{RewriteRedirects: new(true)}}}
	for _, c := range []struct{ client, upstream, header, value, want string }{
		{"/app/a", "/a", location, "/login?to=http://b//c#d", "/app/login?to=http://b//c#d"},
		{"/app", "/", location, "/", "/app/"},
		{"/app/", "/", location, "/apple", "/app/apple"},
		{"/app/", "/", location, "/app/login", same},
		{"/app/", "/", location, "login", same},
		{"/app/", "/", location, "?page=2", same},
		{"/app/", "/", location, "http://backend:3000?a", "/app/?a"},
		{"/app/", "/", location, "HTTP://Site.test:3000/a", "/app/a"},
		{"/app/", "/", location, "//site.test:8000/a", "/app/a"},
		{"/app/", "/", location, "http://192.0.2.1:81/a", "/app/a"},
		{"/app/", "/", location, "https://site.test/", "https://site.test/app/"},
		{"/app/", "/", location, "http://site.test:9000/a", same},
		{"/app/", "/", location, "https://login.test/a", same},
		{"/app/", "/", location, "myapp://site.test/a", same},
		{"/app/a", "/app/v2/a", location, "/app/v2/b", "/app/b"},
		{"/app/a", "/v2/a", location, "/v22", same},
		{"/ä/ö", "/%C3%B6", location, "/b", "/%C3%A4/b"},
		{"/a", "/base/a", location, "/base", "/"},
		{"/a", "/base/a", location, "/base//other.test", same},
		{"/a", "/a", location, `http://backend:3000/\other.test`, same},
		{"/app/a", "/a", "Refresh", "1,URL = 'http://backend:3000' b", "1,URL = '/app/' b"},
		{"/app/a", "/a", "Refresh", "1; /b?url=/c", "1; /app/b?url=/c"},
		{"/app/a", "/a", "Refresh", `1; url="`, same},
		{"/app/a", "/a", "Refresh", "1", same},
		{"/app/a", "/a", cookie, "path=/a;path=/b; Secure", "path=/a; Path=/app/b; Secure"},
		{"/app/a", "/a", cookie, "__Host-a=1; Path=/;", same},
		{"/a", "/base/a", cookie, "a=1; Path=/base", "a=1; Path=/"},
		{"/t;Secure/a", "/a", cookie, "a=1; Path=/b", "a=1; Path=/t%3BSecure/b"},
	} {
		for source, want := range map[pdk.Source]string{pdk.SourceUpstream: c.want, pdk.SourceExit: same} {
			x := &pdk.Exchange{Source: source, Tries: []pdk.Try{{Address: "192.0.2.1:81"}}}
			x.Request = pdk.Request{Path: c.client, Host: "site.test:8000", ForwardedHost: "site.test", ForwardedProto: "http"}
			x.Upstream = pdk.Upstream{Path: c.upstream, Scheme: "http", Host: "backend", Port: 3000, HostHeader: "site.test:8000"}
			x.Response.Header.Set(c.header, c.value)

			list.RewriteRedirects(x)
			if want == same {
				want = c.value
			}
			if got := x.Response.Header.Get(c.header); got != want {
				t.Errorf("%s to %s, source %d: %s became %s, want %s", c.client, c.upstream, source, c.value, got, want)
			}
		}
	}
}

func TestRedirectToTheGatewayStaysWithoutPreserveHost(t *testing.T) {
	const login = "http://site.test:8000/sso/login"
	x := &pdk.Exchange{}
	x.Request = pdk.Request{Path: "/app/a", Host: "site.test:8000", ForwardedHost: "site.test", ForwardedPort: 8000}
	x.Upstream = pdk.Upstream{Path: "/a", Scheme: "http", Host: "backend", Port: 3000}
	if got := clientLocation(x, login); got != login {
		t.Errorf("clientLocation(%q) = %q, want it unchanged", login, got)
	}
}

// An HTTPS upstream may redirect to the same URL for another reason than the client's scheme.
func TestRedirectToTheSameURL(t *testing.T) {
	for _, c := range []struct {
		method       string
		status       int
		cookie, want string
	}{
		{"GET", 301, "", "https://site.test/app/a"},
		{"POST", 308, "", "https://site.test/app/a"},
		{"POST", 303, "", "/app/a"},
		{"GET", 302, "a=1", "/app/a"},
		{"PUT", 201, "", "/app/a"},
	} {
		x := &pdk.Exchange{}
		x.Request = pdk.Request{Path: "/app/a", Host: "site.test", ForwardedHost: "site.test", ForwardedProto: "http"}
		x.Upstream = pdk.Upstream{Method: c.method, Path: "/a", Scheme: "https", Host: "backend", Port: 443}
		x.Response.Status = c.status
		x.Response.Header.Set("Set-Cookie", c.cookie)
		if got := clientLocation(x, "https://backend/a"); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestRewriteRedirectsDoesNotAllocate(t *testing.T) {
	x := &pdk.Exchange{}
	allocations := testing.AllocsPerRun(100, func() {
		x.Reset()
		x.Request.Path = "/app/a"
		x.Upstream = pdk.Upstream{Path: "/a", Host: "backend"}
		clientLocation(x, "http://backend/b")
		clientRefresh(x, "0; url=/b")
		clientCookie(x, "a=1; Path=/b")
	})
	if allocations > 0 {
		t.Errorf("%v allocations, want 0", allocations)
	}
}
