package proxy_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// TestOnlyConfiguredNamesIdentifyAServer tries each certificate on each combination of a service and a source of the Host
// header. They share a gateway and the servers, so that a connection or session would be noticed under other rules.
func TestOnlyConfiguredNamesIdentifyAServer(t *testing.T) {
	const (
		host   = "api.test"    // the service's host, which is an upstream
		target = "127.0.0.1"   // its target
		client = "example.com" // the client's Host
		listed = `,"hosts":["example.com"]`
	)
	transformer := func(value string) string {
		return `"name":"request-transformer","config":{"replace":{"headers":["Host:` + value + `"]}}`
	}
	directive := func(value string) string {
		return `"name":"nginx-directives","config":{"location":[{"name":"proxy_set_header","args":["Host","` + value + `"]}]}`
	}
	const forwarded = `,"filters":{"ingress_nginx":{"forwarded_for":"replace","use_forwarded_headers":true,"real_ip_from":["127.0.0.0/8"]}}`
	sources := []struct {
		route, plugin, sent string
		// byClient is set if the client chooses sent, and open if the route does not limit that choice.
		byClient, open bool
	}{
		{sent: target},
		{route: `,"preserve_host":true`, sent: client, byClient: true, open: true},
		{route: `,"preserve_host":true` + listed, sent: client, byClient: true},
		{route: `,"filters":{"rewrite":{"host":"set.test"}}`, sent: "set.test"},
		{route: `,"preserve_host":true` + listed + forwarded, sent: "set.test", byClient: true, open: true},
		{plugin: directive("$http_label.test"), sent: "set.test"},
		{plugin: directive("$http_name"), sent: "set.test", byClient: true, open: true},
		{plugin: transformer("set.test"), sent: "set.test"},
		{plugin: transformer("$(headers.label).test"), sent: "set.test"},
		{plugin: transformer("$(headers.host)"), sent: client, byClient: true, open: true},
		{plugin: transformer("$(headers.host)"), route: listed, sent: client, byClient: true},
		{plugin: transformer("$(headers.name)"), route: listed, sent: "set.test", byClient: true, open: true},
	}

	ca := tlstest.Issue(t, tlstest.Options{CA: true})
	g := newVerifyingGateway(t, ca)
	for _, name := range []string{host, target, client, "set.test", "named.test", "san.test", "other.test"} {
		backend := tlsBackend(t, tlstest.Issue(t, tlstest.Options{Hosts: []string{name}, Issuer: ca}), &tls.Config{})
		for _, s := range sources {
			var sent, beside []string
			if !s.open {
				sent = []string{s.sent}
			}
			if s.byClient {
				beside = []string{target}
			}

			for service, accepted := range map[string][]string{
				"": slices.Concat(sent, []string{host, target}),
				fmt.Sprintf(`,"ca_certificates":[%q]`, numberedID(1)):                  {s.sent, host, target},
				`,"tls_sans":{"dnsnames":["san.test"]}`:                                slices.Concat(sent, beside, []string{"san.test"}),
				`,"tls_server_name":"named.test"`:                                      {"named.test"},
				`,"tls_server_name":"named.test","tls_sans":{"dnsnames":["san.test"]}`: {"san.test"},
			} {
				changes := []config.Change{
					g.put("ca_certificates", 1, `"cert":%q`, ca.PEM),
					g.put("upstreams", 1, `"name":%q`, host),
					g.put("targets", 1, `"target":%q,"upstream":{"id":%q}`, backend, numberedID(1)),
					g.put("services", 1, `"url":"https://%s","retries":0%s`, host, service),
					g.put("routes", 1, `"paths":["/"],"service":1%s`, s.route),
				}
				if s.plugin != "" {
					changes = append(changes, g.put("plugins", 1, "%s", s.plugin))
				}
				g.serve(changes...)

				want := 502
				if slices.Contains(accepted, name) {
					want = 404
				}
				if got := g.get("/", "Label: set", "Name: set.test", "X-Forwarded-Host: set.test").StatusCode; got != want {
					t.Errorf("certificate for %s, service {%s}, %+v: status %d, want %d", name, service, s, got, want)
				}
			}
		}
	}
}

// A service's host does not identify the other server to which a plugin sends the request.
func TestServiceHostDoesNotIdentifyAnotherServer(t *testing.T) {
	ca := tlstest.Issue(t, tlstest.Options{CA: true})
	g := newVerifyingGateway(t, ca)
	_, port, _ := net.SplitHostPort(tlsBackend(t, tlstest.Issue(t, tlstest.Options{Hosts: []string{"api.test"}, Issuer: ca}), &tls.Config{}))
	g.serve(
		g.put("services", 1, `"url":"https://api.test:%s","retries":0`, port),
		g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, `"name":"route-transformer-advanced","config":{"host":"127.0.0.1"}`),
	)
	g.expectReason(g.get("/"), `is for "api.test", not "127.0.0.1"`)
}

func TestMirrorIsNotIdentifiedByTheClientsHost(t *testing.T) {
	ca := tlstest.Issue(t, tlstest.Options{CA: true})
	for name, want := range map[string]bool{"127.0.0.1": true, "example.com": false} {
		g := newVerifyingGateway(t, ca)
		peer := newTLSPeer(t, tlstest.Issue(t, tlstest.Options{Hosts: []string{name}, Issuer: ca}))
		g.serve(
			g.put("services", 1, `"url":%q`, pathServer(t)),
			g.put("services", 2, `"url":"https://%s"`, peer.address),
			g.put("routes", 1, `"paths":["/"],"preserve_host":true,"service":1`),
			g.put("route_mirrors", 1, `"route":1,"service":2`),
		)
		g.get("/")
		testkit.WaitFor(t, "a connection", func() bool { return peer.refused.Load() || peer.reached.Load() })
		if got := peer.reached.Load(); got != want {
			t.Errorf("with a certificate for %s, the copy arrived: %t, want %t", name, got, want)
		}
	}
}

func TestKubernetesAdviceNamesAnnotations(t *testing.T) {
	ca := tlstest.Issue(t, tlstest.Options{CA: true})
	g := newVerifyingGateway(t, ca)
	misnamed := tlsBackend(t, tlstest.Issue(t, tlstest.Options{Hosts: []string{"other.test"}, Issuer: ca}), &tls.Config{})
	untrusted := tlsBackend(t, tlstest.Issue(t, tlstest.Options{Name: "Own"}), &tls.Config{})
	for _, c := range []struct{ backend, service, want string }{
		{misnamed, "", `the annotation konghq.com/host-header, or set konghq.com/tls-verify: "false"`},
		{untrusted, "", `the annotation konghq.com/ca-certificates-secrets, or set konghq.com/tls-verify: "false"`},
		{misnamed, `,"tls_server_name":"a.test"`, "use its name in the BackendTLSPolicy"},
		{untrusted, `,"tls_sans":{"dnsnames":["upstream_balancer"]}`, "add its CA to the annotation proxy-ssl-secret"},
	} {
		g.serve(
			g.put("services", 1, `"url":"https://%s","retries":0,"tags":[%q]%s`, c.backend, entity.ControllerTag, c.service),
			g.put("routes", 1, `"paths":["/"],"service":1`),
		)
		g.expectReason(g.get("/"), c.want)
	}
}
