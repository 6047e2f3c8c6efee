package proxy_test

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/geoip"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const (
	germanClient  = "198.51.100.1"
	frenchClient  = "192.0.2.1"
	privateClient = "10.0.0.1"
)

var sharedCountries struct {
	sync.Mutex
	database pdk.Countries
}

// testCountries returns the database that the manifests assume. Tests share it, because its index is large.
func testCountries(t testing.TB) pdk.Countries {
	t.Helper()
	sharedCountries.Lock()
	defer sharedCountries.Unlock()
	if sharedCountries.database == nil {
		sharedCountries.database = openCountries(t, maps.All(map[string]string{"127.0.0.1/32": "DE", "198.51.100.0/24": "DE", "192.0.2.0/24": "FR"}))
	}
	return sharedCountries.database
}

func openCountries(t testing.TB, networks iter.Seq2[string, string]) pdk.Countries {
	t.Helper()
	content, err := plugintest.CountryDatabase(networks)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "countries.mmdb")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	d := geoip.Open(path, hclog.NewNullLogger())
	if err := d.Err(); err != nil {
		t.Fatal(err)
	}
	return d
}

// newCountryGateway returns a gateway that trusts X-Real-IP.
func newCountryGateway(t testing.TB, countries pdk.Countries) *gateway {
	t.Helper()
	return newGateway(t, func(o *proxy.Options) {
		o.Countries = countries
		o.TrustedIPs = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
		o.RealIPHeader = "X-Real-IP"
	})
}

