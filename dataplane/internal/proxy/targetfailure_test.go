package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const (
	serviceID  = "00000001-0000-4000-8000-000000000001"
	routeID    = "00000001-0000-4000-8000-000000000002"
	upstreamID = "00000001-0000-4000-8000-000000000003"
)

// faultyServer is an upstream that responds normally or fails, depending on its mode.
type faultyServer struct {
	net.Listener

	mode  atomic.Value // holds a string
	calls atomic.Int64

	mu   sync.Mutex
	dead bool
	open map[net.Conn]struct{}
	work sync.WaitGroup
}

// newFaultyServer starts a server in one of these modes: ok, 500, hang, reset, slow or flap.
func newFaultyServer(t testing.TB, mode string) *faultyServer {
	t.Helper()
	l := testnet.Listen(t)
	f := &faultyServer{Listener: l, open: map[net.Conn]struct{}{}}
	f.mode.Store(mode)
	f.work.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			f.mu.Lock()
			if f.dead { // accepted while kill was closing the others
				_ = nc.Close()
			}
			f.open[nc] = struct{}{}
			f.mu.Unlock()
			f.work.Go(func() {
				f.serve(nc)
				f.mu.Lock()
				delete(f.open, nc)
				f.mu.Unlock()
			})
		}
	})
	t.Cleanup(f.kill)
	return f
}

// kill closes the listener and all connections, like a crashed process.
func (f *faultyServer) kill() {
	_ = f.Close()
	f.mu.Lock()
	f.dead = true
	for nc := range f.open {
		if tcp, ok := nc.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
		}
		_ = nc.Close()
	}
	f.mu.Unlock()
	f.work.Wait()
}

func (f *faultyServer) address() string { return f.Addr().String() }

func (f *faultyServer) serve(nc net.Conn) {
	defer func() { _ = nc.Close() }()
	r := bufio.NewReader(nc)
	for {
		req, err := http.ReadRequest(r)
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, req.Body)

		mode, _ := f.mode.Load().(string)
		n := f.calls.Add(1)
		if mode == "flap" {
			if mode = "ok"; n%20 < 10 {
				mode = "reset"
			}
		}

		switch mode {
		case "hang":
			_, _ = r.ReadByte() // until the connection ends
			return
		case "reset":
			if tcp, ok := nc.(*net.TCPConn); ok {
				_ = tcp.SetLinger(0)
			}
			return
		case "slow":
			time.Sleep(60 * time.Millisecond) // far below the timeouts, which are a minute
		}

		status := 200
		if mode == "500" {
			status = 500
		}
		if _, err := fmt.Fprintf(nc, "HTTP/1.1 %d X\r\nContent-Length: 2\r\nX-Target: %s\r\n\r\nok", status, f.address()); err != nil {
			return
		}
	}
}

// serveBalanced serves "/" with a service, an upstream with a target for each address, and the given
// plugins.
func (g *gateway) serveBalanced(service, upstream schema.Object, addresses []string, plugins ...schema.Object) {
	g.t.Helper()
	s := schema.Object{"id": serviceID, "host": "up.test"}
	maps.Copy(s, service)
	u := schema.Object{"id": upstreamID, "name": "up.test"}
	maps.Copy(u, upstream)
	changes := []config.Change{
		g.change("services", s), g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
		g.change("upstreams", u),
	}
	for i, a := range addresses {
		changes = append(changes, g.change("targets", schema.Object{
			"id": fmt.Sprintf("00000002-0000-4000-8000-%012d", i), "target": a, "upstream": schema.Object{"id": upstreamID},
		}))
	}
	for i, p := range plugins {
		p["id"] = fmt.Sprintf("00000003-0000-4000-8000-%012d", i)
		changes = append(changes, g.change("plugins", p))
	}
	g.serve(changes...)
}

// passiveChecks returns upstream fields that enable passive health checks with low thresholds.
func passiveChecks() schema.Object {
	return schema.Object{"healthchecks": schema.Object{"passive": schema.Object{
		"healthy": schema.Object{"successes": 1}, "unhealthy": schema.Object{"http_failures": 3, "tcp_failures": 2, "timeouts": 2},
	}}}
}

