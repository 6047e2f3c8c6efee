package awslambda_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/awslambda"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestInvocationGoesDirectFirst(t *testing.T) {
	testkit.WithEnvProxy(t, func(proxy *testkit.EnvProxy) {
		defer dial.Use(proxy)()
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "result") }))
		defer server.Close()
		const config = `{"aws_region":"eu-west-1","aws_key":"k","aws_secret":"s","function_name":"f","ssl_verify":false,"host":%q,"port":%d}`
		port := server.Listener.Addr().(*net.TCPAddr).Port
		invoke := func(host string) *pdktest.Result {
			return pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: fmt.Sprintf(config, host, port)}).Do(pdktest.Request{})
		}

		for _, host := range []string{"lambda.test", "refused.test", "silent.test", "exempt.test"} {
			// On a machine that stalls, a direct connection can be slow enough for the proxy to be asked too.
			testkit.WaitFor(t, "a direct call to "+host, func() bool {
				if r := invoke(host); r.Status != 200 || r.Body != "result" {
					t.Fatalf("%s: got %d %q (%v), want the function's result", host, r.Status, r.Body, r.Err)
				}
				return len(proxy.Take()) == 0
			})
		}

		defer dial.Use(noDNS{proxy})()
		for host, want := range map[string]int{"lambda.test": 200, "refused.test": 500, "exempt.test": 500} {
			if r := invoke(host); r.Status != want {
				t.Errorf("%s without a direct path: got %d (%v), want %d", host, r.Status, r.Err, want)
			}
		}
	})
}

// noDNS is the resolver of a network in which only the proxy knows outside names.
type noDNS struct{ dial.Resolver }

func (noDNS) Addresses(context.Context, string, uint16, bool) ([]netip.AddrPort, error) {
	return nil, dial.ErrNotFound
}
