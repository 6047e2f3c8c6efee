package proxy_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var testMatch = pdk.RuleMatch{Rule: 7, Message: "always", Part: "argument q", Exclusion: json.RawMessage(`{"rule":7,"argument":"q"}`)}

// matcherPlugin adds testMatch to every request, and refuses it if its config says so.
func matcherPlugin() *pdk.Plugin {
	fields := schema.PluginConfig(schema.Field{Name: "refuse", Type: schema.Boolean})
	return &pdk.Plugin{
		Name: "matcher", Priority: 1_000_000_000, Schema: &schema.Schema{Name: "matcher", Fields: []schema.Field{schema.ProtocolsHTTP(), fields}},
		Build: pdk.Build(func(_ pdk.Env, c struct{ Refuse bool }) (pdk.Phases, error) {
			return pdk.Phases{Access: func(x *pdk.Exchange) error {
				x.AddRuleMatch(testMatch)
				if c.Refuse {
					return x.Fail(http.StatusForbidden, "Forbidden")
				}
				return nil
			}}, nil
		}),
	}
}

// Each ID that the client gets for a refusal leads to the match: that in the headers, and that in the body.
func TestRuleMatchesOfSubrequests(t *testing.T) {
	t.Parallel()
	g := newRecordingGateway(t, 0, matcherPlugin(), callerPlugin())
	rewrite := `"name":"nginx-directives","config":{"location":[{"name":"rewrite","args":["^","/inner","last"]}]}`
	g.serve(
		g.put("routes", 1, `"paths":["/inner"]`), g.put("plugins", 1, `"route":1,"name":"matcher","config":{"refuse":true}`),
		g.put("routes", 2, `"paths":["/rerouted"]`), g.put("plugins", 2, `"route":2,%s`, rewrite),
		g.put("routes", 3, `"paths":["/twice"]`), g.put("plugins", 3, `"route":3,%s`, rewrite), g.put("plugins", 4, `"route":3,"name":"matcher"`),
		g.put("routes", 4, `"paths":["/called"]`), g.put("plugins", 5, `"route":4,"name":"caller","config":{"url":"/inner"}`),
	)

	want := requestlog.EncodeRuleMatches([]pdk.RuleMatch{testMatch})
	for _, path := range []string{"/inner", "/rerouted", "/twice", "/called"} {
		r := g.get(path)
		var body struct {
			ID string `json:"request_id"`
		}
		if err := json.Unmarshal([]byte(r.body), &body); err != nil || body.ID == "" || r.StatusCode != http.StatusForbidden {
			t.Fatalf("%s: got %d %s, want 403 with a request ID", path, r.StatusCode, r.body)
		}

		ids := []string{body.ID}
		if path != "/called" { // a plugin's call is a request of its own
			ids = append(ids, r.Header.Get("X-Kong-Request-Id"))
		}
		for _, id := range ids {
			if got := g.await(requestlog.Query{ID: id}); got.RuleMatches != want {
				t.Errorf("%s: the record of %s has the matches %q, want %q", path, got.Path, got.RuleMatches, want)
			}
		}
	}
}