// sendLoad sends requests from the given number of concurrent clients, and returns how many failed.
// Each client sends requestsPerClient requests.
func (g *gateway) sendLoad(method string, clients, requestsPerClient int, between func(sent int64)) (failed int64) {
	g.t.Helper()
	var sent, bad atomic.Int64
	var wait sync.WaitGroup
	for range clients {
		wait.Go(func() {
			client := &http.Client{Transport: &http.Transport{DialContext: testnet.Dial}, Timeout: testkit.Timeout}
			defer client.CloseIdleConnections()
			for range requestsPerClient {
				var body io.Reader
				if method == "POST" {
					body = strings.NewReader("some body")
				}
				req, err := http.NewRequestWithContext(g.t.Context(), method, "http://"+g.address+"/x", body)
				if err != nil {
					g.t.Error(err)
					return
				}

				resp, err := client.Do(req)
				if err == nil {
					_, err = io.Copy(io.Discard, resp.Body)
					_ = resp.Body.Close()
				}
				if err != nil || resp.StatusCode != 200 {
					bad.Add(1)
				}
				if n := sent.Add(1); between != nil {
					between(n)
				}
			}
		})
	}

	wait.Wait()
	return bad.Load()
}

// TestFailingTargets checks how many requests fail while one of three targets fails in each mode, with
// passive health checks and default retries.
func TestFailingTargets(t *testing.T) {
	const clients, each = 4, 60
	for _, c := range []struct {
		mode string
		// get and post are the maximum numbers of failed requests.
		get, post int64
		// calls is the maximum number of requests to the failing target, or 0 for no limit.
		calls int64
	}{
		// Nothing was sent, so every method is retried.
		{"refuse", 0, 0, 0},
		// GET is retried. POST may have been received, so it fails until the target is marked
		// unhealthy, as may the requests in flight at that time.
		{"reset", 0, 2 + clients, 2 + clients},
		{"hang", 0, 2 + clients, 2 + clients},
		// A 500 is a valid response. It reaches the client until the target is marked unhealthy.
		{"500", 3 + clients, 3 + clients, 3 + clients},
		{"slow", 0, 0, 0},
		// The first resets mark the target unhealthy, and no active check restores it.
		{"flap", 0, 2 + clients, 0},
		{"ok", 0, 0, 0},
	} {
		for method, maxAllowed := range map[string]int64{"GET": c.get, "POST": c.post} {
			test := func(t *testing.T) {
				g := newGateway(t, nil)
				bad := newFaultyServer(t, c.mode)
				if c.mode == "refuse" {
					bad.kill()
				}
				var service schema.Object
				if c.mode == "hang" {
					service = schema.Object{"read_timeout": 300}
				}
				g.serveBalanced(service, passiveChecks(), []string{newFaultyServer(t, "ok").address(), bad.address(), newFaultyServer(t, "ok").address()})

				if failed := g.sendLoad(method, clients, each, nil); failed > maxAllowed {
					t.Errorf("%d of %d requests fail, want %d at most", failed, clients*each, maxAllowed)
				}
				if n := bad.calls.Load(); c.calls > 0 && n > c.calls {
					t.Errorf("the failing target got %d requests, want %d at most", n, c.calls)
				}
			}

			t.Run(c.mode+" "+method, func(t *testing.T) {
				t.Parallel()
				switch c.mode {
				case "hang", "slow", "refuse": // these wait, or need an address that no other test can take
					synctest.Test(t, test)
				default:
					test(t)
				}
			})
		}
	}
}

// TestTargetKilledUnderLoad checks that when one of three targets dies, no idempotent request fails,
// and other requests fail only if they were in flight to it.
func TestTargetKilledUnderLoad(t *testing.T) {
	for _, algorithm := range []string{"round-robin", "least-connections", "latency", "consistent-hashing"} {
		t.Run(algorithm, func(t *testing.T) {
			t.Parallel()
			g := newGateway(t, nil)
			servers := []*faultyServer{newFaultyServer(t, "ok"), newFaultyServer(t, "ok"), newFaultyServer(t, "ok")}
			up := passiveChecks()
			up["algorithm"] = algorithm
			if algorithm == "consistent-hashing" {
				up["hash_on"] = "path"
			}
			addresses := []string{servers[0].address(), servers[1].address(), servers[2].address()}
			g.serveBalanced(nil, up, addresses)

			var once sync.Once
			killed := make(chan struct{})
			kill := func(sent int64) {
				if sent > 400 {
					once.Do(func() {
						for _, s := range servers {
							if s.calls.Load() > 0 { // kill a target that is receiving requests
								s.kill()
								break
							}
						}
						close(killed)
					})
				}
			}

			const posters = 4
			var wait sync.WaitGroup
			var gets, posts int64
			wait.Go(func() { gets = g.sendLoad("GET", 4, 300, kill) })
			wait.Go(func() { posts = g.sendLoad("POST", posters, 300, nil) })
			wait.Wait()
			<-killed

			if gets > 0 {
				t.Errorf("%d GET requests fail", gets)
			}
			if posts > posters {
				t.Errorf("%d POST requests fail, want %d at most: those under way", posts, posters)
			}
		})
	}
}

