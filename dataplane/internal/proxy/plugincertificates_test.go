package proxy_test

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// noConnection says why a data plane does not connect to a server that a plugin's manifest names.
var noConnection = map[string]string{
	"acme":                      "the control plane connects",
	"redirect":                  "the client connects",
	"ai-rate-limiting-advanced": "it needs ai-proxy, and has the Redis client of rate-limiting-advanced",
}

// moreConnections has the kinds of connection that no manifest has. $TLS is the server's address.
var moreConnections = map[string][]string{
	"opentelemetry": {`{"traces_endpoint":"grpcs://$TLS","queue":{"max_batch_size":1,"max_retry_time":0}}`},
	"ldap-auth":     {`{"ldap_host":"127.0.0.1","ldap_port":"$TLS_PORT","start_tls":true,"base_dn":"dc=a","attribute":"cn"}`},
	"aws-lambda": {`{"aws_region":"eu-west-1","aws_key":"k","aws_secret":"s","function_name":"f","host":"127.0.0.1","port":"$TLS_PORT",
		"aws_assume_role_arn":"arn:aws:iam::123456789012:role/r","aws_sts_endpoint_url":"https://$TLS"}`},
	"rate-limiting": {
		`{"minute":1,"policy":"redis","fault_tolerant":false,"redis":{"ssl":true,"cluster_nodes":[{"ip":"127.0.0.1","port":"$TLS_PORT"}]}}`,
		`{"minute":1,"policy":"redis","redis":{"ssl":true,"sentinel_master":"m","sentinel_role":"master",
			"sentinel_nodes":[{"host":"127.0.0.1","port":"$TLS_PORT"}]}}`,
	},
}

var (
	serverAddress = regexp.MustCompile(`\$(PEER|SINK|UPSTREAM)\b`)
	serverPort    = regexp.MustCompile(`\$((PEER|SINK|UPSTREAM|LDAP)_)?PORT`)
	namedField    = regexp.MustCompile(`or set (?:the service's protocol to https and )?([\w.]+): false`)
)

// tlsSwitches has the values that make a plugin use TLS, by field.
var tlsSwitches = map[string]any{"tls": true, "https": true, "ldaps": true, "disable_https": false, "opa_protocol": "https"}

// connectionsOf turns the configs in a plugin's manifest into ones that connect to $TLS.
func connectionsOf(t *testing.T, p *pdk.Plugin) []string {
	m := plugintest.Of(t, p.Name)
	var plain []plugintest.JSON
	for _, c := range m.Calls {
		plain = append(plain, c.Config)
	}
	if len(plain) == 0 && len(m.Logins) > 0 {
		plain = append(plain, m.Logins[0].Config)
	} else if len(plain) == 0 && len(m.Cases) > 0 {
		plain = append(plain, m.Cases[0].Config)
	}

	configs := slices.Clone(moreConnections[p.Name])
	for _, config := range plain {
		text := serverPort.ReplaceAllLiteralString(string(config), "$TLS_PORT")
		text = serverAddress.ReplaceAllLiteralString(text, "$TLS")
		if !strings.Contains(text, "$TLS") {
			continue
		}
		for _, f := range p.Schema.Field("config").Fields {
			if value, found := tlsSwitches[f.Name]; found {
				text = withField(t, text, f.Name, value)
			}
		}
		configs = append(configs, strings.ReplaceAll(text, "http://$TLS", "https://$TLS"))
	}
	for _, use := range m.Redis {
		if use.Skip == "" {
			configs = append(configs, strings.Replace(string(use.Config), `"$REDIS"`, `{"host":"127.0.0.1","port":"$TLS_PORT","ssl":true}`, 1))
		}
	}
	return configs
}

// withField returns a JSON config with a value at a dotted path.
func withField(t *testing.T, config, path string, value any) string {
	root, err := schema.DecodeObject([]byte(config))
	if err != nil {
		t.Fatal(err)
	}
	o := root
	names := strings.Split(path, ".")
	for _, name := range names[:len(names)-1] {
		if o[name] == nil {
			o[name] = schema.Object{}
		}
		o = o[name].(schema.Object)
	}
	o[names[len(names)-1]] = value
	text, _ := schema.EncodeJSON(root)
	return string(text)
}

// verifyFields returns the fields that switch verification, by their paths below f.
func verifyFields(f *schema.Field, prefix string) map[string]*schema.Field {
	found := map[string]*schema.Field{}
	for i := range f.Fields {
		member := &f.Fields[i]
		if member.Type == schema.Boolean && tlsclient.IsVerifyField(member.Name) && !member.Unsupported {
			found[prefix+member.Name] = member
		}
		for _, inner := range []*schema.Field{member, member.Elements, member.Values} {
			if inner != nil {
				maps.Copy(found, verifyFields(inner, prefix+member.Name+"."))
			}
		}
	}
	return found
}

