package proxy_test

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// sendEverywhere sends a marker under a name in each place that a client has, and in a cookie.
func (g *loggingGateway) sendEverywhere(label, name string) {
	secret := func(place string) string { return marker(label + " " + name + " " + place) }
	link := "https://a.test/?x=1&" + name + "=" + secret("link")
	for _, r := range []plugintest.Request{
		{Headers: map[string]string{name: secret("header"), "Cookie": "a=b; " + name + "=" + secret("cookie")}},
		{Headers: map[string]string{name: "Bearer " + secret("bearer"), "Referer": link}},
		{Path: "/test.Echo/Call?x=1&" + name + "=" + secret("query") + "&next=" + url.QueryEscape(link)},
		{Body: fmt.Sprintf(`{"x":1,%q:%q}`, name, secret("body"))},
	} {
		g.sendAs(plainHTTP, userRequest{Request: r})
	}
}

// revealingUpstream repeats the query and the referrer in its response, and sets a cookie.
var revealingUpstream = plugintest.Response{Headers: map[string]string{
	"Location":   "/next?{{.URL.RawQuery}}",
	"Link":       `<{{.Header.Get "Referer"}}>`,
	"Set-Cookie": "id=" + marker("set-cookie"),
}}

// checkNames sends secrets under the names to a setup's route: as it is, when another plugin ends the request first,
// and when no route matches.
func (g *loggingGateway) checkNames(label string, s *runningSetup, names ...string) {
	route, scope := g.routeWithSetup(s)
	denial := g.put("plugins", g.next(), `"name":"pre-function","config":{"access":["kong.response.exit(403)"]},%s`, scope)
	n := g.next()
	elsewhere := slices.Concat(
		g.common,
		[]config.Change{g.put("routes", n, `"paths":["/elsewhere"]`)},
		s.changes(g.secureGateway, fmt.Sprintf(`"route":%d`, n)),
	)
	for kind, changes := range map[string][]config.Change{"routed": route, "ended": append(slices.Clip(route), denial), "unrouted": elsewhere} {
		g.serveLogged(changes...)
		for _, name := range names {
			g.sendEverywhere(label+" "+kind, name)
		}
	}
}

// neededHeaders returns those of a login's headers without which alice is refused.
func (g *loggingGateway) neededHeaders(s *runningSetup, login plugintest.Request) (names []string) {
	route, _ := g.routeWithSetup(s)
	g.serve(route...)
	for name := range login.Headers {
		without := login
		without.Headers = maps.Clone(login.Headers)
		delete(without.Headers, name)
		isSigned := name == "X-Date" || name == "X-Nonce" || name == "Date"
		if !isSigned && !g.sendAs(plainHTTP, userRequest{Request: without, user: "alice"}).served {
			names = append(names, name)
		}
	}
	return names
}

var (
	// nameField matches the config fields that may name a header, an argument or a body field.
	nameField = regexp.MustCompile(`(header|headers|header_name|header_names|param_name|param_names|key_names|_client|_arg)$`)
	// harmlessNameField matches those of them whose values are not credentials of a client or for an upstream.
	harmlessNameField = regexp.MustCompile(strings.Join([]string{
		`^(hmac-auth enforce_headers|forward-auth (upstream_headers|user_header))$`,
		`^openid-connect (client_arg|\w+_(jwk|jwt|introspection|user_info|session_id)_header)$`,
		` logout_\w+_arg$`,
		`^openid-connect (introspection|revocation)_token_param_name$`, // in calls to the provider
		`^openid-connect \w+_client(_headers)?$`,                       // masked if the name suggests a credential
	}, "|"))
)

// withNames returns a copy of the setup for each field of the plugin that may name a credential, in which it has the name "Probe".
func (g *loggingGateway) withNames(p *pdk.Plugin, s *runningSetup) map[string]*runningSetup {
	setups := map[string]*runningSetup{}
	for _, f := range p.Schema.Field("config").Fields {
		element := cmp.Or(f.Elements, &f)
		isFreeText := element.Type == schema.String && element.OneOf == nil && !f.Unsupported
		if !isFreeText || !nameField.MatchString(f.Name) || harmlessNameField.MatchString(p.Name+" "+f.Name) {
			continue
		}

		o, err := schema.DecodeObject([]byte(s.configs[p.Name]))
		if err != nil {
			g.t.Fatal(err)
		}
		o[f.Name] = "Probe"
		if f.Elements != nil {
			o[f.Name] = []any{"Probe"}
		}
		text, err := schema.EncodeJSON(o)
		if err != nil {
			g.t.Fatal(err)
		}

		changed := *s
		changed.configs = maps.Clone(s.configs)
		changed.configs[p.Name] = string(text)
		setups[f.Name] = &changed
	}
	return setups
}

