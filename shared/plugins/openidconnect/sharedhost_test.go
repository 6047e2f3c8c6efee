package openidconnect_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect"
)

const withLogout = `"logout_query_arg":"out",`

var logOut = post("/?out", "")

// sessionCookies returns the sorted names of the jar's cookies, apart from login cookies.
func (j cookieJar) sessionCookies() string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(j)), func(name string) bool { return strings.HasPrefix(name, "authorization_") })
	return strings.Join(names, " ")
}

func (j cookieJar) closeBrowser() {
	maps.DeleteFunc(j, func(name, _ string) bool { return strings.HasPrefix(name, "sluice_session") })
}

func TestLoginsOnOneHost(t *testing.T) {
	for _, difference := range []string{`"client_id":["%s"]`, `"session_audience":"%s"`, `"session_secret":"%s"`, `"token_endpoint":"$IDP/token?%s"`} {
		for _, remember := range []bool{false, true} {
			t.Run(fmt.Sprint(difference, remember), func(t *testing.T) {
				p, jar := newProvider(t), cookieJar{"theme": "dark"}
				route := func(name string) *gateway {
					return p.gateway(withLogout + fmt.Sprintf(difference+`,"session_remember":%t`, name, remember)).withCookies(jar)
				}
				tokens := map[string]string{}
				logIn := func(name string) { tokens[name] = route(name).login(200, get("/"+name)).Upstream.Get("Authorization") }
				expectAll := func() {
					t.Helper()
					for name, token := range tokens {
						sent := route(name).expect(200, home).Upstream
						assertEqual(t, sent.Get("Cookie")+" "+sent.Get("Authorization"), "theme=dark "+token)
					}
				}

				for _, name := range []string{"a", "b", "c"} {
					logIn(name)
				}
				expectAll()
				p.advanceClock(100)
				expectAll()
				if remember {
					jar.closeBrowser()
					expectAll()
				}

				for _, name := range []string{"a", "b", "c"} {
					for range 2 { // the second time, the browser has only the cookies of others
						route(name).expect(302, logOut)
					}
					route(name).expect(302, home)
					delete(tokens, name)
					expectAll()
				}
				assertEqual(t, jar.sessionCookies(), "theme")
			})
		}
	}
}

// Data planes of 0.11.0 read only the stored name.
func TestOneLoginKeepsThePlainNames(t *testing.T) {
	p := newProvider(t)
	for _, config := range []string{``, `"session_bind":["ip"]`} {
		g := p.gateway(`"session_remember":true,` + config).withCookies(cookieJar{})
		g.login(200, home)
		p.advanceClock(8 * 24 * 3600)
		g.login(200, home)

		callback := p.approve(g.withCookies(cookieJar{}).expect(302, home))
		callback.Client = "192.0.2.1"
		g.browse(callback, "") // a second login, although the first is still valid
		moved := g.withCookies(g.jar)
		moved.prepare = func(x *pdk.Exchange) { x.Request.Client = g.NewExchange(callback).Request.Client }
		moved.browse(home, "")
		assertEqual(t, g.jar.sessionCookies(), "sluice_remember sluice_session")
	}
}

func TestChosenCookieNameIsObeyed(t *testing.T) {
	p, jar := newProvider(t), cookieJar{}
	for _, audience := range []string{"a", "b"} {
		p.gateway(`"session_cookie_name":"sid","session_audience":"`+audience+`"`).withCookies(jar).login(200, home)
	}
	assertEqual(t, jar.sessionCookies(), "sid")
}

// A cookie of the host and a cookie of its domain can have the same name.
func TestTwoCookiesWithOneName(t *testing.T) {
	p := newProvider(t)
	a, b := p.gateway(``).withCookies(cookieJar{}), p.gateway(`"session_audience":"b"`).withCookies(cookieJar{})
	a.login(200, home)
	b.login(200, home)
	both := get("/", "Cookie", "sluice_session="+a.jar["sluice_session"]+"; sluice_session="+b.jar["sluice_session"])
	a.withCookies(nil).expect(200, both)
	b.withCookies(nil).expect(200, both)
}

