package proxy_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/directives"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// newTrustingGateway returns a gateway with trusted_ips, and the URL of a backend that responds with its X-Real-IP.
func newTrustingGateway(t *testing.T, trusted string, edit func(*proxy.Options)) (recordingGateway, string) {
	t.Helper()
	recent := requestlog.New(100)
	g := newGateway(t, func(o *proxy.Options) {
		o.Recent = recent
		o.Countries = testCountries(t)
		for network := range strings.FieldsSeq(trusted) {
			o.TrustedIPs = append(o.TrustedIPs, netip.MustParsePrefix(network))
		}
		if edit != nil {
			edit(o)
		}
	})
	backend := testServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprint(w, r.Header.Get("X-Real-IP"))
	}))
	return recordingGateway{g, recent}, backend
}

func TestClientWithoutRealIPHeader(t *testing.T) {
	t.Parallel()
	const peer, proxies = "127.0.0.1", "127.0.0.1/32 10.0.0.0/8"
	const realIP, forwardedFor = "X-Real-IP: ", "X-Forwarded-For: "
	for _, c := range []struct {
		trusted, setting string
		headers          []string
		want             string
	}{
		{proxies, "", nil, peer},
		{proxies, "", []string{realIP + "192.0.2.1"}, "192.0.2.1"},
		{proxies, "", []string{forwardedFor + "192.0.2.9, 192.0.2.1"}, "192.0.2.1"},
		{proxies, "", []string{forwardedFor + "192.0.2.9", forwardedFor + "192.0.2.1, 10.0.0.2"}, "192.0.2.1"},
		{proxies, "", []string{realIP + "192.0.2.1", forwardedFor + "192.0.2.9, 192.0.2.1:4000, 10.0.0.2"}, "192.0.2.1"},
		{proxies, "", []string{realIP + "::ffff:192.0.2.1", forwardedFor + "192.0.2.1"}, "192.0.2.1"},
		{proxies, "", []string{realIP + "10.1.1.1", forwardedFor + "10.1.1.1"}, "10.1.1.1"},
		{proxies, "", []string{realIP + "10.1.1.1", forwardedFor + "10.1.1.1, 10.0.0.2"}, "10.1.1.1"},
		{proxies, "", []string{realIP + "10.1.1.9", forwardedFor + "10.1.1.1, 10.0.0.2"}, peer},
		{proxies, "", []string{realIP + "nonsense", forwardedFor + "192.0.2.1"}, "192.0.2.1"},
		{proxies, "", []string{realIP + "192.0.2.1", forwardedFor + "unknown"}, "192.0.2.1"},
		{proxies, "", []string{realIP + "192.0.2.9", forwardedFor + "192.0.2.9, 192.0.2.1"}, peer},
		{proxies, "", []string{realIP + "10.0.0.2", forwardedFor + "192.0.2.1, 10.0.0.2"}, peer},
		{proxies, "X-Real-IP", []string{realIP + "192.0.2.9", forwardedFor + "192.0.2.1"}, "192.0.2.9"},
		{proxies, "X-Real-IP", []string{forwardedFor + "192.0.2.1"}, peer},
		{proxies, "X-Forwarded-For", []string{realIP + "192.0.2.9", forwardedFor + "192.0.2.1"}, "192.0.2.1"},
		{"0.0.0.0/0", "", []string{forwardedFor + "2001:db8::1, 192.0.2.9, 192.0.2.1"}, "192.0.2.1"},
		{"0.0.0.0/0", "", []string{realIP + "192.0.2.1", forwardedFor + "192.0.2.9, 192.0.2.1"}, "192.0.2.1"},
		{"0.0.0.0/0", "", []string{realIP + "192.0.2.9", forwardedFor + "192.0.2.9, 192.0.2.1"}, peer},
		{"10.0.0.0/8", "", []string{forwardedFor + "192.0.2.1"}, peer},
	} {
		g, backend := newTrustingGateway(t, c.trusted, func(o *proxy.Options) { o.RealIPHeader = c.setting })
		g.serveWithPlugins(backend)
		if got := g.get("/", c.headers...).body; got != c.want {
			t.Errorf("trusted_ips %s, real_ip_header %q, %q: the client is %s, want %s", c.trusted, c.setting, c.headers, got, c.want)
		}
	}
}