// The names come from each plugin's logins and schema, not from its Traits.Credentials, so the test fails for one that lacks them.
func TestNoLogHasAClientsCredentials(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newLoggingGateway(t)
	arguments := map[string][]string{ // those that no config field names
		"jwt":                  {"jwt"},
		"oauth2":               {"access_token", "refresh_token", "client_secret", "provision_key", "code", "code_verifier", "password"},
		"oauth2-introspection": {"access_token"},
		"openid-connect":       {"access_token", "Access-Token", "X-Access-Token", "password", "client_secret", "code", "id_token", "id_token_hint"},
	}

	for _, p := range plugins.All {
		for i, login := range plugintest.Of(t, p.Name).Logins {
			login.Upstream = revealingUpstream
			s := g.start(t, p.Name, &login.Setup)
			label := p.Name + " " + login.Variant
			for _, name := range g.neededHeaders(s, login.Request) {
				route, _ := g.routeWithSetup(s)
				g.serveLogged(route...)
				g.sendAs(plainHTTP, userRequest{Request: plugintest.Request{Headers: map[string]string{name: marker(label + " " + name)}}})
			}
			if i > 0 {
				continue
			}

			g.checkNames(label, s, arguments[p.Name]...)
			for field, named := range g.withNames(p, s) {
				g.checkNames(label+field, named, "Probe")
			}
		}
	}
	g.checkLogs(t)
}

// markSecrets replaces the values of the config fields that hold a key, a token or a password.
func markSecrets(label string, v any) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			markSecrets(label, element)
		}
	case schema.Object:
		for name, value := range v {
			_, isText := value.(string)
			if isText && (pdk.SuggestsCredential(name) || strings.HasSuffix(name, "_value")) {
				v[name] = marker(label + " " + name)
			}
			markSecrets(label, value)
		}
	}
}

// Each config of the manifests gets markers as its secrets, and a request with the credentials of another route.
func TestNoLogHasAPluginsSecrets(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newLoggingGateway(t)
	down := testkit.RefusingAddress(t)
	other := []config.Change{g.put("routes", 100000, `"paths":["/other"]`), g.put("plugins", 100000, `"name":"key-auth","route":100000`)}
	for _, p := range plugins.All {
		m := plugintest.Of(t, p.Name)
		var setups []plugintest.Setup
		for _, c := range m.Cases {
			setups = append(setups, plugintest.Setup{Config: c.Config})
		}
		for _, c := range m.Changes {
			if c.Skip == "" && c.Entities == nil { // those refer to another test's service
				c.Config = plugintest.JSON(strings.ReplaceAll(string(c.Config), "$PEER_PORT", "$SINK_PORT"))
				setups = append(setups, c.Setup)
			}
		}
		for _, login := range m.Logins {
			setups = append(setups, login.Setup)
		}

		for _, call := range m.Calls { // whose errors may quote the request
			_, port, _ := net.SplitHostPort(down)
			refused := strings.NewReplacer("$PEER", down, `"$PORT"`, port, "$PORT", port).Replace(string(call.Config))
			setups = append(setups, plugintest.Setup{Config: plugintest.JSON(refused)})
		}

		for _, setup := range setups {
			setup.Peer.Body = regexp.MustCompile(`(_token": ?")`).ReplaceAllString(setup.Peer.Body, "${1}"+marker(p.Name+" obtained"))
			s := g.start(t, p.Name, &setup)
			o, err := schema.DecodeObject([]byte(s.configs[p.Name]))
			if err != nil {
				t.Fatal(err)
			}
			markSecrets(p.Name, o)
			text, err := schema.EncodeJSON(o)
			if err != nil {
				t.Fatal(err)
			}

			s.configs[p.Name] = string(text)
			for _, variant := range []*runningSetup{s, s.withSecrets(g.secureGateway, hexReference)} {
				scope := `"route":100001`
				if p.Schema.Field("route") != nil { // it must be global
					scope = `"enabled":true`
				}
				route := []config.Change{g.put("services", 1, `"url":"http://%s"`, s.upstream), g.put("routes", 100001, `"paths":["/"],"service":1`)}
				g.serveLogged(slices.Concat(g.common, other, route, variant.changes(g.secureGateway, scope))...)
				g.sendAs(plainHTTP, userRequest{Request: plugintest.Request{
					Path:    "/test.Echo/Call?apikey=" + marker(p.Name+" query"),
					Headers: map[string]string{"Apikey": marker(p.Name + " header"), "Cookie": "a=" + marker(p.Name+" cookie")},
					Body:    chatForSecrets.Body,
				}})
			}
		}
	}
	g.checkLogs(t)
}

