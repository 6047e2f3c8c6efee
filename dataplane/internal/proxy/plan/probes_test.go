package plan_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// Unhealthy targets are not probed here, so only the change of a service can bring the target back.
func TestProbesVerifyAsTheServicesDo(t *testing.T) {
	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	var probes atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { probes.Add(1) }))
	server.Config.ErrorLog = hclog.NewNullLogger().StandardLogger(nil)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{tlstest.Issue(t, tlstest.Options{Hosts: []string{"api.test"}, Issuer: ca}).TLS()}}
	server.StartTLS()
	defer server.Close()

	r := newFixture(t)
	r.apply(true,
		put("ca_certificates", "ca", object{"cert": ca.PEM}),
		put("upstreams", "u", object{"name": "api.test", "healthchecks": object{"active": object{
			"type": "https", "http_path": "/", "timeout": 60, "https_verify_certificate": true,
			"healthy": object{"interval": 0.01}, "unhealthy": object{"tcp_failures": 1},
		}}}),
		put("targets", "t", object{"target": server.Listener.Addr().String(), "weight": 1, "upstream": ref("u")}),
	)
	isHealthy := func() bool { return r.Current().UpstreamHealthy("api.test") }
	expectRefused := func(why string) {
		t.Helper()
		testkit.WaitFor(t, "a refusal "+why, func() bool { return !isHealthy() })
	}
	expectAccepted := func(why string) {
		t.Helper()
		before := probes.Load()
		testkit.WaitFor(t, "probes "+why, func() bool { return probes.Load() > before+2 && isHealthy() })
	}
	putService := func(id, host, serverName string) {
		r.apply(false, put("services", id, object{"protocol": "https", "host": host, "tls_server_name": serverName, "ca_certificates": []string{"ca"}}))
	}

	expectRefused("without a service")
	putService("a", "api.test", "")
	expectAccepted("with the service's CA and host")
	putService("a", "api.test", "other.test")
	expectRefused("for another tls_server_name")
	putService("b", "api.test", "api.test")
	expectAccepted("with a second service that accepts")
	r.apply(false, remove("ca_certificates", "ca"))
	expectRefused("without the CA")
	r.apply(false, put("ca_certificates", "ca", object{"cert": ca.PEM}))
	expectAccepted("with the CA again")
	putService("b", "elsewhere.test", "api.test")
	expectRefused("after that service has left")
}