func TestOmittedAndNullFieldsVerify(t *testing.T) {
	for _, p := range plugins.All {
		for path, f := range verifyFields(p.Schema.Field("config"), "") {
			if f.Default != true {
				t.Errorf("%s: %s defaults to %v, want true", p.Name, path, f.Default)
			}
			if !f.NullIsDefault && !f.Extra && !f.Required {
				t.Errorf("%s: a null %s turns verification off, want NullIsDefault", p.Name, path)
			}
		}
	}
}

// connectionTrial is a plugin's config that has been given a request, and the server that it connects to.
type connectionTrial struct {
	verifyingGateway

	peer     *tlsPeer
	response response
}

// tryConnection sends a request through a plugin whose server has cert. service has the JSON members of the service
// beyond its URL.
func tryConnection(t *testing.T, ca, cert *tlstest.Certificate, plugin, config, service string) connectionTrial {
	g := newVerifyingGateway(t, ca)
	peer := newTLSPeer(t, cert)
	_, port, _ := net.SplitHostPort(peer.address)
	// The response suits an introspection endpoint, a token endpoint and a GraphQL server.
	upstream := testServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"active":true,"sub":"alice","access_token":"a","token_type":"Bearer","expires_in":60,
			"data":{"__schema":{"queryType":{"name":"Query"},"types":[{"name":"Query","fields":[{"name":"a"}]}]}}}`))
	})
	servers := strings.NewReplacer(`"$TLS_PORT"`, port, "$TLS_PORT", port, "$TLS", peer.address, "http://$PEER", upstream)
	if service != "" {
		upstream = "https://" + peer.address
	}
	g.serve(
		g.put("services", 1, `"url":%q,"retries":0%s`, upstream, service),
		g.put("routes", 1, `"paths":["/"],"service":1`),
		g.put("plugins", 1, `"name":%q,"config":%s`, plugin, servers.Replace(config)),
	)

	body := `{"messages":[{"role":"user","content":"hi"}]}`
	if limiter := plugintest.Of(t, plugin).Limiter; limiter != nil && limiter.Body != "" {
		body = limiter.Body
	}
	headers := "Authorization: Bearer token\r\nProxy-Authorization: ldap YWxpY2U6cGFzc3dvcmQ=\r\nContent-Type: application/json\r\n"
	response := g.do(fmt.Sprintf("POST / HTTP/1.1\r\nHost: example.com\r\n%sContent-Length: %d\r\n\r\n%s", headers, len(body), body))
	return connectionTrial{g, peer, response}
}

// expectRefusal checks that nothing arrives, and returns the text that has fix: the request's reason if it has
// failed, or else the error log.
func (c connectionTrial) expectRefusal(fix string) string {
	c.t.Helper()
	testkit.WaitFor(c.t, "a connection", func() bool { return c.peer.refused.Load() || c.peer.reached.Load() })
	if c.peer.reached.Load() {
		c.t.Fatal("data arrived at a server whose certificate must be refused")
	}
	if c.response.StatusCode >= 400 {
		return c.expectReason(c.response, fix).Reason
	}
	testkit.WaitFor(c.t, "the error log to say: "+fix, func() bool { return strings.Contains(c.log.String(), fix) })
	return c.log.String()
}

func (c connectionTrial) expectArrival() {
	c.t.Helper()
	testkit.WaitFor(c.t, "a connection", func() bool { return c.peer.refused.Load() || c.peer.reached.Load() })
	if !c.peer.reached.Load() {
		c.t.Errorf("the server was refused: %v\n%s", c.recent.Find(&requestlog.Query{Limit: 1}), c.log)
	}
}

// Each connection of each plugin accepts what a service does. It refuses an untrusted certificate, and a trusted one for
// another name. The field that its refusal names turns that off with false, but not with null.
func TestPluginsVerifyCertificates(t *testing.T) {
	t.Parallel()
	ca := tlstest.Issue(t, tlstest.Options{Name: "Public CA", CA: true})
	good := tlstest.Issue(t, tlstest.Options{Hosts: []string{"127.0.0.1"}, Issuer: ca})
	onlyCommonName := tlstest.Issue(t, tlstest.Options{Name: "127.0.0.1", Issuer: ca})
	misnamed := tlstest.Issue(t, tlstest.Options{Hosts: []string{"other.test"}, Issuer: ca})
	untrusted := tlstest.Issue(t, tlstest.Options{Name: "Own CA", Hosts: []string{"127.0.0.1"}})

	for _, p := range plugins.All {
		if noConnection[p.Name] != "" {
			continue
		}
		fields := slices.Sorted(maps.Keys(verifyFields(p.Schema.Field("config"), "")))
		for _, config := range connectionsOf(t, p) {
			t.Run(p.Name, func(t *testing.T) {
				t.Parallel()
				t.Log(config)
				tryConnection(t, ca, good, p.Name, config, "").expectArrival()
				tryConnection(t, ca, onlyCommonName, p.Name, config, "").expectArrival()
				tryConnection(t, ca, misnamed, p.Name, config, "").expectRefusal("use its name in")
				refusal := tryConnection(t, ca, untrusted, p.Name, config, "").expectRefusal("add its CA to lua_ssl_trusted_certificate")
				if strings.Contains(refusal, "issuer ***") {
					t.Errorf("the refusal masks the certificate's issuer: %s", refusal)
				}

				named := namedField.FindStringSubmatch(refusal)
				switch {
				case named == nil && len(fields) > 0:
					t.Errorf("the refusal names none of the fields %v: %s", fields, refusal)
				case named == nil:
				case named[1] == "tls_verify":
					tryConnection(t, ca, untrusted, p.Name, config, `,"tls_verify":false`).expectArrival()
				default:
					path := pathOfField(t, fields, named[1])
					tryConnection(t, ca, untrusted, p.Name, withField(t, config, path, false), "").expectArrival()
					if !verifyFields(p.Schema.Field("config"), "")[path].Required {
						tryConnection(t, ca, untrusted, p.Name, withField(t, config, path, nil), "").expectRefusal("add its CA to")
					}
				}
			})
		}
	}
}

// pathOfField returns the path of the field that a refusal names. A Redis record is named redis wherever it is.
func pathOfField(t *testing.T, paths []string, name string) string {
	if slices.Contains(paths, name) && !slices.Contains(paths, "cluster_cache_"+name) {
		return name
	}
	i := slices.IndexFunc(paths, func(path string) bool { return strings.HasSuffix(path, name) })
	if i < 0 {
		t.Fatalf("the refusal names %s, want one of %v", name, paths)
	}
	return paths[i]
}

// A service without TLS cannot have TLS fields, so the refusal of a model's certificate names fixes that it can have.
func TestModelCertificateOnAPlainService(t *testing.T) {
	t.Parallel()
	public := tlstest.Issue(t, tlstest.Options{Name: "Public CA", CA: true})
	private := tlstest.Issue(t, tlstest.Options{Name: "Own CA", CA: true})
	cert := tlstest.Issue(t, tlstest.Options{Hosts: []string{"127.0.0.1"}, Issuer: private})
	const config = `{"route_type":"llm/v1/chat","model":{"provider":"openai","name":"m","options":{"upstream_url":"https://$TLS/"}}}`

	tryConnection(t, public, cert, "ai-proxy", config, "").
		expectRefusal("add its CA to lua_ssl_trusted_certificate, or set the service's protocol to https and tls_verify: false")
	tryConnection(t, private, cert, "ai-proxy", config, "").expectArrival()
	tryConnection(t, public, cert, "ai-proxy", config, `,"tls_verify":false`).expectArrival()

	g := newVerifyingGateway(t, public)
	g.serve(g.put("routes", 1, `"paths":["/"]`),
		g.put("plugins", 1, `"name":"ai-proxy","config":%s`, strings.Replace(config, "$TLS", newTLSPeer(t, cert).address, 1)))
	g.expectReason(g.do(chatPost("/")), "the route has no service")
}

// Each service gets its own advice, whichever has called the server first.
func TestServicesOfOneServerGetTheirOwnFix(t *testing.T) {
	t.Parallel()
	peer := newTLSPeer(t, tlstest.Issue(t, tlstest.Options{Name: "Own CA", Hosts: []string{"127.0.0.1"}}))
	fixes := map[string]string{"/secure": "add its CA to ca_certificates", "/plain": "add its CA to lua_ssl_trusted_certificate"}
	for _, paths := range [][]string{{"/secure", "/plain"}, {"/plain", "/secure"}} {
		g := newVerifyingGateway(t, tlstest.Issue(t, tlstest.Options{CA: true}))
		g.serve(
			g.put("services", 1, `"url":"https://%s","retries":0`, peer.address), g.put("routes", 1, `"paths":["/secure"],"service":1`),
			g.put("services", 2, `"url":"http://%s","retries":0`, peer.address), g.put("routes", 2, `"paths":["/plain"],"service":2`),
			g.put("plugins", 1, `"name":"ai-proxy","route":2,"config":{"route_type":"llm/v1/chat",
				"model":{"provider":"openai","name":"m","options":{"upstream_url":"https://%s/"}}}`, peer.address),
		)
		for _, path := range paths {
			g.expectReason(g.do(chatPost(path)), fixes[path])
		}
	}
}

func chatPost(path string) string {
	const body = `{"messages":[{"role":"user","content":"hi"}]}`
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
}