// Each secret reaches the upstream, but no log, mirror or echo.
func TestSentSecretsReachOnlyTheUpstream(t *testing.T) {
	t.Parallel()
	g := newLoggingGateway(t)
	requests := map[string]chan string{"upstream": make(chan string, 1), "mirror": make(chan string, 1)}
	urls := map[string]string{}
	for role, received := range requests {
		urls[role] = testServer(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			received <- fmt.Sprint(r.RequestURI, r.Header, string(body))
			w.Header().Set("Location", "/?"+r.URL.RawQuery)
			_, _ = io.WriteString(w, `{"choices":[]}`)
		})
	}
	tokens := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, marker("token"))
	})

	model := `"route_type":"llm/v1/chat","logging":{"log_payloads":true},"model":{"provider":"openai","name":"m","options":{"upstream_url":"` + urls["upstream"] + `"}}`
	fromVault := hexReference("plain:" + marker("vault"))
	for i, c := range []struct{ plugin, config, header string }{
		{"ai-proxy", model + `,"auth":{"header_name":"Plain","header_value":"$SECRET"}`, ""},
		{"ai-proxy", model + `,"auth":{"param_name":"plain","param_value":"$SECRET","param_location":"query"}`, ""},
		{"ai-proxy", model + `,"auth":{"param_name":"plain","param_value":"$SECRET","param_location":"body"}`, ""},
		{"ai-proxy-advanced", `"targets":[{` + model + `,"auth":{"header_name":"Plain","header_value":"$SECRET"}}]`, ""},
		{"upstream-oauth", `"oauth":{"token_endpoint":"` + tokens + `","client_id":"a","client_secret":"b"},"behavior":{"upstream_access_token_header_name":"Plain"}`, ""},
		{"request-transformer", `"add":{"headers":["X-Api-Key:$SECRET"],"querystring":["token:$SECRET"],"body":["password:$SECRET"]}`, ""},
		{"request-transformer", `"rename":{"headers":["Authorization:Plain"]}`, "Authorization"},
		{"request-transformer", `"add":{"querystring":["plain:$(headers.authorization)"]}`, "Authorization"},
		{"request-transformer-advanced", `"add":{"headers":["` + fromVault + `"]}`, ""},
		{"request-transformer-advanced", `"add":{"querystring":["` + fromVault + `"]}`, ""},
		{"request-transformer-advanced", `"add":{"body":["` + fromVault + `"]}`, ""},
		{"cors", ``, "Cookie"},
	} {
		secret := marker(fmt.Sprint(c.plugin, i))
		route := []config.Change{
			g.put("services", 1, `"url":%q`, urls["upstream"]), g.put("routes", 1, `"paths":["/"],"service":1`),
			g.put("plugins", g.next(), `"name":%q,"config":{%s}`, c.plugin, strings.ReplaceAll(c.config, "$SECRET", secret)),
		}
		mirror := []config.Change{g.put("services", 2, `"url":%q`, urls["mirror"]), g.put("route_mirrors", 1, `"route":1,"service":2`)}
		g.serveLogged(slices.Concat(route, mirror)...)
		request := chatForSecrets
		if c.header != "" {
			request.Headers = map[string]string{c.header: secret}
		}
		if r := g.sendAs(plainHTTP, userRequest{Request: request}); !r.served {
			t.Fatalf("%s with %s: got %s, %s", c.plugin, c.config, r.status, r.body)
		}

		if got := receive(t, requests["upstream"]); !markers.MatchString(got) {
			t.Errorf("%s with %s: the upstream got %s, want the secret", c.plugin, c.config, got)
		}
		g.checkNoSecret(t, "the mirror", []byte(receive(t, requests["mirror"])))

		for _, status := range []int{http.StatusOK, http.StatusTeapot} { // they run in different stages
			echo := g.put("plugins", g.next(), `"name":"request-termination","config":{"echo":true,"status_code":%d}`, status)
			g.serveLogged(append(slices.Clip(route), echo)...)
			shown := g.sendAs(plainHTTP, userRequest{Request: request}).body
			isClients := c.header != ""
			if !strings.Contains(shown, "matched_route") || (!isClients && markers.MatchString(shown)) {
				t.Errorf("%s with %s: got the echo %s, want one without the secret", c.plugin, c.config, shown)
			}
			if c.header == "Cookie" && !strings.Contains(shown, secret) {
				t.Errorf("got the echo %s, want the client's own cookie in it", shown)
			}
		}
	}
	g.checkLogs(t)
}

