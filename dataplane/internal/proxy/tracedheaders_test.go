package proxy_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
)

func TestTraceHasTheBackendsHeaders(t *testing.T) {
	t.Parallel()
	received := make(chan http.Header, 3)
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Host", r.Host)
		r.Header.Del("Connection")
		received <- r.Header
		w.WriteHeader(http.StatusNotFound)
	})

	g := newRecordingGateway(t, 0)
	g.serve(
		g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`), g.put("consumers", 1, `"username":"alice"`),
		g.put("keyauth_credentials", 1, `"key":%q,"consumer":{"id":%q}`, secret, numberedID(1)),
		g.put("plugins", 1, `"name":"key-auth","config":{"key_names":["pass"],"hide_credentials":false}`),
		g.put("plugins", 2, `"name":"request-transformer","config":{"remove":{"headers":["X-Removed"]},"add":{"headers":["X-Added:from-the-config"]}}`),
		g.put("plugins", 3, `"name":"request-transformer-advanced","config":{"add":{"headers":["X-Old:$(headers.cookie or 'none')"]}}`),
	)
	if err := g.proxy.Traces.Start(requestlog.Trace{ID: "t", Route: numberedID(1), Count: 2, Timeout: 3600}); err != nil {
		t.Fatal(err)
	}
	send := func(lines ...string) []requestlog.Header {
		response := g.get("/", append(lines, "Pass: "+secret)...)
		traced := g.await(requestlog.Query{ID: response.Header.Get("X-Kong-Request-Id"), Limit: 1}).Traced
		if traced == nil {
			return nil
		}
		return traced.UpstreamHeaders
	}

	got := http.Header{}
	for _, h := range send("Authorization: Bearer token", "Cookie: a=b", "X-Copy: key="+secret, "X-Removed: 1", "X-Twice: 1", "X-Twice: 2",
		"X-Oidc-Data: eyJhbGciOiJub25lIn0.e30.c2ln", "Sec-WebSocket-Protocol: bearer, token", "Referer: http://u:pw@app.test/a?token=t") {
		got.Add(h.Name, h.Value)
	}
	want := <-received
	for name, masked := range map[string]string{
		"Pass": "REDACTED", "Authorization": "REDACTED", "Cookie": "REDACTED", "X-Copy": "key=REDACTED", "X-Added": "******",
		"X-Old": "REDACTED", "X-Oidc-Data": "REDACTED", "Sec-WebSocket-Protocol": "REDACTED", "Referer": "http://******@app.test/a?token=******",
	} {
		want.Set(name, masked)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("headers (-received +traced):\n%s", diff)
	}

	var many []string
	for i := range 80 {
		many = append(many, fmt.Sprintf("X-%d: %s", i, strings.Repeat("v", 300)))
	}
	if list := send(many...); len(list) != 65 || len(list[10].Value) != 259 || !strings.HasSuffix(list[64].Value, " more") {
		t.Errorf("got %d headers, want 64 shortened ones and a count of the rest", len(list))
	}
	if list := send(); list != nil {
		t.Errorf("a request without a trace has the headers %v, want none", list)
	}
}
