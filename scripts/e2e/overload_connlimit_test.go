package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// lowDescriptorLimit is the RLIMIT_NOFILE of the nodes in these tests.
const lowDescriptorLimit = 256

func descriptorLimitCommand(n int) []string {
	return []string{"sh", "-c", `ulimit -n "$0" && exec "$@"`, strconv.Itoa(n)}
}

// poolMetric returns the value of the node's metric sluice_dataplane_<name> for one connection pool.
func (o *overloadCluster) poolMetric(t *testing.T, name, pool string) int {
	t.Helper()
	return int(o.metric(t, fmt.Sprintf("sluice_dataplane_%s{pool=%q}", name, pool)))
}

// addHealthCheckedRoute adds the route /checked. Its target becomes permanently unhealthy after one failed
// request or health check. Each request needs a new upstream connection.
func (o *overloadCluster) addHealthCheckedRoute(t *testing.T) {
	t.Helper()
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") }))
	t.Cleanup(upstream.Close)
	o.must("POST", "/upstreams", object{"name": "checked", "healthchecks": object{
		"active":  object{"timeout": 20, "healthy": object{"interval": 0.02, "successes": 1}, "unhealthy": object{"tcp_failures": 1}},
		"passive": object{"unhealthy": object{"tcp_failures": 1, "http_failures": 1}},
	}}, 201)
	o.must("POST", "/upstreams/checked/targets", form("target", upstream.Listener.Addr().String()), 201)
	o.addService("checked", "http://checked", "/checked")
}

// checkStillWorking checks that the node still proxies requests, keeps its target healthy, reports that it
// is ready, and applies a key revocation.
func (o *overloadCluster) checkStillWorking(t *testing.T) {
	t.Helper()
	n := o.node
	expect := func(r *response) {
		t.Helper()
		if err := r.checkStatus(200); err != nil {
			t.Fatal(err)
		}
	}
	expect(n.try("GET", "/plain", nil))
	expect(n.try("GET", "/checked", nil))
	expect(n.status.try("GET", "/status/ready", nil))
	o.must("POST", "/consumers/overload/key-auth", form("key", "revoked"), 201)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/keyed", nil, headers{"apikey", "revoked"}).checkStatus(200) }, n.program)
	o.must("DELETE", "/consumers/overload/key-auth/revoked", nil, 204)
	eventually(t, waitTimeout, func() error { return n.try("GET", "/keyed", nil, headers{"apikey", "revoked"}).checkStatus(401) }, n.program)
	if strings.Contains(n.proc.Output(), "too many open files") {
		t.Fatal("the node ran out of descriptors")
	}
}

// awaitNoConnections waits until the node reports no open connections in the pool.
func (o *overloadCluster) awaitNoConnections(t *testing.T, pool string) {
	t.Helper()
	eventually(t, waitTimeout, func() error {
		if n := o.poolMetric(t, "connections_open", pool); n != 0 {
			return fmt.Errorf("%d %s connections are still counted", n, pool)
		}
		return nil
	}, o.node.program)
}