func TestOnlyATaggedMirrorGetsCredentials(t *testing.T) {
	copies := make(chan string, 2)
	mirror := testServer(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		copies <- fmt.Sprint(r.RequestURI, " ", r.Header["Cookie"], r.Header["X-Api-Key"], r.Header["Plain"], " ", string(body))
	})
	g := newGateway(t, nil)
	g.serve(
		g.put("services", 1, `"url":%q`, testServer(t, countBody)), g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("services", 2, `"url":"%s/plain"`, mirror), g.put("route_mirrors", 1, `"route":1,"service":2`),
		g.put("services", 3, `"url":"%s/tagged"`, mirror), g.put("route_mirrors", 2, `"route":1,"service":3,"tags":["share-secret"]`),
		g.put("plugins", 1, `"name":"jwt","enabled":false`),
	)

	g.do("POST /p?jwt=a&key=b HTTP/1.1\r\nHost: h\r\nCookie: c\r\nX-Api-Key: d\r\nPlain: e\r\nContent-Length: 1\r\n\r\nf")
	got := slices.Sorted(slices.Values([]string{receive(t, copies), receive(t, copies)}))
	if want := []string{"/plain/p?jwt=REDACTED&key=b [] [] [e] f", "/tagged/p?jwt=a&key=b [c] [d] [e] f"}; !slices.Equal(got, want) {
		t.Errorf("the mirrors got %q, want %q", got, want)
	}
}

func TestLogsKeepWhatIsNamedOrHarmless(t *testing.T) {
	t.Parallel()
	for _, hide := range []bool{false, true} {
		g := &loggingGateway{dir: t.TempDir()}
		log := g.openAccessLog(t, "named", `$http_apikey $arg_apikey $cookie_a $http_cookie $request_uri`)
		entries := g.collectHTTP(t, "entries")
		node := newGateway(t, func(o *proxy.Options) { o.AccessLog = log })
		node.serve(
			node.put("services", 1, `"url":%q`, testServer(t, countBody)), node.put("routes", 1, `"paths":["/"],"service":1`),
			node.put("consumers", 1, `"username":"alice"`), node.put("keyauth_credentials", 1, `"key":"alices-key","consumer":{"id":%q}`, numberedID(1)),
			node.put("plugins", 1, `"name":"key-auth","config":{"hide_credentials":%t}`, hide),
			node.put("plugins", 2, `"name":"http-log","config":{"http_endpoint":%q,"custom_fields_by_lua":{%s}}`, entries,
				`"header":"return kong.request.get_header('apikey')","arg":"return kong.request.get_query_arg('apikey')"`),
		)

		node.do("GET /p?apikey=alices-key&key=1&code=US HTTP/1.1\r\nHost: h\r\nApikey: alices-key\r\nCookie: a=b\r\nX-Token: t\r\nIdempotency-Key: i\r\n\r\n")
		for name, parts := range map[string][]string{
			"named":   {"alices-key alices-key b a=b /p?apikey=REDACTED&key=1&code=US\n"},
			"entries": {`"header":"alices-key"`, `"arg":"alices-key"`, `"cookie":"REDACTED"`, `"x-token":"REDACTED"`, `"idempotency-key":"i"`, `"x-consumer-username":"alice"`},
		} {
			testkit.WaitFor(t, "the log "+name, func() bool { return g.read(t, name) != "" })
			for _, want := range parts {
				if got := g.read(t, name); !strings.Contains(got, want) {
					t.Errorf("hide_credentials %t: %s has %s, want %s in it", hide, name, got, want)
				}
			}
		}
	}
}

func TestSecretNamesFollowTheConfiguration(t *testing.T) {
	g := newGateway(t, nil)
	keyAuth := func(n int, name string) config.Change {
		return g.put("plugins", n, `"name":"key-auth","route":%d,"config":{"key_names":[%q]}`, n, name)
	}
	check := func(want ...string) {
		t.Helper()
		names := g.plans.Current().SecretNames("")
		got := slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return !names.Has(name) })
		if !slices.Equal(got, want) {
			t.Errorf("the secret names are %q, want %q", got, want)
		}
	}
	remove := func(n int) config.Change { return config.Change{Op: config.Delete, Kind: "plugins", ID: numberedID(n)} }

	g.serve(g.put("routes", 1, `"paths":["/1"]`), g.put("routes", 2, `"paths":["/2"]`), keyAuth(1, "a"), keyAuth(2, "a"))
	check("a")
	g.apply(keyAuth(2, "b"))
	check("a", "b")
	g.apply(remove(1))
	check("b")
	g.serve(g.put("routes", 1, `"paths":["/1"]`), keyAuth(1, "c"))
	check("c")
	g.apply(remove(1))
	check()
}
