package e2e

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// defaultChange is a request whose outcome rests on a default. Its texts may use the variables of newDefaultsBackends.
type defaultChange struct {
	name string
	// document is a declarative file without its version. objects are Kubernetes objects, which the last release's controller translates.
	document, objects string
	// settings are the nodes' flags.
	settings []string
	// path is requested with the host a.test; "" means "/".
	path string
	// released is the status from a node of the last release, and current that from a node of this version.
	released, current int
}

const guardedAdmin = `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]},
  {paths: [/admin], strip_path: false, plugins: [{name: key-auth}]}]}]`

// defaultChanges has a row for each default that has changed since the last release, and for the ordinary traffic that the change must spare.
var defaultChanges = []defaultChange{
	{
		name:     "lua_ssl_trusted_certificate adds to the system CAs",
		document: `services: [{url: "https://localhost:$PUBLIC_PORT", routes: [{paths: [/]}]}]`,
		settings: []string{"--lua_ssl_trusted_certificate", "$PRIVATE_CA_FILE"},
		released: 502,
		current:  200,
	},
	{
		name:     "the CAs for all upstreams still pin",
		document: `services: [{url: "https://localhost:$PUBLIC_PORT", routes: [{paths: [/]}]}]`,
		settings: []string{"--nginx_proxy_proxy_ssl_trusted_certificate", "$PRIVATE_CA_FILE"},
		released: 502,
		current:  502,
	},
	{
		name: "the service's host identifies an upstream's targets",
		document: `services: [{url: "https://api.test", routes: [{paths: [/]}]}]
upstreams: [{name: api.test, targets: [{target: "127.0.0.1:$PUBLIC_PORT"}]}]`,
		released: 502,
		current:  200,
	},
	{
		name: "a Host from the request does not identify the server",
		document: `services: [{url: "https://127.0.0.1:$PUBLIC_PORT", routes: [{paths: [/]}]}]
plugins: [{name: request-transformer, config: {replace: {headers: ["Host:$(query_params.host)"]}}}]`,
		path:     "/?host=api.test",
		released: 200,
		current:  502,
	},
	{
		name: "health checks trust the service's CA",
		document: `ca_certificates: [{id: 00000000-0000-4000-8000-000000000001, cert: "$PRIVATE_CA"}]
services: [{url: "https://pool", ca_certificates: [00000000-0000-4000-8000-000000000001], routes: [{paths: [/]}]}]
upstreams:
- name: pool
  host_header: api.test
  targets: [{target: "127.0.0.1:$PRIVATE_PORT"}]
  healthchecks: {active: {type: https, healthy: {interval: 0.1, successes: 1}, unhealthy: {interval: 0.1, tcp_failures: 1}}}`,
		released: 503,
		current:  200,
	},
	{
		name:     "another case takes only whole names",
		document: guardedAdmin,
		path:     "/Admin-guide",
		released: 401,
		current:  200,
	},
	{
		name:     "another case of a guarded name stays guarded",
		document: guardedAdmin,
		path:     "/Admin.php",
		released: 401,
		current:  401,
	},
	{
		name: "a termination below 400 is no guard",
		document: `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]},
  {paths: [/health], plugins: [{name: request-termination, config: {status_code: 202}}]}]}]`,
		path:     "/Health/diet",
		released: 202,
		current:  200,
	},
	{
		name:     "a guard keeps its path",
		document: strings.Replace(guardedAdmin, "{paths: [/]}", "{paths: [/], hosts: [a.test]}", 1),
		path:     "/admin",
		released: 200,
		current:  401,
	},
	{
		name:     "the tag opens a kept path",
		document: strings.Replace(guardedAdmin, "{paths: [/]}", "{paths: [/], hosts: [a.test], tags: [allow-bypassed_guard]}", 1),
		path:     "/admin",
		released: 200,
		current:  200,
	},
	{
		name: "a guard's condition holds in any spelling",
		document: `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]}]}]
plugins: [{name: key-auth, condition: 'http.path ^= "/admin"'}]`,
		path:     "/Admin",
		released: 200,
		current:  401,
	},
	{
		name:     "another spelling needs HTTPS",
		document: `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]}, {paths: [/admin], protocols: [https]}]}]`,
		path:     "/Admin",
		released: 200,
		current:  426,
	},
	{
		name: "an address rule precedes the login",
		document: `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]}]}]
plugins: [{name: key-auth}, {name: ip-restriction, config: {deny: [127.0.0.1]}}]`,
		released: 401,
		current:  403,
	},
	{
		name: "acl denies a consumer by its name",
		document: `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]}]}]
consumers: [{username: ann, keyauth_credentials: [{key: k}]}]
plugins: [{name: key-auth}, {name: acl, config: {deny: [ann]}}]`,
		path:     "/?apikey=k",
		released: 200,
		current:  403,
	},
	{
		name: "a termination precedes what responds",
		document: `routes: [{paths: [/], plugins: [{name: redirect, config: {location: "https://a.test"}}]}]
plugins: [{name: request-termination, config: {status_code: 451}}]`,
		released: 301,
		current:  451,
	},
	{
		name: "Kong's placeholder responds last",
		document: `routes: [{paths: [/], plugins: [{name: redirect, config: {location: "https://a.test"}}]}]
plugins: [{name: request-termination, config: {status_code: 500, message: no existing backendRef provided}}]`,
		released: 301,
		current:  301,
	},
	{
		name: "the firewall refuses the names of lock files",
		document: `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]}]}]
plugins: [{name: firewall}]`,
		path:     "/files/report.lock",
		released: 200,
		current:  403,
	},
	{
		name: "the firewall reads a list of methods without pipes",
		document: `services: [{url: "http://127.0.0.1:$PLAIN_PORT", routes: [{paths: [/]}]}]
plugins: [{name: firewall, config: {rules: "SecAction \"id:1,phase:1,pass,nolog,setvar:'tx.allowed_methods=GET POST'\""}}]`,
		released: 200,
		current:  200,
	},
	{
		name: "ingress-nginx's HTTPS backends stay unverified",
		objects: `{apiVersion: v1, kind: Service, metadata: {name: app},
spec: {type: ExternalName, externalName: localhost, ports: [{port: $PRIVATE_PORT}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: app, annotations: {nginx.ingress.kubernetes.io/backend-protocol: HTTPS}},
spec: {ingressClassName: nginx, defaultBackend: {service: {name: app, port: {number: $PRIVATE_PORT}}}}}`,
		released: 200,
		current:  200,
	},
}

