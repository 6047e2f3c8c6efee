package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/modsecurity"
	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// upstreamMark is a response header that shows that the request has passed.
const upstreamMark = "X-From-Upstream"

// firewallSetup is the same rules as a config of the plugin and as ModSecurity's directives.
type firewallSetup struct {
	name     string
	config   object
	rules    string
	requests []firewallRequest
}

func (s firewallSetup) host() string { return s.name + ".example.com" }

func firewallSetups(t *testing.T) []firewallSetup {
	t.Helper()
	api, err := modsecurity.APIRules("../..")
	if err != nil {
		t.Fatal(err)
	}

	apiWith := func(setting string) string {
		return `SecAction "id:900000,phase:1,pass,nolog,setvar:tx.` + setting + "\"\n" + api
	}
	const detectionOnly = "SecRuleEngine DetectionOnly\n" + operatorRules

	// The requests' own statuses are those of the defaults.
	common := slices.Concat(ordinaryAPIRequests(), textsInEveryPlace(), protocolRequests())
	return []firewallSetup{
		{"defaults", object{}, api, slices.Concat(common, unreadableRequests(), stockFalseAlarms())},
		{"level2", object{"paranoia_level": 2}, apiWith("blocking_paranoia_level=2"), wanting(0, common)},
		{"level4", object{"paranoia_level": 4}, apiWith("blocking_paranoia_level=4"), wanting(0, common)},
		{"threshold", object{"anomaly_threshold": 10}, apiWith("inbound_anomaly_score_threshold=10"), wanting(0, common)},
		{"stock", object{"core_rule_set": false, "rules": modsecurity.StockRules}, modsecurity.StockRules, wanting(0, common)},
		{"operator", object{"core_rule_set": false, "rules": operatorRules}, operatorRules, operatorRuleRequests()},
		{"detection", object{"core_rule_set": false, "rules": detectionOnly}, detectionOnly, wanting(200, operatorRuleRequests())},
		{
			"tuned",
			object{"rules": tuningBefore + tuningAfter, "exclusions": firewallExclusions},
			tuningBefore + api + tuningAfter + exclusionsInSecLang,
			exclusionRequests(),
		},
	}
}

// wanting returns a copy of requests with another status from ModSecurity.
func wanting(status int, requests []firewallRequest) []firewallRequest {
	requests = slices.Clone(requests)
	for i := range requests {
		requests[i].want = status
	}
	return requests
}

// TestFirewallDecidesLikeModSecurity sends the same bytes to the plugin and to nginx with ModSecurity. It fails on a
// difference that firewallDifferences lacks, and on an entry that is no longer true.
func TestFirewallDecidesLikeModSecurity(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(modsecurity.Module); err != nil {
		testkit.Missing(t, modsecurity.Package)
	}

	setups := firewallSetups(t)
	upstream := serveUntilCleanup(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set(upstreamMark, "yes")
	})
	nginx := startModSecurity(t, setups, upstream)
	sluice := startFirewall(t, setups, upstream)

	known := knownDifferences()
	for _, s := range setups {
		for _, r := range s.requests {
			name := s.name + ": " + r.name
			got := decisions{r.status(t, nginx, s.host()), r.status(t, sluice, s.host())}
			if r.want != 0 && got.modSecurity != r.want {
				t.Errorf("%s: ModSecurity responds with %d, want %d", name, got.modSecurity, r.want)
			}

			want, listed := known[name]
			delete(known, name)
			switch {
			case listed && got != want.decisions:
				t.Errorf("%s: got %+v, want %+v, because %s", name, got, want.decisions, want.reason)
			case !listed && got.sluice != got.modSecurity:
				t.Errorf("%s: new difference %+v", name, got)
			}
		}
	}

	for name := range known {
		t.Errorf("%s: a difference is listed, but there is no such request", name)
	}
}

// startModSecurity starts nginx with a server for each setup, and returns its address.
func startModSecurity(t *testing.T, setups []firewallSetup, upstream string) string {
	t.Helper()
	address := process.FreeAddress()
	servers := "access_log off;"
	for _, s := range setups {
		directives, err := modsecurity.Directives(t.TempDir(), s.rules)
		if err != nil {
			t.Fatal(err)
		}
		servers += fmt.Sprintf("server { listen %s; server_name %s; %s location / { proxy_pass http://%s; } }\n", address, s.host(), directives, upstream)
	}

	serveWithNginx(t, address, servers, modsecurity.Module)
	return address
}

// startFirewall starts Sluice with a route for each setup, and returns the proxy's address.
func startFirewall(t *testing.T, setups []firewallSetup, upstream string) string {
	t.Helper()
	c := newCluster(t, 1)
	c.addService("api", "http://"+upstream, "/ready")
	for _, s := range setups {
		c.must("POST", "/services/api/routes", object{"name": s.name, "hosts": []string{s.host()}}, 201)
		c.addRoutePlugin(s.name, "firewall", s.config)
	}
	return strings.TrimPrefix(c.nodes[0].base, "http://")
}

// wire returns the request as HTTP/1.1, with the headers that every client sends. It leaves out empty headers.
func (r firewallRequest) wire(host string) string {
	head := r.method + " " + r.target + " HTTP/1.1\r\nHost: " + host + "\r\nAccept: application/json\r\n"
	for pair := range slices.Chunk(r.header, 2) {
		if pair[1] != "" {
			head += pair[0] + ": " + pair[1] + "\r\n"
		}
	}
	if !slices.Contains(r.header, "User-Agent") {
		head += "User-Agent: shop/2.1\r\n"
	}

	switch {
	case slices.Contains(r.header, "Transfer-Encoding"):
		return fmt.Sprintf("%s\r\n%x\r\n%s\r\n0\r\n\r\n", head, len(r.body), r.body)
	case slices.Contains(r.header, "Content-Type"):
		return fmt.Sprintf("%sContent-Length: %d\r\n\r\n%s", head, len(r.body), r.body)
	}
	return head + "\r\n"
}

// status sends the request. Unlike Go's client, it gets the status even if the server refuses to read the body.
func (r firewallRequest) status(t *testing.T, address, host string) int {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(httpClient.Timeout))

	var writer sync.WaitGroup
	writer.Go(func() { _, _ = io.WriteString(conn, r.wire(host)) })
	defer writer.Wait()
	defer func() { _ = conn.Close() }()

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatalf("%s to %s at %s: %v", r.name, host, address, err)
	}
	if passed := response.Header.Get(upstreamMark) != ""; passed != (response.StatusCode == http.StatusOK) {
		t.Errorf("%s to %s at %s: status %d, from the upstream: %t", r.name, host, address, response.StatusCode, passed)
	}
	return response.StatusCode
}
