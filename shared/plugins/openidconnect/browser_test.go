package openidconnect_test

import (
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// withCallback completes the four fields of the shortest login.
const withCallback = `"redirect_uri":["http://proxy.test/callback"],`

const acceptHTML = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"

// asPage returns r as a browser sends it for a page on a plain HTTP host, without Sec-Fetch-Mode.
func asPage(r pdktest.Request) pdktest.Request {
	r.Header = append(r.Header, [2]string{"Accept", acceptHTML}, [2]string{"User-Agent", "Mozilla/5.0"})
	return r
}

// browse follows redirects like a browser whose user is logged in at the provider. It returns the last response,
// and how often the provider was visited. drop names a cookie prefix that the browser refuses, or is "".
func (g *gateway) browse(r pdktest.Request, drop string) (result *pdktest.Result, logins int) {
	g.provider.t.Helper()
	for range 20 {
		result = g.do(asPage(r))
		maps.DeleteFunc(g.jar, func(name, _ string) bool { return drop != "" && strings.HasPrefix(name, drop) })
		switch location := result.Get("Location"); {
		case result.Status != 302:
			return result, logins
		case strings.HasPrefix(location, g.provider.URL):
			logins++
			r = g.provider.approve(result)
		default:
			r = get(must(url.Parse(location)).RequestURI())
		}
	}
	g.provider.t.Fatal("the browser loops")
	return nil, 0
}

// expectPage checks which URL the upstream gets in the end, and after how many logins.
func (g *gateway) expectPage(r pdktest.Request, want string, wantLogins int) {
	g.provider.t.Helper()
	result, logins := g.browse(r, "")
	if result.Upstream.URL != want || logins != wantLogins {
		g.provider.t.Errorf("the upstream got %q after %d logins, want %q after %d: %s", result.Upstream.URL, logins, want, wantLogins, result.Body)
	}
}

func retryLink(page *pdktest.Result) string {
	link := regexp.MustCompile(`href="([^"]*)"`).FindStringSubmatch(page.Body)
	if link == nil {
		return "no link in " + page.Body
	}
	return html.UnescapeString(link[1])
}

func TestShortestLogin(t *testing.T) {
	p := newProvider(t)
	for _, config := range []string{``, withCallback, withCallback + `"login_action":"redirect"`, withCallback + `"login_tokens":["access_token"]`} {
		g := p.gateway(config).withCookies(cookieJar{"session": "the application's"})
		back := g.expect(302, asPage(p.approve(g.expect(302, asPage(get("/shop?code=SAVE10&state=CA"))))))
		assertEqual(t, back.Get("Location"), "http://proxy.test/shop?code=SAVE10&state=CA")
		page := g.expect(200, asPage(get("/shop?code=SAVE10&state=CA")))
		assertEqual(t, page.Upstream.URL+" "+page.Upstream.Get("Cookie"), "/shop?code=SAVE10&state=CA session=the application's")

		p.gateway(`"groups_required":["admins"],`+config).withCookies(g.jar).expect(403, home)
		g.expect(200, home)
	}
}

func TestLoginWithoutSessionProxiesTheCallback(t *testing.T) {
	p := newProvider(t)
	for _, config := range []string{`"auth_methods":["authorization_code"]`, `"disable_session":["authorization_code"]`} {
		p.gateway(config).withCookies(cookieJar{}).expectPage(get("/page?a=1"), "/page?a=1", 1)
	}
}

func TestOnlyPagesAreSentToTheLogin(t *testing.T) {
	g := newProvider(t).gateway(withCallback)
	for name, c := range map[string]struct {
		status int
		header []string
	}{
		"curl":                {302, []string{"Accept", "*/*"}},
		"page":                {302, []string{"Sec-Fetch-Mode", "navigate", "Accept", acceptHTML}},
		"download":            {302, []string{"Sec-Fetch-Mode", "navigate", "Referer", "http://proxy.test/"}},
		"iframe":              {302, []string{"Sec-Fetch-Mode", "navigate", "Sec-Fetch-Dest", "iframe", "Accept", acceptHTML}},
		"service worker":      {302, []string{"Sec-Fetch-Mode", "same-origin", "Accept", acceptHTML}},
		"link on plain HTTP":  {302, []string{"Referer", "http://proxy.test/", "Accept", acceptHTML}},
		"fetch":               {401, []string{"Sec-Fetch-Mode", "cors", "Accept", "*/*"}},
		"fetch of HTML":       {401, []string{"Sec-Fetch-Mode", "cors", "Accept", acceptHTML}},
		"same-origin fetch":   {401, []string{"Sec-Fetch-Mode", "same-origin", "Accept", "*/*"}},
		"image":               {401, []string{"Sec-Fetch-Mode", "no-cors", "Accept", "image/*"}},
		"fetch on plain HTTP": {401, []string{"Referer", "http://proxy.test/", "Accept", "*/*"}},
		"WebSocket":           {401, []string{"Upgrade", "websocket", "Connection", "Upgrade"}},
		"XMLHttpRequest":      {401, []string{"X-Requested-With", "XMLHttpRequest"}},
	} {
		r := g.do(get("/", c.header...))
		if r.Status != c.status || (c.status == 401 && r.Body+r.Get("Set-Cookie") != `{"message":"Unauthorized"}`) {
			t.Errorf("%s: status %d, body %s, cookie %q; want %d", name, r.Status, r.Body, r.Get("Set-Cookie"), c.status)
		}
	}
}

func TestOldCallbacks(t *testing.T) {
	for _, config := range []string{``, withCallback, withCallback + `"response_mode":"form_post"`, withCallback + `"session_secret":"s"`} {
		p := newProvider(t)
		g := p.gateway(config).withCookies(cookieJar{})
		atProvider := g.expect(302, asPage(get("/page?a=1")))

		p.advanceClock(601)
		g.expectPage(p.approve(atProvider), "/page?a=1", 1) // the provider's page was left open

		g = g.withCookies(cookieJar{})
		atProvider = g.expect(302, asPage(get("/page?a=1")))
		callback := p.approve(atProvider)
		g.expectPage(callback, "/page?a=1", 0)
		g.expectPage(callback, "/page?a=1", 0)              // a reload
		g.expectPage(p.approve(atProvider), "/page?a=1", 0) // the Back button
		delete(g.jar, "sluice_session")
		g.expectPage(p.approve(atProvider), "/page?a=1", 1)

		// In another browser, the bookmark's page is unknown.
		top := "/"
		if config == "" {
			top = "/page"
		}
		g.withCookies(cookieJar{}).expectPage(p.approve(atProvider), top, 1)
	}
}

func TestLoginCookieOutlivesTheLogin(t *testing.T) {
	p := newProvider(t)
	g := p.gateway(withCallback).withCookies(cookieJar{})
	start := g.expect(302, asPage(home))
	first := must(http.ParseSetCookie(start.Get("Set-Cookie")))
	assertEqual(t, first.MaxAge, 86400)
	cookies := g.expect(302, asPage(p.approve(start))).Exchange.Response.Header.Values(nil, "Set-Cookie")
	assertContains(t, strings.Join(cookies, "\n"), first.Name+"="+first.Value, "Max-Age=2592000")

	// Without HTTPS, Chrome sends only a new cookie with the provider's POST.
	assertContains(t, p.gateway(`"response_mode":"form_post"`).expect(302, asPage(home)).Get("Set-Cookie"), "Max-Age=600")
}

func TestBrowserNeverLoops(t *testing.T) {
	for name, c := range map[string]struct {
		config, drop, explanation string
		refusal                   object
	}{
		"no cookies":        {drop: "authorization", explanation: "blocks the cookies"},
		"no session cookie": {drop: "sluice_session", explanation: "did not reach this page"},
		"no session":        {config: `"login_action":"redirect","auth_methods":["authorization_code"]`, explanation: "did not reach this page"},
		"refused codes":     {refusal: object{"status": 400, "error": "invalid_grant"}, explanation: "not valid"},
	} {
		for _, callback := range []string{``, withCallback} {
			t.Run(name+" "+callback, func(t *testing.T) {
				p := newProvider(t)
				p.refusal = c.refusal
				g := p.gateway(callback + c.config).withCookies(cookieJar{})
				next := get("/page?a=1")
				for range 2 { // the link grants two attempts again
					page, logins := g.browse(next, c.drop)
					assertEqual(t, fmt.Sprint(page.Status, logins), "401 2")
					assertContains(t, page.Body, c.explanation, page.Exchange.ID)
					next = get(must(url.Parse(retryLink(page))).RequestURI())
				}
			})
		}
	}
}

func TestLoginsInQuickSuccession(t *testing.T) {
	p, cookies := newProvider(t), cookieJar{}
	for i := range 4 {
		path := fmt.Sprint("/app", i)
		p.gateway(`"session_audience":"`+path+`"`).withCookies(cookies).expectPage(get(path), path, 1)
	}
	g := p.gateway(`"logout_query_arg":"out"`).withCookies(cookies)
	for range 4 {
		g.expectPage(home, "/", 1)
		g.expect(302, post("/?out", ""))
	}
}

func TestFormPostAfterExpiry(t *testing.T) {
	g := newProvider(t).gateway(withCallback)
	for referer, want := range map[string]string{
		"http://proxy.test/edit?id=1":  "/edit?id=1",
		"http://proxy.test//evil.test": "/evil.test",
		"http://other.test/edit":       "/save",
		"":                             "/save",
	} {
		form := post("/save", "a=1")
		form.Header = append(form.Header, [2]string{"Referer", referer})
		g.withCookies(cookieJar{}).expectPage(form, want, 1)
	}
}

func TestStrictCookieReturnsWithAPage(t *testing.T) {
	page, _ := newProvider(t).gateway(`"session_cookie_same_site":"Strict"`).withCookies(cookieJar{}).browse(get("/page"), "")
	assertContains(t, page.Body, `content="0;url=http://proxy.test/page"`)
}

func TestOneCookieDomain(t *testing.T) {
	p := newProvider(t)
	g := p.gateway(`"redirect_uri":["http://login.app.test/callback"],"session_cookie_domain":"app.test"`)
	for host, want := range map[string]string{"wiki.app.test": "wiki.app.test", "evilapp.test": "login.app.test"} {
		browser := g.withCookies(cookieJar{})
		start := browser.expect(302, pdktest.Request{Host: host, Path: "/page"})
		assertContains(t, start.Get("Set-Cookie"), "; Domain=app.test")
		assertEqual(t, browser.expect(302, p.approve(start)).Get("Location"), "http://"+want+"/page")
	}
}

func TestErrorPage(t *testing.T) {
	p := newProvider(t)
	g := p.gateway(withCallback).withCookies(cookieJar{})
	g.login(200, home)
	guarded := p.gateway(withCallback + `"groups_required":["admins"],"forbidden_error_message":"<b>No</b>"`).withCookies(g.jar)

	page := guarded.expect(403, asPage(get("/admin")))
	assertContains(t, page.Body, "<h1>&lt;b&gt;No&lt;/b&gt;</h1>", "has no access", page.Exchange.ID)
	assertContains(t, page.Exchange.Ending.Reason, "groups_required")
	assertEqual(t, strings.Contains(page.Body, "admins"), false)

	// Only browsers get the page.
	assertEqual(t, guarded.expect(403, get("/admin", "Accept", "text/html, image/gif, */*; q=.2", "User-Agent", "Java/21")).Body, `{"message":"<b>No</b>"}`)
	assertEqual(t, p.gateway(`"auth_methods":["bearer"]`).expect(401, asPage(home)).Body, `{"message":"Unauthorized"}`)

	withTemplate := guarded.withCookies(g.jar)
	withTemplate.prepare = func(x *pdk.Exchange) {
		x.Errors = new(pdk.ErrorTemplates)
		_ = x.Errors.Set(pdk.ErrorHTML, "<p>%s")
	}
	assertEqual(t, withTemplate.expect(403, asPage(home)).Body, "<p>&lt;b&gt;No&lt;/b&gt;")

	// The link leads to a new login, which brings the user's new groups.
	p.accessClaims = object{"groups": []string{"admins"}}
	guarded.expectPage(p.approve(&pdktest.Result{Header: [][2]string{{"Location", retryLink(page)}}}), "/admin", 0)
}

func TestRetryLinkStaysOnTheSite(t *testing.T) {
	g := newProvider(t).gateway(`"auth_methods":["session"]`)
	for target, want := range map[string]string{
		"//evil.test/a":     "/evil.test/a",
		`/\evil.test`:       "/evil.test",
		`/a?q="><script>'&`: `/a?q="><script>'&`,
	} {
		page := g.expect(401, asPage(get(target, "X-Forwarded-Path", "//evil.test")))
		assertEqual(t, retryLink(page), want)
		assertEqual(t, strings.Contains(page.Body, "<script"), false)
	}
}

func TestPrefetchDoesNotLogOut(t *testing.T) {
	g := newProvider(t).gateway(`"logout_uri_suffix":"/logout","logout_methods":["GET"]`).withCookies(cookieJar{})
	g.login(200, home)
	g.expect(400, get("/logout", "Sec-Purpose", "prefetch;prerender"))
	g.expect(200, home)
}

func TestCookieClashIsReported(t *testing.T) {
	p := newProvider(t)
	for config, want := range map[string]bool{``: false, `"session_cookie_name":"session"`: true} {
		g := p.gateway(config)
		x := g.NewExchange(bearer(p.token(nil)))
		var notes []string
		x.CollectNotes(&notes)
		pdktest.Run(t, x, g.chain, func(*pdk.Exchange) pdktest.Response {
			return pdktest.Response{Header: [][2]string{{"Set-Cookie", "session=1; Path=/"}}}
		})
		assertEqual(t, strings.Contains(strings.Join(notes, "\n"), "session_cookie_name"), want)
	}
}

func TestOtherCookieNameIsReported(t *testing.T) {
	p, jar := newProvider(t), cookieJar{}
	callback, page := p.gateway(withCallback+`"session_cookie_name":"session"`).withCookies(jar), p.gateway(withCallback).withCookies(jar)
	for range 2 {
		callback.expect(302, asPage(p.approve(page.expect(302, asPage(home)))))
	}
	assertContains(t, page.expect(401, asPage(home)).Exchange.Ending.Reason, "session_cookie_name")
}