func (g *gateway) serveWithPlugins(url string, plugins ...string) {
	changes := []config.Change{g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`)}
	for i, members := range plugins {
		changes = append(changes, g.put("plugins", i+1, "%s", members))
	}
	g.serve(changes...)
}

// countryEcho responds with the X-Country-Code that it gets.
func countryEcho(t *testing.T) string {
	t.Helper()
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = fmt.Fprint(w, strings.Join(r.Header.Values("X-Country-Code"), ","))
	}))
	t.Cleanup(up.Close)
	return up.URL
}

// outcomesFrom returns for each client the status, or for 200 the body. Each claims to be in Antarctica.
func (g *gateway) outcomesFrom(clients ...string) (outcomes []string) {
	for _, client := range clients {
		r := g.do("GET / HTTP/1.1\r\nHost: h\r\nX-Country-Code: AQ\r\nX-Real-IP: " + client + "\r\n\r\n")
		outcome := r.Status[:3]
		if r.StatusCode == http.StatusOK {
			outcome = strings.TrimSpace(r.body + " " + r.Header.Get("X-Cache-Status"))
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes
}

// Each way to use the country works with data, and no way lets a request pass a rule without.
func TestCountryRules(t *testing.T) {
	t.Parallel()
	refuseIf := func(condition string) string {
		return fmt.Sprintf(`"name":"request-termination","config":{"status_code":451},"condition":%q`, condition)
	}
	snippet := func(geoip2 bool, text string) string {
		const far = `[{"name":"map","args":["$geoip2_city_country_code","$far","default","1","DE","0"]}]`
		if !geoip2 {
			return fmt.Sprintf(`"name":"nginx-directives","config":{"location":%s}`, snippetJSON(t, text))
		}
		return fmt.Sprintf(`"name":"nginx-directives","config":{"geoip2":true,"http":%s,"location":%s}`, far, snippetJSON(t, text))
	}

	auth := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Country") == "FR" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(auth.Close)

	url := countryEcho(t)
	loaded := newCountryGateway(t, testCountries(t))
	unset := newCountryGateway(t, nil)
	missing := newCountryGateway(t, geoip.Open(filepath.Join(t.TempDir(), "missing"), hclog.NewNullLogger()))
	for _, c := range []struct{ plugin, want, wantWithoutData string }{
		{`"name":"geo-restriction"`, "DE,FR,", ""},
		{`"name":"geo-restriction","config":{"allow":["DE"]}`, "DE,403,403", "503"},
		{`"name":"geo-restriction","config":{"deny":["DE"]}`, "403,FR,", "503"},
		{`"name":"geo-restriction","config":{"allow":["DE"]},"log_only":true`, "DE,FR,", ""},
		{refuseIf(`net.src.country == "FR"`), "AQ,451,AQ", "500"},
		{refuseIf(`net.src.country != "DE"`), "AQ,451,451", "500"},
		{refuseIf(`net.src.country in ["FR", "IT"]`), "AQ,451,AQ", "500"},
		{refuseIf(`!(net.src.country in ["DE"])`), "AQ,451,451", "500"},
		{refuseIf(`["FR"].exists(c, c == net.src.country)`), "AQ,451,AQ", "500"},
		{refuseIf(`default(net.src.country.startsWith("F"), false)`), "AQ,451,AQ", "500"},
		{refuseIf(`!has(net.src.country)`), "AQ,AQ,451", "500"},
		{refuseIf(`net.src.country == null`), "AQ,AQ,451", "500"},
		{refuseIf(`net.src.country == "FR" && http.method == "POST"`), "AQ,AQ,AQ", "AQ"},
		{snippet(true, `if ($geoip2_country_code = FR) { return 451; }`), "AQ,451,AQ", "503"},
		{snippet(true, `if ($far) { return 451; } proxy_set_header X-Country-Code $geoip2_country_code;`), "DE,451,451", "503"},
		{snippet(false, `set $geoip2_country_code a$geoip2_country_code; proxy_set_header X-Country-Code $geoip2_country_code;`), "a,a,a", "a"},
		{snippet(false, `set $sluice_country a$sluice_country; proxy_set_header X-Country-Code $sluice_country;`), "a,a,a", "a"},
		{`"name":"pre-function","config":{"access":["if ngx.var.sluice_country == 'FR' then kong.response.exit(451) end"]}`, "AQ,451,AQ", "500"},
		{`"name":"forward-auth","config":{"url":"` + auth.URL + `","header_templates":{"X-Country":"$sluice_country"}}`, "AQ,403,AQ", "503"},
	} {
		loaded.serveWithPlugins(url, c.plugin)
		if got := strings.Join(loaded.outcomesFrom(germanClient, frenchClient, privateClient), ","); got != c.want {
			t.Errorf("%s: got %s, want %s", c.plugin, got, c.want)
		}

		for _, g := range []*gateway{unset, missing} {
			g.serveWithPlugins(url, c.plugin)
			if got := g.outcomesFrom(frenchClient)[0]; got != c.wantWithoutData {
				t.Errorf("%s without data: got %q, want %q", c.plugin, got, c.wantWithoutData)
			}
		}

		wantUser := c.want != "a,a,a" && !strings.Contains(c.plugin, "pre-function") // Lua is not searched
		if user := unset.plans.Current().CountryUser(); (user != "") != wantUser {
			t.Errorf("%s: CountryUser() = %q, want a plugin: %t", c.plugin, user, wantUser)
		}
	}
}

func TestCacheKeepsCountriesApart(t *testing.T) {
	t.Parallel()
	url := countryEcho(t)
	for members, want := range map[string][]string{
		`"config":{}`:                               {"DE Miss", "FR Miss", "Miss", "DE Hit", "FR Hit", "Hit"},
		`"config":{"allow":["DE"]}`:                 {"DE Miss", "403", "403", "DE Hit", "403", "403"},
		`"config":{"allow":["DE"]},"log_only":true`: {"DE Miss", "FR Miss", "Miss", "DE Hit", "FR Hit", "Hit"},
	} {
		g := newCountryGateway(t, testCountries(t))
		g.serveWithPlugins(url, `"name":"geo-restriction",`+members, `"name":"proxy-cache","config":{"strategy":"memory"}`)
		if got := g.outcomesFrom(germanClient, frenchClient, privateClient, "198.51.100.2", frenchClient, privateClient); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", members, got, want)
		}
	}
}

// BenchmarkCountries compares the CPU time of a bare request with that of one that geo-restriction checks, from
// random addresses in a database of 500,000 networks. The two alternate, so that both meet the same noise. The
// times include the client and the upstream.
func BenchmarkCountries(b *testing.B) {
	const networks, batch = 500_000, 500
	random := rand.New(rand.NewPCG(1, 1))
	address := func(network int) string {
		return fmt.Sprintf("%d.%d.%d.1", 20+network>>16, network>>8&255, network&255)
	}
	countries := openCountries(b, func(yield func(string, string) bool) {
		codes := strings.Fields("AT BR CA DE ES FR GB IN IT JP MX NL PL SE US ZA")
		for n := range networks {
			if !yield(address(n)+"/24", codes[random.IntN(len(codes))]) {
				return
			}
		}
	})
	requests := make([][]byte, 100*batch)
	for i := range requests {
		requests[i] = []byte("GET /r HTTP/1.1\r\nHost: h\r\nX-Real-IP: " + address(random.IntN(networks)) + "\r\n\r\n")
	}

	url := zeroAllocUpstream(b)
	bare := newCountryGateway(b, nil)
	bare.serveWithPlugins(url)
	checked := newCountryGateway(b, countries)
	checked.serveWithPlugins(url, `"name":"geo-restriction","config":{"deny":["AQ"]}`)

	var bareTimes, addedTimes []float64
	for b.Loop() {
		some := requests[len(bareTimes)*batch%len(requests):][:batch]
		without := bare.cpuPerRequest(some)
		bareTimes = append(bareTimes, without)
		addedTimes = append(addedTimes, checked.cpuPerRequest(some)-without)
	}

	median := func(times []float64) float64 { return slices.Sorted(slices.Values(times))[len(times)/2] }
	b.ReportMetric(median(bareTimes), "bare-ns/request")
	b.ReportMetric(median(addedTimes), "added-ns/request")
	b.ReportMetric(100*median(addedTimes)/median(bareTimes), "added-%")
}

// cpuPerRequest sends requests on one connection, and returns the process's CPU time for each in nanoseconds.
func (g *gateway) cpuPerRequest(requests [][]byte) float64 {
	c := g.dialAndSend("", testkit.Timeout)
	defer func() { _ = c.Close() }()
	response := make([]byte, 4096)

	start := processCPU()
	for _, request := range requests {
		_, _ = c.Write(request) // the read reports a failure
		if n, err := c.Read(response); err != nil || string(response[:12]) != "HTTP/1.1 200" {
			g.t.Fatalf("%v: %s", err, response[:n])
		}
	}
	return float64(processCPU()-start) / float64(len(requests))
}

func processCPU() (nanoseconds int64) {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return usage.Utime.Nano() + usage.Stime.Nano()
}
