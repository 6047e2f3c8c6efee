package proxy_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestPluginsChooseTheScheme checks that a plugin can redirect a request to another target with or
// without TLS, and that the two schemes do not share connections to one address.
func TestPluginsChooseTheScheme(t *testing.T) {
	respond := func(text string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) })
	}
	plain, secure := httptest.NewServer(respond("plain")), httptest.NewTLSServer(respond("secure"))
	defer plain.Close()
	defer secure.Close()
	at := func(s *httptest.Server) netip.AddrPort { return netip.MustParseAddrPort(s.Listener.Addr().String()) }

	redirect := &pdk.Plugin{
		Name: "elsewhere", Priority: 1, Schema: &schema.Schema{Name: "elsewhere", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) {
			return pdk.Phases{Access: func(x *pdk.Exchange) error {
				to := plain
				if x.Upstream.Scheme = x.Request.Header.Get("To"); x.Upstream.Scheme == "https" {
					to = secure
				}
				x.Upstream.Host, x.Upstream.Port = at(to).Addr().String(), int(at(to).Port())
				return nil
			}}, nil
		}),
	}

	for _, protocol := range []string{"http", "https"} {
		g := newGateway(t, nil, redirect)
		g.serve(
			g.change("services", schema.Object{"id": serviceID, "url": protocol + "://" + testkit.RefusingAddress(t)}),
			g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
			g.change("plugins", schema.Object{"id": "00000003-0000-4000-8000-000000000001", "name": "elsewhere"}),
		)
		for _, test := range [][2]string{{"http", "plain"}, {"https", "secure"}, {"http", "plain"}} {
			if r := g.do("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\nTo: " + test[0] + "\r\n\r\n"); r.body != test[1] {
				t.Errorf("service with %s, plugin with %s: got %d %q", protocol, test[0], r.StatusCode, r.body)
			}
		}
	}
}