// Each rule refuses the French client, and admits the German ones and the proxy. Whichever header its proxy writes,
// the French client gains nothing by sending the other.
func TestClientCannotChooseItsAddress(t *testing.T) {
	t.Parallel()
	const french, otherGerman = "192.0.2.0/24", "198.51.100.2"
	const open = `"paths":["/"]`
	closeIf := func(condition string) string {
		return fmt.Sprintf(`"name":"request-termination","config":{"status_code":403},"condition":%q`, condition)
	}
	snippet := func(text string) string {
		return fmt.Sprintf(`"name":"nginx-directives","config":{"geoip2":true,"location":%s}`, snippetJSON(t, text))
	}
	denyingSet := directives.Default()
	denyingSet.Requests.Access = []settings.AccessRule{{Network: settings.Network{Prefix: netip.MustParsePrefix(french)}, Deny: true}}

	for name, c := range map[string]struct {
		route, plugin string
		directives    *directives.Set
		// needsOne is set if the rule refuses every disputed client.
		needsOne bool
	}{
		"deny":              {route: open, plugin: `"name":"ip-restriction","config":{"deny":["` + french + `"]}`},
		"allow":             {route: open, plugin: `"name":"ip-restriction","config":{"allow":["198.51.100.0/24","127.0.0.1"]}`},
		"denied country":    {route: open, plugin: `"name":"geo-restriction","config":{"deny":["FR"]}`},
		"allowed country":   {route: open, plugin: `"name":"geo-restriction","config":{"allow":["DE"]}`},
		"condition":         {route: open, plugin: closeIf("net.src.ip in " + french)},
		"country in CEL":    {route: open, plugin: closeIf(`net.src.country == "FR"`)},
		"snippet":           {route: open, plugin: snippet("deny " + french + ";")},
		"snippet's country": {route: open, plugin: snippet(`if ($geoip2_country_code = FR) { return 403; }`)},
		"directive":         {route: open, directives: denyingSet},
		"block list":        {route: open + `,"filters":{"ingress_nginx":{"forwarded_for":"replace","block_cidrs":["` + french + `"]}}`},
		"expression":        {route: `"tie_break":"a","expression":"net.src.ip not in ` + french + `"`},
		"firewall": {
			route: open, needsOne: true,
			plugin: `"name":"firewall","config":{"core_rule_set":false,"rules":"SecRule REMOTE_ADDR \"@ipMatch ` + french + `\" \"id:1,phase:1,deny\""}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, backend := newTrustingGateway(t, "127.0.0.1/32", nil)
			if c.directives != nil {
				g.proxy.SetDirectives(c.directives)
			}
			g.serve(g.put("services", 1, `"url":%q`, backend), g.put("routes", 1, `%s,"service":1`, c.route))
			if c.plugin != "" {
				g.apply(g.put("plugins", 1, "%s", c.plugin))
			}

			for _, names := range [][2]string{{"X-Real-IP: ", "X-Forwarded-For: "}, {"X-Forwarded-For: ", "X-Real-IP: "}} {
				written, forged := names[0], names[1]
				if r := g.get("/", written+germanClient); r.body != germanClient {
					t.Errorf("%s%s: got %d %s, want it admitted", written, germanClient, r.StatusCode, r.body)
				}
				if r := g.get("/", written+germanClient, forged+otherGerman); r.body != "127.0.0.1" && !c.needsOne {
					t.Errorf("two admitted addresses: got %d %s, want the proxy's address at the backend", r.StatusCode, r.body)
				}
				if r := g.get("/", written+frenchClient); r.StatusCode < 400 {
					t.Errorf("%s%s: got %d, want it refused", written, frenchClient, r.StatusCode)
				}

				r := g.get("/", written+frenchClient, forged+germanClient)
				if r.StatusCode < 400 {
					t.Fatalf("a forged %sgets %d, want it refused", forged, r.StatusCode)
				}
				record := g.await(requestlog.Query{ID: r.Header.Get("X-Kong-Request-Id")})
				if !strings.Contains(record.Reason, "set real_ip_header") || record.Client.String() != "127.0.0.1" {
					t.Errorf("recorded %s with the reason %q, want the proxy's address and the setting", record.Client, record.Reason)
				}
			}
		})
	}
}

func TestDisputedClientGainsNothing(t *testing.T) {
	t.Parallel()
	g, backend := newTrustingGateway(t, "127.0.0.1/32", nil)
	statusWith := func(forged string) int {
		return g.get("/", "X-Forwarded-For: "+frenchClient, "X-Real-IP: "+forged).StatusCode
	}

	g.serveWithPlugins(backend, `"name":"rate-limiting","config":{"year":1,"policy":"local","limit_by":"ip"}`)
	if first, second := statusWith("10.0.0.1"), statusWith("10.0.0.2"); first != 200 || second != 429 {
		t.Errorf("a client that varies X-Real-IP gets %d and %d, want 200 and 429", first, second)
	}

	g.serveWithPlugins(backend, `"name":"request-transformer","config":{"add":{"headers":["X-Staff:1"]}},"condition":"net.src.ip in 10.0.0.0/8"`)
	if staff, outside := statusWith("10.0.0.1"), statusWith(germanClient); staff != 403 || outside != 200 {
		t.Errorf("got %d if the condition holds for one address, and %d if for none, want 403 and 200", staff, outside)
	}
}

func TestDisputedClientMeetsTheGuardsOfBothAddresses(t *testing.T) {
	t.Parallel()
	g, backend := newTrustingGateway(t, "127.0.0.1/32", nil)
	const route = `"strip_path":false,"service":1,"tie_break":"a","priority":%d,"expression":%q`
	g.serve(
		g.put("services", 1, `"url":%q`, backend),
		g.put("routes", 1, route, 1, `http.path ^= "/"`),
		g.put("routes", 2, route, 2, `http.path ^= "/admin" && net.src.ip == `+frenchClient),
		g.put("plugins", 1, `"name":"key-auth","route":2`),
	)
	for _, pair := range [][2]string{{frenchClient, germanClient}, {germanClient, frenchClient}} {
		if r := g.get("/Admin", "X-Real-IP: "+pair[0], "X-Forwarded-For: "+pair[1]); r.StatusCode != http.StatusUnauthorized {
			t.Errorf("%v: got %d for another spelling, want 401", pair, r.StatusCode)
		}
	}
	if r := g.get("/Admin", "X-Real-IP: "+germanClient, "X-Forwarded-For: 10.0.0.1"); r.StatusCode != http.StatusOK {
		t.Errorf("got %d for two addresses without a guard, want 200", r.StatusCode)
	}
}

// The header of an ingress_nginx filter is spelled out, so it settles what the node would guess.
func TestFilterOverridesGuessedClient(t *testing.T) {
	t.Parallel()
	g, backend := newTrustingGateway(t, "127.0.0.1/32", nil)
	const filter = `"forwarded_for":"replace","real_ip_from":["127.0.0.1/32"],"real_ip_header":"CF-Connecting-IP"`
	g.serve(
		g.put("services", 1, `"url":%q`, backend),
		g.put("routes", 1, `"paths":["/"],"service":1,"filters":{"ingress_nginx":{%s}}`, filter),
		g.put("plugins", 1, `"name":"ip-restriction","config":{"allow":[%q]}`, germanClient),
	)
	for _, other := range []string{"Accept: */*", "X-Real-IP: 10.0.0.1"} {
		if r := g.get("/", "CF-Connecting-IP: "+germanClient, "X-Forwarded-For: "+frenchClient, other); r.body != germanClient {
			t.Errorf("with %s: got %d %s, want %s", other, r.StatusCode, r.body, germanClient)
		}
	}
}
