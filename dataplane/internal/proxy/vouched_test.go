package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
)

// A client cannot send a backend, through any route, a header that a plugin of that backend vouches for.
func TestVouchedHeadersAreDroppedOnOtherRoutes(t *testing.T) {
	t.Parallel()
	echo := func(w http.ResponseWriter, r *http.Request) { _ = r.Header.Write(w) }
	backend := testServer(t, echo)
	other := testServer(t, echo)
	g := newCountryGateway(t, testCountries(t))

	const claim = `[{"header":"X-User","path":["sub"]}]`
	for _, c := range []struct{ header, config string }{
		{"X-User", `"name":"forward-auth","config":{"url":"http://a.test","upstream_headers":["X-User","Authorization","Cookie"]}`},
		{"X-User", `"name":"openid-connect","config":{"issuer":"https://a.test","upstream_headers":` + claim + `}`},
		{"X-User", `"name":"ai-mcp-oauth2","config":{"resource":"https://a.test","authorization_servers":["https://a.test"],"upstream_headers":` + claim + `}`},
		{"X-Credential-Team", `"name":"oauth2-introspection","config":{"introspection_url":"https://a.test","authorization_value":"a","custom_claims_forward":["team"]}`},
		{"X-Country-Code", `"name":"geo-restriction","config":{"deny":["AQ"]}`},
	} {
		plugin := g.put("plugins", 1, `%s,"route":1`, c.config)
		g.serve(plugin,
			g.put("services", 1, `"url":%q`, backend), g.put("routes", 1, `"paths":["/private"],"service":1`),
			g.put("services", 2, `"url":%q`, backend+"/v2"), g.put("routes", 2, `"paths":["/open"],"service":2`),
			g.put("services", 3, `"url":%q`, other), g.put("routes", 3, `"paths":["/other"],"service":3`))

		forged := func(target string) int {
			r := g.get(target, c.header+": forged", strings.ReplaceAll(c.header, "-", "_")+": forged", "Authorization: own", "Cookie: own")
			if strings.Count(r.body, "own") != 2 {
				t.Errorf("%s, %s: the backend got %q, want the client's credentials", c.config, target, r.body)
			}
			return strings.Count(r.body, "forged")
		}
		got := []int{forged("/open"), forged("/other")}
		g.apply(config.Change{Kind: plugin.Kind, ID: plugin.ID})
		got = append(got, forged("/open"))
		if want := []int{0, 2, 2}; !slices.Equal(got, want) {
			t.Errorf("%s: got %v forged headers at its backend, another one, and without the plugin, want %v", c.config, got, want)
		}
	}
}

func TestVouchedHeadersBesideOtherPlugins(t *testing.T) {
	t.Parallel()
	backend := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, strings.Join(r.Header.Values("X-User"), ",")+r.Header.Get("X-Remote"))
	})
	needsUser := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-User") != "sent" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	auth := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-User", "checked-"+r.Header.Get("X-User"))
	})
	login := fmt.Sprintf(`"name":"forward-auth","config":{"url":%q,"request_headers":["X-User"],"upstream_headers":["X-User"]}`, auth)
	g := newGateway(t, nil)

	for plugin, want := range map[string]string{
		login: "checked-sent",
		login + `,"condition":"http.method == \"PUT\""`:                                                             "",
		`"name":"request-transformer","config":{"add":{"headers":["X-User:guest"]}}`:                                "guest",
		`"name":"request-transformer","config":{"append":{"headers":["X-User:guest"]}}`:                             "guest",
		`"name":"pre-function","config":{"access":["kong.service.request.add_header('X-User','guest')"]}`:           "guest",
		`"name":"post-function","config":{"access":["kong.service.request.add_header('X-User','guest')"]}`:          "guest",
		`"name":"pre-function","config":{"access":["kong.service.request.set_headers({['X-User']={'sent','b'}})"]}`: "sent,b",
		`"name":"request-transformer","config":{"rename":{"headers":["X-User:X-Remote"]}}`:                          "",
		fmt.Sprintf(`"name":"forward-auth","config":{"url":%q,"request_headers":["X-User"]}`, needsUser):            "",
		`"name":"key-auth","config":{"key_names":["X-User"],"hide_credentials":false}`:                              "sent",
	} {
		g.serve(append(g.parseEntities([]string{`consumers 11 "username":"a"`, `keyauth_credentials 12 "consumer":@11,"key":"sent"`}),
			g.put("services", 1, `"url":%q`, backend),
			g.put("routes", 1, `"paths":["/private"],"service":1`), g.put("plugins", 1, `%s,"route":1`, login),
			g.put("routes", 2, `"paths":["/open"],"service":1`), g.put("plugins", 2, `%s,"route":2`, plugin))...)
		if r := g.get("/open", "X-User: sent"); r.StatusCode != http.StatusOK || r.body != want {
			t.Errorf("%s: got %d %q, want %q", plugin, r.StatusCode, r.body, want)
		}
	}

	g.apply(g.put("plugins", 2, `%s,"route":2,"condition":%q`, login, `http.method == "PUT"`),
		g.put("plugins", 3, `"name":"request-transformer","config":{"append":{"headers":["X-User:guest"]}},"route":2`))
	if r := g.get("/open", "X-User: sent"); r.body != "guest" {
		t.Errorf("behind a login whose condition is not met: got %q, want guest", r.body)
	}
}

// A tool's call keeps a vouched header only if a plugin or the tool's config has set it.
func TestVouchedHeadersInToolCalls(t *testing.T) {
	t.Parallel()
	backend := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, "user=%s;", r.Header.Get("X-User"))
	})
	auth := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-User", "checked") })
	login := fmt.Sprintf(`"name":"forward-auth","config":{"url":%q,"upstream_headers":["X-User"]}`, auth)
	g := newGateway(t, nil)

	for _, c := range []struct{ plugin, tool, want string }{
		{`"name":"correlation-id"`, "", ""},
		{login, "", "checked"},
		{`"name":"correlation-id"`, `,"headers":{"X-User":["tool"]}`, "tool"},
	} {
		g.serve(g.put("services", 1, `"url":%q`, backend),
			g.put("routes", 1, `"paths":["/private"],"service":1`), g.put("plugins", 1, `%s,"route":1`, login),
			g.put("routes", 2, `"paths":["/open"],"service":1`),
			g.put("routes", 3, `"paths":["/mcp"]`), g.put("plugins", 2, `%s,"route":3`, c.plugin),
			g.put("plugins", 3, `"name":"ai-mcp-proxy","route":3,"config":{"mode":"conversion-listener",`+
				`"tools":[{"name":"a","description":"a","method":"GET","path":"/open"%s}]}`, c.tool))

		const body = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"a"}}`
		r := g.do(fmt.Sprintf("POST /mcp HTTP/1.1\r\nHost: a\r\nX-User: forged\r\nAccept: application/json, text/event-stream\r\n"+
			"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body))
		if !strings.Contains(r.body, "user="+c.want+";") {
			t.Errorf("%s: got %s, want the user %q", path.Join(c.plugin, c.tool), r.body, c.want)
		}
	}
}
