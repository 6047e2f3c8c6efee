package awslambda_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/awslambda"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestInvocationObeysProxyVariables(t *testing.T) {
	testkit.WithEnvProxy(t, func(proxy *testkit.EnvProxy) {
		defer dial.Use(proxy)()
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "result") }))
		defer server.Close()
		const config = `{"aws_region":"eu-west-1","aws_key":"k","aws_secret":"s","function_name":"f","ssl_verify":false,"host":%q,"port":%d}`
		for host, want := range map[string][]string{"lambda.test": {"lambda.test"}, "refused.test": {"refused.test"}, "exempt.test": nil} {
			p := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: fmt.Sprintf(config, host, server.Listener.Addr().(*net.TCPAddr).Port)})
			if r := p.Do(pdktest.Request{}); r.Status != 200 || r.Body != "result" {
				t.Errorf("%s: got %d %q (%v), want the function's result", host, r.Status, r.Body, r.Err)
			}
			proxy.Expect(t, want...)
		}
	})
}