func TestCookiesOfAnotherLoginStayAndAreHidden(t *testing.T) {
	p := newProvider(t, testEntities(t)...)
	others := cookieJar{"sluice_session": strings.Repeat("a", 3800), "sluice_session_2": "b", "sluice_remember": "c", "sluice_session_theme": "dark"}
	g := p.gateway(withLogout + `"auth_methods":["bearer","session"],"anonymous":"guest"`)
	token := bearer(p.token(nil))
	g.expect(200, token) // its cookie is cached, with the plain name

	g = g.withCookies(maps.Clone(others))
	for _, r := range []pdktest.Request{home, token, home} {
		assertEqual(t, g.expect(200, r).Upstream.Get("Cookie"), "sluice_session_theme=dark")
	}
	assertEqual(t, len(g.jar), len(others)+1)
	g.expect(302, logOut)
	assertEqual(t, maps.Equal(g.jar, others), true)
}

func TestManyLoginsFitInOneHeader(t *testing.T) {
	p, jar := newProvider(t), cookieJar{}
	for range 25 {
		p.accessClaims = merged(object{rand.Text(): 1}, p.accessClaims)
	}
	for i := range 6 {
		p.gateway(fmt.Sprintf(`"session_audience":"%d"`, i)).withCookies(jar).login(200, get(fmt.Sprint("/", i)))
	}
	if first, all := len(jar["sluice_session"]), len(fmt.Sprint(jar)); first < 1500 || all > 8000 {
		t.Errorf("the first cookie has %d bytes, and all have %d", first, all)
	}
	for i := range 6 {
		p.gateway(fmt.Sprintf(`"session_audience":"%d"`, i)).withCookies(jar).expect(200, home)
	}
}

// Each release would put its own default in place of a null.
func TestNullCookieNames(t *testing.T) {
	config := must(pdktest.Config(openidconnect.Plugin, newProvider(t).config(`"session_cookie_name":null,"session_remember_cookie_name":null`)))
	assertEqual(t, gjson.GetBytes(config, "[session_cookie_name,session_remember_cookie_name]").Raw, `["sluice_session","sluice_remember"]`)
}

func TestStoredNullKeepsTheOldCookieNames(t *testing.T) {
	p := newProvider(t)
	nulls := strings.NewReplacer(`"sluice_session"`, "null", `"sluice_remember"`, "null")
	stored := *openidconnect.Plugin
	stored.Build = func(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
		return openidconnect.Plugin.Instantiate(env, json.RawMessage(nulls.Replace(string(raw))))
	}
	built := pdktest.Build(t, pdktest.Options{Plugin: &stored, Config: p.config(`"session_remember":true,"session_secret":"s"`)})
	g := &gateway{Plugin: built, provider: p, jar: cookieJar{}, chain: []*pdktest.Plugin{built}}
	g.login(200, home)
	assertEqual(t, g.jar.sessionCookies(), "remember session")
}

func TestLatestOfTwoSessionsCounts(t *testing.T) {
	p := newProvider(t)
	var cookies []string
	for _, user := range []string{"ann", "bob"} {
		p.idClaims = object{"preferred_username": user}
		g := p.gateway(``).withCookies(cookieJar{})
		g.login(200, home)
		cookies = append(cookies, g.jar["sluice_session"])
		p.advanceClock(1)
	}
	both := get("/", "Cookie", "sluice_session_0123abcd="+cookies[0]+"; sluice_session="+cookies[1])
	assertEqual(t, p.gateway(``).expect(200, both).Exchange.CallerLabel(), "bob")
}

func TestLogoutDeletesACookieWhoseKeyTheNodeLacks(t *testing.T) {
	g := newProvider(t).gateway(withLogout).withCookies(cookieJar{"sluice_session": "unknown~sealed"})
	g.expect(302, logOut)
	assertEqual(t, g.jar.sessionCookies(), "")
}

func TestSessionOfANameYieldsToAnotherName(t *testing.T) {
	client := newProvider(t).gateway(`"auth_methods":["password","client_credentials","session"],"session_cookie_name":"sid"`).withCookies(cookieJar{})
	first := client.expect(200, alice).Upstream.Get("Authorization")
	client.expect(401, basic("bob:wrong"))
	assertEqual(t, client.expect(200, home).Upstream.Get("Authorization"), first)

	other := client.expect(200, basic("app:machine-secret"))
	if other.Upstream.Get("Authorization") == first {
		t.Error("another name is served with the session's token")
	}
	assertEqual(t, other.Upstream.Get("Cookie"), "")
}
