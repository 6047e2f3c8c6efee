package proxy_test

import (
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// hexVault resolves the results of hexReference.
type hexVault struct{}

func hexReference(secret string) string { return fmt.Sprintf("{vault://hex/%x}", secret) }

func (hexVault) Use(reference string) (string, error) {
	secret, err := hex.DecodeString(strings.TrimSuffix(strings.TrimPrefix(reference, "{vault://hex/"), "}"))
	return string(secret), err
}

func (hexVault) Configure(map[string]*entity.Vault) map[string]bool { return nil }
func (hexVault) Keep(map[string]bool)                               {}
func (hexVault) Recheck([]string)                                   {}

// withSecrets returns a copy of the setup in which replace has changed each referenceable value.
func (s *runningSetup) withSecrets(g *secureGateway, replace func(string) string) *runningSetup {
	out := *s
	out.configs = map[string]string{}
	for name, text := range s.configs {
		o, err := schema.DecodeObject([]byte(text))
		if err != nil {
			g.t.Fatal(err)
		}
		encoded, err := schema.EncodeJSON(plugintest.MapSecrets(g.plugins.ByName(name).Schema.Field("config"), o, replace))
		if err != nil {
			g.t.Fatal(err)
		}
		out.configs[name] = string(encoded)
	}
	return &out
}

var chatForSecrets = plugintest.Request{Body: `{"messages":[{"role":"user","content":"a"}]}`}

// Each config of the manifests decides alike, and sends the same credentials, with its secrets in a vault.
func TestEveryConfigBehavesAlikeWithReferences(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		check := func(kind string, s plugintest.Setup, requests ...plugintest.Request) {
			t.Run(path.Join(p.Name, kind, s.Variant), func(t *testing.T) { g.in(t).checkReferences(t, p.Name, &s, requests) })
		}
		m := plugintest.Of(t, p.Name)
		for _, c := range m.Cases {
			check("case", plugintest.Setup{Variant: c.Variant, Config: c.Config}, chatForSecrets)
		}
		for _, login := range m.Logins {
			check("login", login.Setup, login.Request, plugintest.Request{})
		}
		for _, d := range m.Denials {
			check("denial", d.Setup, d.Allowed, d.Denied)
		}
	}
}

func (g *secureGateway) checkReferences(t *testing.T, plugin string, s *plugintest.Setup, requests []plugintest.Request) {
	if s.Upstream.Headers == nil {
		// Only the start of a token or signature is the same in each request.
		s.Upstream.Headers = map[string]string{"X-Got": `{{.RequestURI}} {{len .Header}} {{.Header.Get "Authorization" | printf "%.12s"}}`}
	}
	literal := g.start(t, plugin, s).withSecrets(g, strings.Clone)
	referring := literal.withSecrets(g, hexReference)
	if maps.Equal(literal.configs, referring.configs) {
		return
	}
	outcomes := func(setup *runningSetup) (out []string) {
		n := g.next()
		g.serve(append(slices.Concat(g.common, setup.changes(g, `"enabled":true`)),
			g.put("services", n, `"url":"http://%s"`, setup.upstream), g.put("routes", n, `"paths":["/"],"service":%d`, n))...)
		if held, _ := g.plans.Current().HeldBack(); len(held) > 0 {
			t.Errorf("held back: %v", held)
		}
		for _, q := range requests {
			r := g.sendAs(plainHTTP, userRequest{Request: q, user: "alice"})
			out = append(out, r.status+" "+r.header.Get("X-Got"))
		}
		return out
	}
	if got, want := outcomes(referring), outcomes(literal); !slices.Equal(got, want) {
		t.Errorf("got %q with references, but %q with literals", got, want)
	}
}

// awkwardSecrets look like templates, variables, escapes or references.
var awkwardSecrets = []string{
	"pa$(s)word", "$(headers.host)", "$(", "$$($(", "a$('b')", `$(error("x"))`, `\$(a)\`, "$host${host}$1", "{{.}}%s%41+&a=b#",
	`a:b,"c" 'é'`, "{vault://hex/61}",
}

// A plugin that sends a secret sends exactly the vault's value.
func TestResolvedSecretsAreData(t *testing.T) {
	t.Parallel()
	const model = `"route_type":"llm/v1/chat","model":{"provider":"openai","name":"m","options":{"upstream_url":"$URL"}}`
	g := newSecureGateway(t)
	received := make(chan string, 4)
	server := h2cServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		document, _ := schema.DecodeObject(body)
		form, _ := url.ParseQuery(string(body))
		received <- r.Header.Get("Key") + r.URL.Query().Get("key") + schema.GetString(document, "key") + form.Get("key")
		w.WriteHeader(http.StatusForbidden)
	})

	for _, c := range [][2]string{
		{"request-transformer-advanced", `{"add":{"headers":["key:SECRET"]}}`},
		{"request-transformer-advanced", `{"append":{"querystring":["key:SECRET"]}}`},
		{"request-transformer-advanced", `{"add":{"body":["key:SECRET"]}}`},
		{"request-transformer-advanced", `{"add":{"body":["n:1","key:SECRET"],"json_types":["number"]}}`},
		{"request-transformer-advanced", `{"rename":{"body":["messages:key"]},"replace":{"body":["key:SECRET"]}}`},
		{"ai-proxy", `{"auth":{"header_name":"key","header_value":"SECRET"},` + model + `}`},
		{"ai-proxy", `{"auth":{"param_name":"key","param_value":"SECRET","param_location":"query"},` + model + `}`},
		{"ai-proxy", `{"auth":{"param_name":"key","param_value":"SECRET","param_location":"body"},` + model + `}`},
		{"forward-auth", `{"url":"$URL","headers":{"key":"SECRET"}}`},
		{"upstream-oauth", `{"oauth":{"token_endpoint":"$URL","client_id":"a","client_secret":"b","token_post_args":{"key":"SECRET"}}}`},
	} {
		setup := &runningSetup{upstream: server.Listener.Addr().String(), configs: map[string]string{c[0]: strings.ReplaceAll(c[1], "$URL", server.URL)}}
		for _, secret := range awkwardSecrets {
			referring := setup.withSecrets(g, func(text string) string { return hexReference(strings.ReplaceAll(text, "SECRET", secret)) })
			g.serveShape(routeShapes[0], plainHTTP, referring, nil)

			r := g.sendAs(plainHTTP, userRequest{Request: chatForSecrets})
			got := "nothing, with status " + r.status
			for len(received) > 0 {
				got = <-received
			}
			if got != secret {
				t.Errorf("%s sent %s, want %s", c, got, secret)
			}
		}
	}
}

func TestSecretThatIsNoEntryIsHeldBack(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	for _, secret := range []string{"hunter2", "Basic hunter2:a"} {
		g.serve(g.put("plugins", 1, `"name":"request-transformer-advanced","config":{"replace":{"headers":[%q]}}`, hexReference(secret)))
		held, _ := g.plans.Current().HeldBack()
		if got := fmt.Sprint(held); !strings.Contains(got, "config.replace") || strings.Contains(got, "hunter2") {
			t.Errorf("%s: held back %s, want the field without the secret", secret, got)
		}
	}
}