func TestIdleClientsAtTheDescriptorLimit(t *testing.T) {
	t.Parallel()
	tcp, udp := process.FreeAddress(), process.FreeAddress()
	o := newOverloadCluster(t, func(n *node) {
		n.wrap = descriptorLimitCommand(lowDescriptorLimit)
		n.args = append(n.args, "--stream_listen", tcp+", "+udp+" udp")
	})

	sink, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sink.Close() }()
	for protocol, to := range map[string]string{"tcp": startTCPEcho(t, nil), "udp": sink.LocalAddr().String()} {
		o.must("POST", "/services", form("name", protocol, "url", protocol+"://"+to), 201)
		o.must("POST", "/services/"+protocol+"/routes", object{"protocols": []string{protocol}, "destinations": []object{{"ip": "127.0.0.1"}}}, 201)
	}
	o.addHealthCheckedRoute(t)

	plain, status := strings.TrimPrefix(o.node.base, "http://"), strings.TrimPrefix(o.node.status.base, "http://")
	for _, c := range []struct {
		name, network, address, metric, pool string
		client                               idleClient
	}{
		{"silent", "tcp", plain, "evicted", "client", sendingClient("")},
		{"slow header", "tcp", plain, "evicted", "client", sendingClient(unfinishedHeader(0))},
		{"keep-alive", "tcp", plain, "evicted", "client", keepAliveClient},
		{"TLS handshake", "tcp", o.node.tls, "evicted", "client", sendingClient("\x16\x03\x01")},
		{"HTTP2", "tcp", o.h2c, "evicted", "client", idleHTTP2Client},
		{"status", "tcp", status, "evicted", "status", sendingClient("")},
		{"TCP stream", "tcp", tcp, "refused", "client", sendingClient("")},
		{"UDP session", "udp", udp, "evicted", "client", sendingClient("x")},
	} {
		t.Run(c.name, func(t *testing.T) {
			metric := "connections_" + c.metric + "_total"
			before := o.poolMetric(t, metric, c.pool)
			count := 2 * lowDescriptorLimit
			if fullOverloadEnabled() || c.name == "silent" || c.name == "HTTP2" {
				count = 10 * lowDescriptorLimit
			}

			open, closeAll := openIdleClients(t, c.network, c.address, count, count, c.client)
			eventually(t, waitTimeout, func() error {
				if o.poolMetric(t, metric, c.pool) == before {
					return fmt.Errorf("no connection was %s", c.metric)
				}
				return o.node.try("GET", "/plain", nil).checkStatus(200) // this request queues behind the clients that are still in the listen backlog
			}, o.node.program)

			o.checkStillWorking(t)
			if c.address == o.h2c {
				checkGoAwayReceived(t, open[0])
			}
			if closeAll(); c.network == "tcp" {
				o.awaitNoConnections(t, "client")
			}
		})
	}
}

func checkGoAwayReceived(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	for framer := http2.NewFramer(nil, conn); ; {
		frame, err := framer.ReadFrame()
		if err != nil {
			t.Fatalf("the oldest connection got no GOAWAY: %v", err)
		}
		if _, ok := frame.(*http2.GoAwayFrame); ok {
			return
		}
	}
}

// addBlockingRoute adds the route /held, whose upstream blocks requests until release is called. await waits
// until at least count requests are blocked.
func (o *overloadCluster) addBlockingRoute(t *testing.T) (await func(count int), release func()) {
	t.Helper()
	var held atomic.Int64
	released := make(chan struct{})
	upstream := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/wait" {
			held.Add(1)
			<-released
		}
	}))
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(func() { release(); upstream.Close() })
	// addService would probe the route, and a recent response can raise the service's share.
	o.must("POST", "/services", form("name", "held", "url", upstream.URL), 201)
	o.must("POST", "/services/held/routes", form("name", "held", "paths[]", "/held"), 201, waitForAll)
	return func(count int) {
		t.Helper()
		eventually(t, waitTimeout, func() error {
			if n := int(held.Load()); n < count {
				return fmt.Errorf("the upstream holds %d requests, want %d", n, count)
			}
			return nil
		}, o.node.program)
	}, release
}

// streamOpeningClient returns a client that sends count requests for /held/wait over HTTP/2.
// Each has its number as the host, in the form h000.
func streamOpeningClient(count uint32) idleClient {
	return func(conn net.Conn) error {
		var b strings.Builder
		b.WriteString(h2Preface)
		for i := range count {
			block := fmt.Appendf(nil, "\x82\x86\x04\x0a/held/wait\x01\x04h%03d", i) // HPACK for :method GET, :scheme http, :path and :authority
			_ = http2.NewFramer(&b, nil).WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 1, BlockFragment: block, EndStream: true, EndHeaders: true})
		}
		return sendingClient(b.String())(conn)
	}
}

