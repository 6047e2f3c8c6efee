package openidconnect_test

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"html"
	"maps"
	"net/url"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestConcurrentLogins(t *testing.T) {
	p, cookies := newProvider(t), cookieJar{}
	g := p.gateway(``)
	// All requests are sent before the first response arrives, so none has a cookie.
	start := func(r pdktest.Request) *pdktest.Result {
		tab := g.withCookies(cookieJar{})
		defer maps.Copy(cookies, tab.jar)
		return tab.expect(302, r)
	}
	var tabs []*pdktest.Result
	for i := range 20 {
		tabs = append(tabs, start(get(fmt.Sprint("/", i), "Accept", "text/html")))
	}
	for range 300 {
		start(get("/image", "Accept", "*/*"))
	}
	browser := g.withCookies(cookies)
	for range 50 {
		browser.expect(302, get("/", "Accept", "text/html"))
	}
	if size := len(fmt.Sprint(cookies)); size > 3000 {
		t.Errorf("%d bytes of login cookies", size)
	}
	for i, tab := range tabs {
		assertEqual(t, browser.expect(302, p.approve(tab)).Get("Location"), fmt.Sprint("http://proxy.test/", i))
	}
	assertEqual(t, browser.expect(200, home).Upstream.Get("Cookie"), "")
}

func TestReloadedCallback(t *testing.T) {
	test := func(_ *testing.T, p *provider, config string) {
		g := p.gateway(config).withCookies(cookieJar{})
		callback := p.approve(g.expect(302, home))
		g.finish(200, callback)
		assertEqual(t, g.finish(200, callback).Upstream.URL, "/")
		p.expectCalls("/token", 1)
	}
	t.Run("cookie", func(t *testing.T) { test(t, newProvider(t), ``) })
	t.Run("redis", func(t *testing.T) {
		testkit.Integration(t)
		test(t, newProvider(t), startRedisStorage(t))
	})
}

// dashboardLink returns text of the given length that compresses like a link to a dashboard.
func dashboardLink(length int) string {
	var b strings.Builder
	for b.Len() < length {
		fmt.Fprintf(&b, "(meta:(disabled:!f,key:host.name),query:(match_phrase:(host.name:%s))),", rand.Text()[:16])
	}
	return b.String()[:length]
}

func randomText(length int) string {
	data := make([]byte, length)
	_, _ = rand.Read(data)
	return base64.RawURLEncoding.EncodeToString(data)[:length]
}

func TestLongQuery(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1)
	g := newProvider(t).gateway(`"login_action":"upstream"`)
	for query, kept := range map[string]bool{
		randomText(400): true, randomText(1700): true, randomText(4000): false, dashboardLink(1000): true, dashboardLink(4096): true,
	} {
		target := "/page?q=" + query
		assertEqual(t, g.withCookies(cookieJar{}).login(200, get(target)).Upstream.URL == target, kept)
	}
}

func TestReturnToLongURL(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1)
	g := newProvider(t).gateway(`"redirect_uri":["http://proxy.test/callback"]`)
	for _, target := range []string{"/" + dashboardLink(4096), "/page?a='&q=" + dashboardLink(4096), "/" + dashboardLink(2000) + "?q=" + dashboardLink(2000)} {
		browser := g.withCookies(cookieJar{})
		page := browser.login(200, get(target)).Body
		if !strings.Contains(page, `content="0;url=http://proxy.test`+html.EscapeString(target)+`"`) {
			t.Errorf("the page does not lead to %.40s: %.200s", target, page)
		}
		browser.expect(200, get(target))
	}
	// The size of the session cookie decides between a Location header and a page.
	for length := 400; length < 3200; length += 100 {
		browser := g.withCookies(cookieJar{})
		target := "/page?q=" + dashboardLink(length)
		result := browser.do(g.provider.approve(browser.expect(302, get(target))))
		assertEqual(t, strings.Contains(fmt.Sprintf("%s%s", result.Get("Location"), result.Body), target), true)
	}
}

func TestKeycloakAsksToRestartLogin(t *testing.T) {
	p := newProvider(t)
	g := p.gateway(``).withCookies(cookieJar{})
	expired := func(r *pdktest.Result) pdktest.Request {
		return get("/page?error=temporarily_unavailable&error_description=authentication_expired&state=" +
			must(url.Parse(r.Get("Location"))).Query().Get("state"))
	}
	again := g.expect(302, expired(g.expect(302, get("/page?a=1"))))
	g.expect(401, expired(again))
	assertEqual(t, g.finish(200, p.approve(again)).Upstream.URL, "/page?a=1")
}