// TestUpgradeFromReleaseChangesDefaults runs a node of each version on the last release's control plane, as
// happens while `helm upgrade` replaces both planes.
func TestUpgradeFromReleaseChangesDefaults(t *testing.T) {
	release := releaseBinaries(t)
	variables, systemCAs := newDefaultsBackends(t)
	for _, row := range defaultChanges {
		t.Run(row.name, func(t *testing.T) {
			var c *cluster
			if row.objects == "" {
				c = newClusterWithBinaries(t, release, 0)
				c.must("POST", "/config/sync", "_format_version: \"3.0\"\n"+variables.Replace(row.document), 200)
			} else {
				k := newKubeFixture(t)
				k.apply("%s", variables.Replace(row.objects))
				c = newClusterWithBinaries(t, release, 0,
					"--kubernetes_controller=on", "--kubeconfig", k.Kubeconfig, "--ingress_class=nginx", "--kubernetes_trusted_namespaces=default")
			}

			start := func(dir string) *node {
				n := c.newNode()
				for _, setting := range row.settings {
					n.args = append(n.args, variables.Replace(setting))
				}
				n.dir = dir
				n.env = []string{"SSL_CERT_FILE=" + systemCAs}
				n.copyPrefixTemplate()
				n.start()
				n.awaitReady()
				return n
			}

			// The new node starts first, so that what takes the old one a while, such as a health check, has happened on both.
			current := start("")
			path := cmp.Or(row.path, "/")
			start(release).awaitStatus(path, row.released, headers{"Host", "a.test"})
			current.awaitStatus(path, row.current, headers{"Host", "a.test"})
		})
	}
}

// newDefaultsBackends starts the backends of defaultChanges. It returns the variables, and the file of the nodes' system CAs.
//
//   - $PLAIN_PORT is an HTTP server.
//   - $PUBLIC_PORT and $PRIVATE_PORT are HTTPS servers for api.test and localhost. A system CA has signed only the first.
//   - $PRIVATE_CA is the other CA as a quoted string's content, and $PRIVATE_CA_FILE its file.
func newDefaultsBackends(t *testing.T) (variables *strings.Replacer, systemCAs string) {
	portOf := func(issuer *tlstest.Certificate) string {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(s.Close)
		if issuer == nil {
			s.Start()
		} else {
			leaf := tlstest.Issue(t, tlstest.Options{Hosts: []string{"api.test", "localhost"}, Issuer: issuer})
			s.TLS = &tls.Config{Certificates: []tls.Certificate{leaf.TLS()}}
			s.StartTLS()
		}
		_, port, _ := net.SplitHostPort(s.Listener.Addr().String())
		return port
	}

	public := tlstest.Issue(t, tlstest.Options{Name: "public", CA: true})
	private := tlstest.Issue(t, tlstest.Options{Name: "private", CA: true})
	systemCAs, _ = public.Files(t)
	privateFile, _ := private.Files(t)
	return strings.NewReplacer(
		"$PLAIN_PORT", portOf(nil), "$PUBLIC_PORT", portOf(public), "$PRIVATE_PORT", portOf(private),
		"$PRIVATE_CA_FILE", privateFile, "$PRIVATE_CA", strings.ReplaceAll(private.PEM, "\n", `\n`),
	), systemCAs
}
