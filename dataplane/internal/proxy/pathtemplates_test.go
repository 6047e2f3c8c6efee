package proxy_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
)

// No template lets a client's text add a parent segment to a path, in any spelling that a server resolves.
func TestPathTemplatesKeepTheirPrefix(t *testing.T) {
	t.Parallel()
	const model = `{"route_type":"llm/v1/chat","auth":{"header_name":"a","header_value":"b"},"model":{"provider":"openai","name":"m","options":{"upstream_url":"$URL%s"}}}`
	statuses := map[string]int{"a": 418, "a/b": 418, "a%2Fb": 418, "a..b": 418, "ab../.c": 418}
	for _, dots := range []string{"..", "%2e%2E", ".%2e", "%252e%252e"} {
		for _, rest := range []string{"", "/a", "%2fa", "%5Ca", ";b/a", "%3B/a", "%252Fa", "%20/a"} {
			statuses[dots+rest] = http.StatusBadRequest
		}
	}

	g := newGateway(t, nil)
	upstream := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	plugin := func(name, text string) config.Change {
		return g.put("plugins", 1, `"name":%q,"config":%s`, name, strings.ReplaceAll(text, "$URL", upstream))
	}

	for name, change := range map[string]config.Change{
		"header":        plugin("request-transformer", `{"replace":{"uri":"/public/$(headers.v)"}}`),
		"capture":       plugin("request-transformer", `{"replace":{"uri":"/public/$(uri_captures.v)/a"}}`),
		"Lua":           plugin("request-transformer", `{"replace":{"uri":"/public/$(headers.v:lower() or '/../')"}}`),
		"own segment":   plugin("request-transformer", `{"replace":{"uri":"/a/../public/$(headers.v)"}}`),
		"two values":    plugin("request-transformer-advanced", `{"replace":{"uri":"/public/$(headers.first)$(headers.rest)"}}`),
		"query":         plugin("route-transformer-advanced", `{"path":"/public/$(query_params.v)"}`),
		"AI":            plugin("ai-proxy", fmt.Sprintf(model, "/public/$(uri_captures.v)")),
		"AI two values": plugin("ai-proxy", fmt.Sprintf(model, "/public/$(headers.first)$(headers.rest)")),
		"nginx":         plugin("nginx-directives", `{"location":[{"name":"rewrite","args":["^","/public/$http_v","break"]}]}`),
		"route filter":  g.put("routes", 1, `"paths":["/"],"service":1,"filters":{"rewrite":{"regex":"^/in(.*)","substitution":"/public/$1"}}`),
	} {
		g.serve(g.put("services", 1, `"url":%q`, upstream), g.put("routes", 1, `"paths":["~/in(?<v>.*)"],"service":1`))
		g.apply(change)
		for value, want := range statuses {
			r := g.do(fmt.Sprintf("POST /in%s?v=%[1]s HTTP/1.1\r\nHost: a\r\nV: %[1]s\r\nFirst: %s\r\nRest: %s\r\n"+
				"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", value, value[:1], value[1:], len(chatForSecrets.Body), chatForSecrets.Body))
			if r.StatusCode != want {
				t.Errorf("%s: %s got %d, want %d", name, value, r.StatusCode, want)
			}
		}
	}

	g.serve(
		g.put("services", 1, `"url":%q`, upstream),
		g.put("routes", 1, `"paths":["/"],"service":1`),
		plugin("forward-auth", `{"url":"$URL/check/$request_uri"}`),
	)
	for target, want := range map[string]int{"/a?b=/../": 418, "/..;/health": 400, "/..%5Chealth": 400} {
		if r := g.get(target); r.StatusCode != want {
			t.Errorf("forward-auth: %s got %d, want %d", target, r.StatusCode, want)
		}
	}
}
