package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"
)

// skipWithoutFullOverload marks a test that only runs at full size, and is therefore not parallel.
func skipWithoutFullOverload(t *testing.T) {
	t.Helper()
	if !fullOverloadEnabled() {
		t.Skip("make overload-test runs it")
	}
}

func TestOverloadByBlockedLogs(t *testing.T) {
	skipWithoutFullOverload(t)
	o := newOverloadCluster(t, func(n *node) { redirectToFIFO(t, n.program) })
	o.addService("dead", "http://"+deadAddress(), "/dead")
	o.must("POST", "/routes/dead/plugins", form("name", "pre-function", "config.access[]", `print(string.rep("x", 2000))`), 201)
	o.checkSurvivesLoad(t, func(context.Context) {
		getSequentially(t, 1, 2860, 502, func(int) string { return o.node.base + "/dead" })
		getSequentially(t, 2, 2860, 502, func(int) string { return "https://" + o.node.tls + "/dead" })
	})
	if o.metric(t, `sluice_log_lines_dropped_total{log="error"}`) == 0 {
		t.Error("no log line was dropped, so the output was never blocked")
	}
}

// A client that does not read its download must not hold up the next client for the same URL until
// proxy-cache's wait of 5 s runs out.
func TestOverloadBySlowCacheReaders(t *testing.T) {
	skipWithoutFullOverload(t)
	body := strings.Repeat("x", 7_000_000)
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(up.Close)

	o := newOverloadCluster(t)
	o.addService("cached", up.URL, "/cached")
	o.must("POST", "/routes/cached/plugins", form("name", "proxy-cache", "config.strategy", "memory"), 201)

	for _, protocol := range []string{"HTTP1", "HTTP2"} {
		o.checkSurvivesLoad(t, func(ctx context.Context) {
			client, base := o.slowClient(t, protocol)
			for i := range 10 {
				path := fmt.Sprintf("/cached/%s/%d", protocol, i)
				request, _ := http.NewRequestWithContext(ctx, "GET", base+path, nil)
				stalled, err := client.Do(request)
				if err != nil {
					t.Fatal(err)
				}
				if got := stalled.Header.Get("X-Cache-Status"); got != "Miss" {
					t.Fatalf("%s: X-Cache-Status is %q, want Miss", path, got)
				}

				start := time.Now()
				if got := len(o.node.get(path).body); got != len(body) || time.Since(start) >= 4*time.Second {
					t.Errorf("%s: the next client got %d bytes after %v", path, got, time.Since(start))
				}
			}

			// The cached responses would otherwise stay in memory until they expire.
			o.must("DELETE", "/proxy-cache", nil, 204)
		})
	}
}
