package proxy_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// countOne sends a request, and returns its counts.
func countOne(t *testing.T, g *gateway, set *counters.Set, request string) (d counters.Delta) {
	t.Helper()
	g.do(request + "Host: h\r\nConnection: close\r\n\r\n")
	testkit.WaitFor(t, "the request to be counted", func() bool {
		d = drainCounters(set)[counters.Key{Service: countedService, Route: countedRoute}]
		return d.Statuses != nil
	})
	return d
}

func TestConfiguredResponsesAreMarked(t *testing.T) {
	const get = "GET /r HTTP/1.1\r\n"
	const preflight = "OPTIONS /r HTTP/1.1\r\nOrigin: http://a\r\nAccess-Control-Request-Method: GET\r\n"
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) }))
	defer up.Close()

	for _, test := range []struct {
		plugin  string
		config  schema.Object
		request string
		// want is the status of the second response, if it is marked.
		want uint32
	}{
		{"request-termination", schema.Object{}, get, 503},
		{"redirect", schema.Object{"location": "http://b/"}, get, 301},
		{"rate-limiting", schema.Object{"year": 1.0, "policy": "local"}, get, 429},
		{"cors", schema.Object{}, preflight, 200},
		{"cors", schema.Object{}, get, 0},
		{"key-auth", schema.Object{}, get, 0},
	} {
		set := counters.New(counters.Options{})
		g := countingGateway(t, set, up.URL, schema.Object{"name": test.plugin, "config": test.config})
		countOne(t, g, set, test.request)

		var got uint32
		for _, c := range countOne(t, g, set, test.request).Configured {
			got = c.Of
		}
		if got != test.want {
			t.Errorf("%s: the status %d is marked, want %d", test.plugin, got, test.want)
		}
	}
}

func TestOnlyTheBackendsResponseIsItsSuccess(t *testing.T) {
	const get = "GET /r HTTP/1.1\r\n"
	var calls atomic.Int32
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		calls.Add(1)
	}))
	defer up.Close()

	for _, plugin := range []schema.Object{
		{"name": "correlation-id"},
		{"name": "proxy-cache", "config": schema.Object{"strategy": "memory"}},
		{"name": "pre-function", "config": schema.Object{"access": []any{`kong.response.exit(200)`}}},
	} {
		set := counters.New(counters.Options{})
		g := countingGateway(t, set, up.URL, plugin)
		for range 2 {
			before := calls.Load()
			got := countOne(t, g, set, get).Successes

			var want []counters.Count
			if calls.Load() == before {
				want = []counters.Count{{Of: 1, N: 1}}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: successes = %v, want %v", plugin["name"], got, want)
			}
		}
	}
}

func TestStreamsCountWhenTheyOpen(t *testing.T) {
	for request, response := range map[string]string{
		"Connection: Upgrade\r\nUpgrade: websocket\r\n": "101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket",
		"Accept: text/event-stream\r\n":                 "200 OK\r\nContent-Type: text/event-stream",
	} {
		release := make(chan struct{})
		up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = io.WriteString(c, "HTTP/1.1 "+response+"\r\n\r\n")
			<-release
			_ = c.Close()
		}))
		t.Cleanup(up.Close)

		set := counters.New(counters.Options{})
		c, err := net.Dial("tcp", countingGateway(t, set, up.URL).address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(c, "GET /r HTTP/1.1\r\nHost: h\r\n"+request+"\r\n"); err != nil {
			t.Fatal(err)
		}

		expect := func(kind uint32, statuses int) {
			var d counters.Delta
			testkit.WaitFor(t, "a count", func() bool {
				d = drainCounters(set)[counters.Key{Service: countedService, Route: countedRoute}]
				return d.Successes != nil
			})
			if !slices.Equal(d.Successes, []counters.Count{{Of: kind, N: 1}}) || len(d.Statuses) != statuses {
				t.Errorf("%q: successes = %v and statuses = %v, want the kind %d and %d statuses", request, d.Successes, d.Statuses, kind, statuses)
			}
		}
		expect(2, 0)
		close(release)
		_ = c.Close()
		expect(3, 1)
	}
}

func TestARetryDoesNotHideATimeout(t *testing.T) {
	testkit.Integration(t)
	var calls atomic.Int32
	up := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if calls.Add(1) == 1 {
			<-r.Context().Done()
		}
	}))
	defer up.Close()

	set := counters.New(counters.Options{})
	g := countingGateway(t, set, up.URL)
	g.serve(
		g.change("services", schema.Object{"id": countedService, "url": up.URL, "read_timeout": int64(2100)}),
		g.change("routes", schema.Object{"id": countedRoute, "paths": []any{"/r"}, "service": schema.Object{"id": countedService}}),
	)

	d := countOne(t, g, set, "GET /r HTTP/1.1\r\n")
	if len(d.TimedOut) != 1 || d.TimedOut[0] != (counters.Count{Of: 200, N: 1}) {
		t.Errorf("timed out = %v, want one 200", d.TimedOut)
	}
}

func TestStalledRequestsOmitUploads(t *testing.T) {
	arrived := make(chan struct{})
	release := make(chan struct{})
	up := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-release
	}))
	defer up.Close()
	defer close(release)

	var ahead atomic.Int64
	set := counters.New(counters.Options{Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	g := countingGateway(t, set, up.URL)
	for _, request := range []string{
		"GET /r HTTP/1.1\r\nHost: h\r\n\r\n",
		"POST /r HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\na",
		"POST /r HTTP/1.1\r\nHost: h\r\nContent-Length: 300000\r\n\r\n" + strings.Repeat("a", 300000),
		"POST /r HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
	} {
		c, err := net.Dial("tcp", g.address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })

		if _, err := c.Write([]byte(request)); err != nil {
			t.Fatal(err)
		}
		<-arrived
	}

	ahead.Store(int64(time.Hour))
	if got := set.Stalled(10); len(got) != 1 || got[0].Service != countedService || got[0].Requests != 2 || got[0].Seconds < 3600 {
		t.Errorf("Stalled = %+v, want 2 requests of an hour", got)
	}
}