// A hung upstream gets three quarters of the requests in flight, over HTTP/1 and HTTP/2 together.
func TestBusyClientsAtTheDescriptorLimit(t *testing.T) {
	t.Parallel()
	o := newOverloadCluster(t, func(n *node) { n.wrap = descriptorLimitCommand(lowDescriptorLimit) })
	o.addHealthCheckedRoute(t)
	await, release := o.addBlockingRoute(t)
	share := o.poolMetric(t, "connections_limit", "client")*3/4 - 1

	plain := strings.TrimPrefix(o.node.base, "http://")
	hung := sendingClient("GET /held/wait HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
	admitted, _ := openIdleClients(t, "tcp", plain, share, share, hung)
	await(share)
	// The last request is sent alone: simultaneous ones count against each other, and may all be refused.
	_, closeLast := openIdleClients(t, "tcp", o.h2c, 1, 1, streamOpeningClient(1))
	await(share + 1)
	o.must("PATCH", "/services/held", form("retries", "1"), 200) // an edit does not renew the share
	o.checkStillWorking(t)

	_, closeAll := openIdleClients(t, "tcp", o.h2c, 1, 1, streamOpeningClient(128))
	for range lowDescriptorLimit {
		if r := o.node.must("GET", "/held/wait", nil, 503); r.header.Get("Retry-After") != "1" {
			t.Fatalf("past the share, got the headers %v", r.header)
		}
	}
	o.checkStillWorking(t)

	release()
	for _, conn := range admitted {
		if text, err := io.ReadAll(conn); !strings.HasPrefix(string(text), "HTTP/1.1 200 ") {
			t.Fatalf("an admitted request got %q, %v", text, err)
		}
	}
	closeLast()
	closeAll()
	o.awaitNoConnections(t, "client")
	o.checkStillWorking(t)
}

func TestIdleQUICClientsAreEvicted(t *testing.T) {
	t.Parallel()
	o := newOverloadCluster(t, func(n *node) {
		n.wrap = descriptorLimitCommand(lowDescriptorLimit)
		n.args = append(n.args, "--proxy_listen", fmt.Sprintf("%s, %s quic", strings.TrimPrefix(n.base, "http://"), n.tls))
	})

	limit := o.poolMetric(t, "connections_limit", "quic")
	var open []*quic.Conn
	for range 2 * limit {
		conn, err := quic.DialAddr(t.Context(), o.node.tls, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.CloseWithError(0x100, "") })
		open = append(open, conn)
	}

	response, err := newHTTP3Client(t).Get("https://" + o.node.tls + "/plain")
	if err != nil {
		t.Fatal(err)
	}
	if _ = response.Body.Close(); response.StatusCode != http.StatusOK {
		t.Errorf("got %s", response.Status)
	}

	if n, evicted := o.poolMetric(t, "connections_open", "quic"), o.poolMetric(t, "connections_evicted_total", "quic"); n > limit || evicted == 0 {
		t.Errorf("%d connections are open and %d evicted, with a limit of %d", n, evicted, limit)
	}
	<-open[0].Context().Done()
	if _, ok := errors.AsType[*quic.ApplicationError](context.Cause(open[0].Context())); !ok {
		t.Errorf("the oldest connection ended with %v", context.Cause(open[0].Context()))
	}
}