// TestTargetRecovers checks that active health checks exclude a dead target and restore it when it
// recovers.
func TestTargetRecovers(t *testing.T) {
	g := newGateway(t, nil)
	a, b := newFaultyServer(t, "ok"), newFaultyServer(t, "ok")
	up := schema.Object{"healthchecks": schema.Object{"active": schema.Object{
		"timeout":   60,
		"healthy":   schema.Object{"interval": 0.02, "successes": 1},
		"unhealthy": schema.Object{"interval": 0.02, "tcp_failures": 1, "http_failures": 1, "timeouts": 1},
	}}}
	g.serveBalanced(schema.Object{"retries": 0}, up, []string{a.address(), b.address()})
	servedBy := func(want map[string]bool) func() bool {
		return func() bool {
			seen := map[string]bool{}
			for range 4 {
				r := g.do("GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
				seen[r.Header.Get("X-Target")] = true
			}
			return fmt.Sprint(seen) == fmt.Sprint(want)
		}
	}
	both, one := map[string]bool{a.address(): true, b.address(): true}, map[string]bool{a.address(): true}
	testkit.WaitFor(t, "both targets to respond", servedBy(both))
	b.mode.Store("500")
	testkit.WaitFor(t, "the failing target to be left out", servedBy(one))
	if failed := g.sendLoad("GET", 2, 20, nil); failed > 0 {
		t.Errorf("%d requests fail although the target is out", failed)
	}
	b.mode.Store("ok")
	testkit.WaitFor(t, "the target to be back", servedBy(both))
}

// TestConnectionsOfRemovedTargets checks that an in-flight response completes after its target is
// removed.
func TestConnectionsOfRemovedTargets(t *testing.T) {
	g := newGateway(t, nil)
	half, release := make(chan struct{}), make(chan struct{})
	long := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "first ")
		w.(http.Flusher).Flush()
		close(half)
		<-release
		_, _ = io.WriteString(w, "second")
	}))
	defer long.Close()
	g.serveBalanced(nil, nil, []string{long.Listener.Addr().String()})
	body := make(chan string, 1)
	go func() { body <- g.do("GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").body }()
	<-half
	g.serveBalanced(nil, nil, []string{newFaultyServer(t, "ok").address()})
	close(release)
	if got := <-body; got != "first second" {
		t.Errorf("the response is %q", got)
	}
}

// TestUpstreamConcurrencyLimits checks that an upstream's limits cause a 503 that names the limit, and that a queued
// request is eventually served.
func TestUpstreamConcurrencyLimits(t *testing.T) {
	g := newGateway(t, nil)
	entered, release := make(chan struct{}, 10), make(chan struct{})
	slow := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		entered <- struct{}{}
		<-release
	}))
	defer slow.Close()
	g.serveBalanced(nil, schema.Object{"limits": schema.Object{"max_connections": 1, "max_pending": 1, "pending_timeout": 60}},
		[]string{slow.Listener.Addr().String()})

	const get = "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
	statuses := make(chan int, 2)
	for range 2 {
		go func() { statuses <- g.do(get).StatusCode }()
	}
	<-entered
	testkit.WaitFor(t, "another one to wait", func() bool {
		u, ok := g.plans.Current().UpstreamByID(upstreamID)
		return ok && u.Health().Pending == 1
	})

	r := g.do(get)
	if r.Header.Get("X-Sluice-Overload") != "max_pending" || !strings.Contains(r.body, "upstream has no capacity for the request") {
		t.Errorf("%v: %s", r.Header, r.body)
	}

	close(release)
	for range 2 {
		if s := <-statuses; s != 200 {
			t.Errorf("a request within the limits gets %d", s)
		}
	}
	if s := g.do(get).StatusCode; s != 200 {
		t.Errorf("afterwards a request gets %d", s)
	}
}

// TestBodySpoolFailure checks that a failure to store the request body on disk is not blamed on the
// client or the target.
func TestBodySpoolFailure(t *testing.T) {
	full := transport.New(transport.Options{TempDir: "/dev/null/tmp"})
	t.Cleanup(func() { _ = full.Close() })
	var mu sync.Mutex
	var logged strings.Builder
	log := hclog.New(&hclog.LoggerOptions{Output: &logged, Mutex: &mu})
	g := newGateway(t, func(o *proxy.Options) { o.Transport, o.Logger = full, log })
	g.serveBalanced(nil, passiveChecks(), []string{newFaultyServer(t, "ok").address()})
	const size = 1 << 20
	if r := g.do(fmt.Sprintf("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size))); r.StatusCode != 500 {
		t.Errorf("it is answered with %d, want 500", r.StatusCode)
	}
	mu.Lock()
	defer mu.Unlock()
	if text := logged.String(); !strings.Contains(text, "cannot buffer the request body on this node") || strings.Contains(text, "address=") {
		t.Errorf("the log does not report a local failure: %s", text)
	}
}
