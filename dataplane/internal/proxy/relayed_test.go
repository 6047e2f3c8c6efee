package proxy_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A response that a plugin relays from another server gets the same gateway headers as an upstream
// response, and the wait for it is not gateway latency. The upstream path is set even without a
// service.
func TestRelayedResponses(t *testing.T) {
	const wait = time.Hour
	relay := &pdk.Plugin{
		Name: "relay", Priority: 1, Schema: &schema.Schema{Name: "relay", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) {
			return pdk.Phases{Access: func(x *pdk.Exchange) error {
				x.Start = x.Start.Add(-wait)
				x.Waited, x.Relayed = wait, true
				if v := x.Request.Header.Get("X-Via"); v != "" {
					x.Response.Header.Set("Via", v)
				}
				return x.ExitBody(200, "text/plain", []byte(x.Upstream.Method+" "+x.Upstream.Path+"?"+x.Upstream.RawQuery))
			}}, nil
		}),
	}

	g := newGateway(t, nil, relay)
	const route = "00000000-0000-4000-8000-000000000001"
	g.serve(
		g.change("routes", schema.Object{"id": route, "paths": []any{"/functions"}}),
		g.change("plugins", schema.Object{"name": "relay", "route": schema.Object{"id": route}}),
	)

	for _, test := range []struct{ line, want string }{{"", "2 sluice/test"}, {"X-Via: 1.1 cloud\r\n", "1.1 cloud, 2 sluice/test"}} {
		a := g.do("GET /functions/a%20b?c=d HTTP/1.1\r\nHost: x\r\n" + test.line + "\r\n")
		if a.StatusCode != 200 || a.body != "GET /a%20b?c=d" || a.Header.Get("Via") != test.want {
			t.Errorf("got %d %q with Via %q, want %q", a.StatusCode, a.body, a.Header.Get("Via"), test.want)
		}
		if own, err := strconv.Atoi(a.Header.Get("X-Kong-Response-Latency")); err != nil || own >= int(wait.Milliseconds()) {
			t.Errorf("the gateway took %d ms", own)
		}
	}
}
