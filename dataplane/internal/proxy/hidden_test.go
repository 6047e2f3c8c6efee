package proxy_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// loginsWith returns the first login of each plugin whose config has a field. Its upstream lists the headers that it gets.
func loginsWith(t *testing.T, field string) map[string]plugintest.Login {
	logins := map[string]plugintest.Login{}
	for _, p := range plugins.All {
		hasField := slices.ContainsFunc(p.Schema.Field("config").Fields, func(f schema.Field) bool { return f.Name == field })
		if all := plugintest.Of(t, p.Name).Logins; hasField && len(all) > 0 {
			login := all[0]
			login.Upstream.Headers = map[string]string{"X-Got": "{{.Header}}"}
			logins[p.Name] = login
		}
	}
	return logins
}

func withAnonymous(c plugintest.JSON) plugintest.JSON {
	members := strings.TrimPrefix(cmp.Or(string(c), "{}"), "{")
	return plugintest.JSON(strings.Replace(`{"anonymous":"$CONSUMER",`+members, ",}", "}", 1))
}

// headersAtBackend serves the setups on one route, and returns the headers that the backend gets for a request of alice.
func (g *secureGateway) headersAtBackend(request plugintest.Request, setups ...*runningSetup) string {
	g.t.Helper()
	n := g.next()
	changes := []config.Change{g.put("services", n, `"url":"http://%s"`, setups[0].upstream), g.put("routes", n, `"paths":["/"],"service":%d`, n)}
	for _, s := range setups {
		changes = append(changes, s.changes(g, fmt.Sprintf(`"route":%d`, n))...)
	}
	g.serve(slices.Concat(g.common, changes)...)

	r := g.sendAs(plainHTTP, userRequest{Request: request, user: "alice"})
	if r.status != "200" {
		g.t.Errorf("got status %s, want 200", r.status)
	}
	return r.header.Get("X-Got")
}

func TestEveryLoginHidesItsCredential(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	for name, login := range loginsWith(t, "hide_credentials") {
		t.Run(name, func(t *testing.T) {
			got := g.in(t).headersAtBackend(login.Request, g.start(t, name, &login.Setup))
			forwardsToken := name == "openid-connect" // by upstream_access_token_header
			if strings.Contains(got, "Apikey:") || strings.Contains(got, "Authorization:") != forwardsToken {
				t.Errorf("the backend got %s", got)
			}
		})
	}
}

// A client that has logged in otherwise, as with a session, may still send its credential.
func TestSkippedLoginHidesItsCredential(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	logins := loginsWith(t, "hide_credentials")
	first := plugintest.Of(t, "jwt").Logins[0]
	first.Config = `{"header_names":["X-First"]}`

	for _, name := range []string{"basic-auth", "hmac-auth", "key-auth", "ldap-auth", "ldap-auth-advanced", "oauth2"} {
		t.Run(name, func(t *testing.T) {
			login := logins[name]
			login.Config = withAnonymous(login.Config)
			request := plugintest.Request{Headers: map[string]string{"X-First": first.Request.Headers["Authorization"]}}
			maps.Copy(request.Headers, login.Request.Headers)

			got := g.in(t).headersAtBackend(request, g.start(t, name, &login.Setup), g.start(t, "jwt", &first.Setup))
			if strings.Contains(got, "Apikey:") || strings.Contains(got, "Authorization:") {
				t.Errorf("the backend got %s", got)
			}
		})
	}
}

// Of two plugins with an anonymous consumer, neither hides a credential from the other.
func TestEveryLoginBesideEveryOther(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	logins := loginsWith(t, "anonymous")
	delete(logins, "mtls-auth") // a certificate cannot be hidden
	setups := map[string]*runningSetup{}
	for name, login := range logins {
		login.Config = withAnonymous(login.Config)
		setups[name] = g.start(t, name, &login.Setup)
	}

	for name, login := range logins {
		for other := range logins {
			if other == name {
				continue
			}
			t.Run(name+"/"+other, func(t *testing.T) {
				got := g.in(t).headersAtBackend(login.Request, setups[name], &runningSetup{configs: setups[other].configs})
				if strings.Contains(got, "X-Anonymous-Consumer") {
					t.Errorf("the caller is anonymous: %s", got)
				}
			})
		}
	}
}

func TestHiddenCredentials(t *testing.T) {
	t.Parallel()
	const (
		keys      = `plugins 20 "name":"key-auth"`
		passwords = `plugins 20 "name":"basic-auth","config":{"anonymous":"bob"}`
		password  = "Basic YWxpY2U6cHc=" // alice:pw
		validator = `plugins 21 "name":"request-validator","config":{"parameter_schema":` +
			`[{"name":"apikey","in":%q,"required":true,"style":%q,"explode":false,"schema":"{\"type\":\"string\"}"}]}`
	)
	type call struct{ target, header, want string }

	for name, c := range map[string]struct {
		plugins []string
		calls   []call
	}{
		"a limit by the key's header": {
			[]string{keys, `plugins 21 "name":"rate-limiting","config":{"year":1,"limit_by":"header","header_name":"apikey"}`},
			[]call{{"/", "apikey: alice", "200 alice /"}, {"/", "apikey: bob", "200 bob /"}, {"/", "apikey: alice", "429"}},
		},
		"a required header": {
			[]string{keys, fmt.Sprintf(validator, "header", "simple")},
			[]call{{"/", "apikey: alice", "200 alice /"}, {"/?apikey=alice", "A: b", "400"}},
		},
		"a required argument": {
			[]string{keys, fmt.Sprintf(validator, "query", "form")},
			[]call{{"/?apikey=alice&a=b", "A: b", "200 alice /?a=b"}, {"/", "apikey: alice", "400"}},
		},
		"the backend's own credential": {
			[]string{passwords},
			[]call{
				{"/", "Authorization: Bearer own", "200 bob / Bearer own"},
				{"/", "Proxy-Authorization: " + password + "\r\nAuthorization: Basic b3duOnB3", "200 alice / Basic b3duOnB3"},
			},
		},
		"a password that two plugins refuse": {
			[]string{passwords, `plugins 21 "name":"hmac-auth","config":{"anonymous":"bob"}`},
			[]call{{"/", "Authorization: Basic bm9ib2R5OnB3", "200 bob /"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGateway(t, nil)
			backend := testServer(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = fmt.Fprint(w, r.Header.Get("X-Consumer-Username"), " ", r.RequestURI, " ", r.Header.Get("Authorization"), r.Header.Get("Apikey"))
			})
			g.serve(g.parseEntities(append(c.plugins,
				fmt.Sprintf(`services 1 "url":%q`, backend), `routes 1 "paths":["/"],"service":1`,
				`consumers 11 "username":"alice"`, `keyauth_credentials 11 "consumer":@11,"key":"alice"`,
				`consumers 12 "username":"bob"`, `keyauth_credentials 12 "consumer":@12,"key":"bob"`,
				`basicauth_credentials 11 "consumer":@11,"username":"alice","password":"pw"`,
			))...)

			for _, call := range c.calls {
				r := g.get(call.target, call.header)
				got := fmt.Sprint(r.StatusCode)
				if r.StatusCode == http.StatusOK {
					got += " " + strings.TrimSpace(r.body)
				}
				if got != call.want {
					t.Errorf("%s with %q: got %q, want %q", call.target, call.header, got, call.want)
				}
			}
		})
	}
}
