package proxy_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttransformer"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const editedValue = "edited.test"

// whyIgnored returns the reason that the control plane gives for an entry of request-transformer, or "".
func whyIgnored(operation, entry string) string {
	for _, r := range requesttransformer.Hints.Rules {
		if r.Type == schema.RuleIgnoredValue && slices.Contains(r.Fields, operation+".headers") {
			return r.Reason(entry)
		}
	}
	return ""
}

// newHeaderEchoGateway has a route for /echo, whose upstream responds with a line for each request header.
func newHeaderEchoGateway(t *testing.T, edit func(*proxy.Options)) *gateway {
	t.Helper()
	backend := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Host", r.Host)
		_ = r.Header.Write(w)
	})
	g := newGateway(t, edit)
	g.serve(g.put("services", 1, `"url":%q`, backend), g.put("routes", 1, `"service":1,"paths":["/echo"]`))
	return g
}

// editMatters reports whether an entry of request-transformer decides if the upstream gets editedValue.
func (g *gateway) editMatters(operation, entry string, sent ...string) bool {
	g.t.Helper()
	arrives := func(config string) bool {
		g.apply(g.put("plugins", 1, `"name":"request-transformer","config":{%s}`, config))
		return strings.Contains(g.wantStatus("/echo", http.StatusOK, sent...).body, editedValue)
	}
	return arrives("") != arrives(fmt.Sprintf(`%q:{"headers":[%q]}`, operation, entry))
}

func TestIgnoredHeaderEditsAreDeclared(t *testing.T) {
	g := newHeaderEchoGateway(t, nil)
	trusting := newHeaderEchoGateway(t, func(o *proxy.Options) { o.TrustedIPs = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")} })
	filtered := newHeaderEchoGateway(t, nil)

	framing := []string{"Content-Length", "Expect", "Transfer-Encoding"}
	names := append([]string{"X-Custom", "Forwarded", "Keep-Alive", "Proxy-Connection"}, framing...)
	for line := range strings.Lines(g.wantStatus("/echo", http.StatusOK).body) { // all that the proxy sets
		name, _, _ := strings.Cut(line, ":")
		names = append(names, name)
	}
	for _, name := range names {
		check := func(operation, entry string, arrives bool) {
			if reason := whyIgnored(operation, entry); arrives != (reason == "") {
				t.Errorf("%s %s: reaches the upstream = %v, but the warning is %q", operation, entry, arrives, reason)
			}
		}
		entry := name + ":" + editedValue
		check("add", entry, g.editMatters("add", entry))
		check("append", entry, g.editMatters("append", entry))
		lost := g.editMatters("rename", "X-Old:"+name, "X-Old:"+editedValue)
		check("rename", "X-Old:"+name, !lost)
		if name == "Host" {
			check("replace", entry, g.editMatters("replace", entry))
		} else if name == "Forwarded" { // only a trusted proxy can send it
			check("replace", entry, trusting.editMatters("replace", entry, name+":sent"))
			check("remove", name, trusting.editMatters("remove", name, entry))
		} else if !slices.Contains(framing, name) { // a client cannot send those with any value
			check("replace", entry, g.editMatters("replace", entry, name+":sent"))
			check("remove", name, g.editMatters("remove", name, entry))
		}

		reason := whyIgnored("add", entry)
		if got := trusting.editMatters("add", entry); reason != "" && got != strings.Contains(reason, "trusted_ips") {
			t.Errorf("add %s for a trusted sender: reaches the upstream = %v, but the warning is %q", entry, got, reason)
		}
		if strings.Contains(reason, "filters.request_headers") {
			const route = `"service":1,"paths":["/echo"],"filters":{"request_headers":{"set":[{"name":%q,"value":%q}]}}`
			filtered.apply(filtered.put("routes", 1, route, name, editedValue))
			if got := filtered.get("/echo").body; !strings.Contains(got, name+": "+editedValue) {
				t.Errorf("with a filter for %s, the upstream got %q, want the filter's value", name, got)
			}
		}
	}
}
