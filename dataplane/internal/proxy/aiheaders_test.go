package proxy_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// After a failover too, the provider's cookie and account stay behind, and another plugin's cookie does not.
func TestProviderHeadersAfterFailover(t *testing.T) {
	t.Parallel()
	provider := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Openai-Project"); got != "" {
			t.Errorf("%s got the client's project %q", r.URL.Path, got)
		}
		w.Header().Set("Set-Cookie", "provider="+r.URL.Path)
		w.Header().Set("Openai-Organization", "operator")
		if r.URL.Path == "/down" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(w, `{"choices":[]}`)
	})
	authorizer := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Set-Cookie", "session=1") })

	const target = `{"weight":%d,"route_type":"llm/v1/chat","auth":{"header_name":"Authorization","header_value":"k"},
		"model":{"provider":"openai","name":"m","options":{"upstream_url":%q}}}`
	g := newGateway(t, nil)
	g.serve(
		g.put("services", 1, `"url":%q`, provider), g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, `"name":"forward-auth","config":{"url":%q}`, authorizer),
		g.put("plugins", 2, `"name":"ai-proxy-advanced","config":{"balancer":{"algorithm":"priority","failover_criteria":["http_503","non_idempotent"]},
			"targets":[`+target+`,`+target+`]}`, 100, provider+"/down", 1, provider+"/up"),
	)

	r := g.do(strings.Replace(chatPost("/"), "Host: a", "Host: a\r\nOpenAI-Project: other", 1))
	if r.StatusCode != http.StatusOK || !slices.Equal(r.Header["Set-Cookie"], []string{"session=1"}) || r.Header.Get("Openai-Organization") != "" {
		t.Errorf("got %d %v, want 200 with the session's cookie alone, and no organization", r.StatusCode, r.Header)
	}
}
