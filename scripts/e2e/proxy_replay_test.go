package e2e

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/referencetest"
	"github.com/sluice-gateway/sluice/shared/resolver/resolvertest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// proxyMinMatches is the minimum number of exchanges in each group that must match the recording. Never
// lower these.
var proxyMinMatches = map[string]int{
	"balancer": 24, "errors": 36, "headers": 26, "https_redirect": 9, "key-auth": 18, "paths": 108, "proxy-cache": 35,
	"rate-limiting": 17, "request-termination": 7, "routing": 58,
}

// proxyKnownDiffs lists the exchanges that intentionally differ from the recording.
var proxyKnownDiffs = map[int]string{
	234: "times inside of Kong",
	239: "an upstream's X-Accel-Redirect means nothing here, and does not reach the client",
	288: "HTTP/0.9 is not HTTP",
	411: "a cache hit does not replay Set-Cookie",
	440: "times, ports and the id of a workspace",
}

// recordedPauses holds the delays that the recorder inserted before some requests, waiting for
// something to expire.
var recordedPauses = map[int]time.Duration{414: 5200 * time.Millisecond, 434: 5200 * time.Millisecond}

// TestProxyReplay configures a cluster like the recorded Kong, replays the recorded requests in order
// and compares the responses.
func TestProxyReplay(t *testing.T) {
	testkit.Reference(t)
	t.Parallel()
	exchanges := referencetest.Exchanges(t, "proxy.jsonl")
	c := newCluster(t, 0, "--database", "off", "--declarative_config_string", `{_format_version: "3.0"}`)
	n := c.addNode("--dns_resolver", resolvertest.New(t).Address)
	ups := referencetest.Upstreams(t)
	document, missing := recordedConfig(c, filepath.Join(referencetest.Dir(t), "exchanges", "proxy.yml"), ups, n)
	c.must("POST", "/config", object{"config": document}, 201, waitForAll)

	masked := strings.NewReplacer(":"+port(ups[0].Address()), ":28900", ":"+port(ups[1].Address()), ":28901", ":"+port(n.base), ":28000")
	r := &proxyReplay{proxy: strings.TrimPrefix(n.base, "http://"), masks: referencetest.Masks{
		Text: func(s string) string { return productToken.ReplaceAllString(masked.Replace(s), "PRODUCT") }, Port: port(n.base),
		AnyLength: true, // the product names differ in length
	}}

	good, total, skipped := map[string]int{}, map[string]int{}, map[string]int{}
	for i := range exchanges {
		e := &exchanges[i]
		if e.Target != "proxy" || e.Response == nil {
			continue
		}
		if missing.MatchString(e.Request.Path) {
			skipped[e.Group]++
			continue
		}

		if total[e.Group]++; total[e.Group] == 1 && e.Group == "rate-limiting" {
			avoidMinuteBoundary(t) // the recorded requests all fell within one minute
		}
		time.Sleep(recordedPauses[e.N]) // an idle period, in which a cache entry of the real node expires
		diff := r.compare(e)
		why, known := proxyKnownDiffs[e.N]
		switch {
		case diff == "" && known:
			t.Errorf("%d is answered as recorded, although it is listed as different: %s", e.N, why)
			good[e.Group]++
		case diff == "":
			good[e.Group]++
		case !known:
			t.Logf("%d %s %s %s %v %.100s\n%s", e.N, e.Group, e.Request.Method, e.Request.Path, e.Request.Headers[1:], e.Request.Body, diff)
		}
	}

	sum, of := 0, 0
	for _, group := range slices.Sorted(maps.Keys(total)) {
		sum, of = sum+good[group], of+total[group]
		t.Logf("%-20s %3d of %3d as recorded, %d about plugins that are not here", group, good[group], total[group], skipped[group])
		if good[group] < proxyMinMatches[group] {
			t.Errorf("group %s: %d as recorded, fewer than before (%d)", group, good[group], proxyMinMatches[group])
		}
	}
	t.Logf("%d of %d as recorded (%.1f %%)", sum, of, 100*float64(sum)/float64(of))
}