// Code outside the connection limits, such as a plugin, can still use up all file descriptors. The
// resulting connection errors must not mark upstream targets unhealthy.
func TestDescriptorShortageLeavesTargetsHealthy(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "prlimit")
	o := newOverloadCluster(t)
	o.addHealthCheckedRoute(t)
	open, _ := openIdleClients(t, "tcp", strings.TrimPrefix(o.node.base, "http://"), 1, 1, keepAliveClient)
	setLimit := func(n int) {
		if out, err := exec.Command("prlimit", "--pid", strconv.Itoa(o.node.proc.PID()), fmt.Sprintf("--nofile=%d:", n)).CombinedOutput(); err != nil {
			t.Fatalf("prlimit: %v: %s", err, out)
		}
	}
	setLimit(3)
	ticker := time.NewTicker(20 * time.Millisecond) // same interval as the active health checks
	defer ticker.Stop()
	for range 25 {
		response, err := getOnConn(open[0], "/checked")
		if err != nil {
			t.Fatal(err)
		}
		if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") != "1" {
			t.Fatalf("got %s with %v, want 503 with Retry-After", response.Status, response.Header)
		}
		<-ticker.C
	}
	setLimit(lowDescriptorLimit)
	o.node.get("/checked")
}

func TestSingleProcessAtTheDescriptorLimit(t *testing.T) {
	t.Parallel()
	g := newGateway(t)
	g.wrap = descriptorLimitCommand(lowDescriptorLimit)
	g.startAndWait()
	for _, base := range []string{g.proxy.base, g.admin.base} {
		openIdleClients(t, "tcp", strings.TrimPrefix(base, "http://"), 10*lowDescriptorLimit, 4*lowDescriptorLimit, sendingClient(""))
	}
	g.admin.must("POST", "/services", form("name", "one", "url", newEcho(t, "up").URL), 201)
	g.admin.must("POST", "/services/one/routes", form("paths[]", "/one"), 201)
	g.await("/one", 200)
	g.expect("health", 0)
	if strings.Contains(g.proc.Output(), "too many open files") {
		t.Error("the process ran out of descriptors")
	}
}

// When file descriptors are plentiful, the node limits the number of connections by its available
// memory.
func TestOverloadByConnections(t *testing.T) {
	parallelUnlessFullOverload(t)
	const needed = 16 << 10
	if limits, _ := os.ReadFile("/proc/self/limits"); len(limits) == 0 || exec.Command("sh", "-c", "ulimit -n "+strconv.Itoa(needed)).Run() != nil {
		t.Skipf("needs Linux and %d descriptors", needed)
	}

	o := newOverloadCluster(t)
	plain, limit := strings.TrimPrefix(o.node.base, "http://"), o.poolMetric(t, "connections_limit", "client")
	o.addBlockingRoute(t)

	loads := []struct {
		name, address string
		client        idleClient
	}{
		{"HTTP2 header block", o.h2c, sendingClient(unfinishedHeaderBlock(7))},
		{"HTTP2 frame", o.h2c, sendingClient(unfinishedHeaderBlock(1)[:16<<10])},
		{"header", plain, sendingClient(unfinishedHeader(15 << 10))},
		{"large header", plain, sendingClient(unfinishedHeader(31 << 10))},
		{"ClientHello", o.node.tls, sendingClient(unfinishedClientHello())},
		{"small ClientHello", o.node.tls, sendingClient(unfinishedClientHello()[:15<<10])},
		{"keep-alive", plain, keepAliveClient},
		{"HTTP2 over TLS", o.node.tls, withTLSHandshake("h2", idleHTTP2Client)},
	}
	count := 10 * limit
	if !fullOverloadEnabled() {
		loads, count = loads[:1], limit
	}

	for _, l := range loads {
		t.Run(l.name, func(t *testing.T) {
			o.checkSurvivesLoad(t, func(ctx context.Context) {
				_, closeAll := openIdleClients(t, "tcp", l.address, count, 2*limit, l.client)
				context.AfterFunc(ctx, closeAll)
			})
		})
	}

	if fullOverloadEnabled() {
		t.Run("HTTP2 streams", func(t *testing.T) {
			o.checkSurvivesLoad(t, func(ctx context.Context) {
				_, closeAll := openIdleClients(t, "tcp", o.h2c, limit*3/4, limit, streamOpeningClient(16))
				context.AfterFunc(ctx, closeAll)
			})
		})
	}
}