// recordedConfig returns the recorded declarative document without unsupported plugins and entities.
// The regexp missing matches the paths of the routes that were removed with them.
func recordedConfig(c *cluster, path string, ups []*referencetest.Upstream, n *node) (document string, missing *regexp.Regexp) {
	c.t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		c.t.Fatal(err)
	}

	plugin, kind := regexp.MustCompile(`\{name: ([a-z0-9-]+)(?:\}|, config)`), regexp.MustCompile(`^  ([a-z0-9]+_credentials|jwt_secrets|acls): `)
	paths := regexp.MustCompile(`paths: \[("?)(?:~)?(/[a-z0-9]+)`)
	here, _ := c.get("/").field("plugins", "available_on_server").(map[string]any)

	left := []string{"^$"}
	var out []string
	for line := range strings.SplitSeq(string(b), "\n") {
		drop := false
		if strings.Contains(line, "plugins: [") {
			for _, m := range plugin.FindAllStringSubmatch(line[strings.Index(line, "plugins: ["):], -1) {
				drop = drop || here[m[1]] == nil
			}
		}
		if m := kind.FindStringSubmatch(line); m != nil {
			drop = c.try("GET", "/schemas/"+m[1], nil).checkStatus(200) != nil
		}
		if !drop {
			out = append(out, line)
		} else if m := paths.FindStringSubmatch(line); m != nil {
			left = append(left, "^"+m[2]+"(?:[/?]|$)")
		}
	}

	replace := strings.NewReplacer(
		"127.0.0.1:28900", ups[0].Address(), "127.0.0.1:28901", ups[1].Address(), "port.example:28000", "port.example:"+port(n.base),
		`127.0.0.1:1"`, testkit.RefusingAddress(c.t)+`"`,
	)
	return replace.Replace(strings.Join(out, "\n")), regexp.MustCompile(strings.Join(left, "|"))
}

var productToken = regexp.MustCompile(`(sluice|kong)/[0-9a-zA-Z.+-]+`)

// proxyReplay sends recorded requests.
type proxyReplay struct {
	proxy string
	masks referencetest.Masks
}

// rewritePort replaces the recorded proxy port with the test's.
func (r *proxyReplay) rewritePort(s string) string {
	return strings.NewReplacer(":28000", ":"+port(r.proxy)).Replace(s)
}

// send sends a recorded request on a new connection.
func (r *proxyReplay) send(e *referencetest.Exchange) (*http.Response, string, error) {
	nc, err := net.Dial("tcp", r.proxy)
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s %s\r\n", e.Request.Method, r.rewritePort(e.Request.Path), e.Request.HTTP)
	for _, h := range e.Request.Headers {
		fmt.Fprintf(&b, "%s: %s\r\n", h[0], r.rewritePort(h[1]))
	}
	b.WriteString("\r\n" + e.Request.Body)
	if _, err := io.WriteString(nc, b.String()); err != nil {
		return nil, "", err
	}
	resp, err := http.ReadResponse(bufio.NewReader(nc), &http.Request{Method: e.Request.Method})
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err == io.ErrUnexpectedEOF { //nolint:errorlint // the error is never wrapped
		err = nil // the recorded response may have been truncated too
	}
	return resp, string(body), err
}

// compare returns the difference between the response and the recorded one, or "" if they match.
func (r *proxyReplay) compare(e *referencetest.Exchange) string {
	resp, body, err := r.send(e)
	if err != nil {
		return err.Error()
	}
	return cmp.Diff(r.masks.Recorded(e), r.masks.Got(e, resp, body))
}

// avoidMinuteBoundary waits if the current minute is about to end, so that counters are not reset
// between requests.
func avoidMinuteBoundary(t *testing.T) {
	t.Helper()
	left := 60 - time.Now().Second()
	if left > 10 {
		return
	}
	time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + 100*time.Millisecond)))
}
