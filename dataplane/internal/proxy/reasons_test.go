package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
	"github.com/sluice-gateway/sluice/shared/process/resolver/resolvertest"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// await returns the newest record that matches q.
func (g recordingGateway) await(q requestlog.Query) *requestlog.Record {
	g.t.Helper()
	q.Limit = 1
	testkit.WaitFor(g.t, fmt.Sprintf("a record for %+v", q), func() bool { return len(g.recent.Find(&q)) > 0 })
	return g.recent.Find(&q)[0]
}

func TestReasonsOfDNS(t *testing.T) {
	t.Parallel()
	server := resolvertest.New(t)
	server.Set(func(f *resolvertest.Faults) {
		f.Codes = map[string]int{"broken.test.": dns.RcodeServerFailure, "silent.test.": resolvertest.Drop}
	})

	const timeout = time.Second
	conf := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(conf, []byte("options timeout:1 attempts:1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	names, err := resolver.New(resolver.Options{Servers: []string{server.Address}, ResolvConf: conf, Order: []resolver.Type{resolver.A}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(names.Close)

	b := balancer.New(balancer.Options{Resolver: names})
	t.Cleanup(b.Close)
	recent := requestlog.New(100)
	l := settings.Listener{Network: "tcp", Address: "127.0.0.1:0", IP: "127.0.0.1"}
	g := recordingGateway{newGatewayOn(t, l, func(o *proxy.Options) { o.Recent, o.Balancer = recent, b }), recent}

	for host, want := range map[string]string{"gone.test": "name does not exist", "broken.test": "SERVFAIL", "silent.test": "no response from"} {
		g.serve(g.put("services", 1, `"host":%q`, host), g.put("routes", 1, `"paths":["/"],"service":1`))
		got := g.get("/")
		r := g.await(requestlog.Query{ID: got.Header.Get("X-Kong-Request-Id")})
		if got.StatusCode != 503 || !strings.HasPrefix(r.Reason, "resolve "+host+": ") || !strings.Contains(r.Reason, want) {
			t.Errorf("%s: status %d, reason %q", host, got.StatusCode, r.Reason)
		}
		if host == "silent.test" && r.Gateway < timeout {
			t.Errorf("the gateway's time is %v of %v", r.Gateway, r.Total)
		}
	}
}

func TestReasonsOfTunnels(t *testing.T) {
	g := newRecordingGateway(t, 0)
	reset := func(c net.Conn) {
		_ = c.(*net.TCPConn).SetLinger(0)
		_ = c.Close()
	}

	url := scriptedUpstream(t, func(c net.Conn, head string) {
		_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = c.Read(make([]byte, 1))
		switch {
		case strings.Contains(head, "/reset"):
			reset(c)
		case strings.Contains(head, "/clean"):
			_, _ = io.WriteString(c, "\x88\x00")
		case !strings.Contains(head, "/exit"):
			_, _ = io.Copy(io.Discard, c)
		}
	})
	g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`))

	for _, c := range []struct{ path, want string }{
		{"/clean", ""},
		{"/reset", "101 failed upstream | the WebSocket was cut: upstream: connection reset by peer"},
		{"/exit", "101 failed upstream | the WebSocket was cut: upstream: disconnected without a Close frame"},
		{"/abort", "101 aborted client | the WebSocket was cut: client: connection reset by peer"},
	} {
		client := g.dialAndSend("GET "+c.path+" HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n", testkit.Timeout)
		reader := bufio.NewReader(client)
		got, err := http.ReadResponse(reader, nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = got.Body.Close()

		if c.path == "/abort" {
			reset(client)
		} else {
			_, _ = io.WriteString(client, "\x81")
			_, _ = io.Copy(io.Discard, reader)
			_ = client.Close()
		}
		if c.want != "" {
			g.expectFor(got, c.want)
		}
	}

	if found := g.recent.Find(&requestlog.Query{Limit: 10}); len(found) != 3 {
		t.Errorf("%d records, want none for the clean close", len(found))
	}
}

// tunnelClient is a stream client that never sends anything.
type tunnelClient struct{ stubStreamClient }

// Join implements proxy.StreamClient.
func (tunnelClient) Join(u *transport.Upgraded, t transport.Timeouts) error {
	near, far := net.Pipe()
	defer func() { _ = far.Close() }()
	return transport.Tunnel(near, nil, u, t)
}

func TestReasonsOfStreams(t *testing.T) {
	silent := strings.Replace(scriptedUpstream(t, func(net.Conn, string) {}), "http:", "tcp:", 1)
	for url, want := range map[string]string{
		silent:          "200 failed gateway | the stream was cut: idle for read_timeout (50ms)",
		"tcp://empty:1": "503 failed gateway | upstream empty: no targets",
	} {
		g := newRecordingGateway(t, 0)
		g.serve(g.put("upstreams", 1, `"name":"empty"`), g.put("services", 1, `"url":%q,"read_timeout":50`, url),
			g.put("routes", 1, `"protocols":["tcp"],"sources":[{"port":9}],"service":1`))
		x := &pdk.Exchange{Start: time.Now()}
		x.Request.Scheme, x.Request.Peer = "tcp", netip.MustParseAddrPort("127.0.0.1:9")
		g.proxy.Stream(t.Context(), x, tunnelClient{})
		g.expect(requestlog.Query{}, want)
		x.Reset()
	}
}

func TestProxyLoopIsNamed(t *testing.T) {
	g := newRecordingGateway(t, 0)
	g.serve(
		g.put("services", 1, `"url":"http://%s/loop"`, g.address), g.put("routes", 1, `"paths":["/loop"],"service":1`),
		g.put("services", 2, `"url":"http://%s/nowhere"`, g.address), g.put("routes", 2, `"paths":["/once"],"service":2`),
	)
	g.expectFor(g.get("/loop").Response,
		`508 upstream_error upstream | loop detected: the upstream responded with 508 to GET "/loop" (strip_path removed "/loop")`+withServiceHost(g.address))
	g.expectFor(g.get("/once").Response,
		`404 upstream_error upstream | the upstream responded with 404 to GET "/***" (strip_path removed "/once")`+withServiceHost(g.address))
}

func TestExplainAgreesOnNoTarget(t *testing.T) {
	g := newRecordingGateway(t, 0)
	g.serve(g.put("upstreams", 1, `"name":"empty"`), g.put("services", 1, `"host":"empty"`), g.put("routes", 1, `"paths":["/"],"service":1`))
	out, err := g.proxy.Explain(&explain.Request{Method: "GET", Scheme: "http", Host: "h", Path: "/"})
	if err != nil {
		t.Fatal(err)
	}
	want := explain.LocalResponse{Status: 503, Message: "failure to get a peer from the ring-balancer (upstream empty: no targets)"}
	if out.Response == nil || *out.Response != want || out.Upstream == nil {
		t.Errorf("response %+v, upstream %+v", out.Response, out.Upstream)
	}
}

func TestReasonOfIdleTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRecordingGateway(t, 0)
		url := scriptedUpstream(t, func(c net.Conn, _ string) {
			_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
			_, _ = io.Copy(io.Discard, c)
		})
		g.serve(g.put("services", 1, `"url":%q,"read_timeout":500`, url), g.put("routes", 1, `"paths":["/"],"service":1`))
		client := g.dialAndSend("GET / HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n", testkit.Timeout)
		_, _ = io.Copy(io.Discard, client)
		_ = client.Close()
		g.expect(requestlog.Query{}, "101 failed gateway | the WebSocket was cut: idle for read_timeout (500ms)")
	})
}

func TestReasonsNameAPreflightAndASharedAddress(t *testing.T) {
	url := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusMethodNotAllowed) })
	g := newRecordingGateway(t, 0)
	g.serve(
		g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`), g.put("routes", 2, `"paths":["/limited"],"service":1`),
		g.put("plugins", 1, `"name":"rate-limiting","route":2,"config":{"year":1}`),
	)
	const options = "OPTIONS / HTTP/1.1\r\nHost: h\r\nAccess-Control-Request-Method: PUT\r\n"
	refused := `405 upstream_error upstream | the upstream responded with 405 to OPTIONS "/"` + withServiceHost(url)
	g.expectFor(g.do(options+"\r\n").Response, refused) // cors does not respond to it either
	g.expectFor(g.do(options+"Origin: https://a.test\r\n\r\n").Response, refused+"; it is a CORS preflight, which no cors plugin responded to")
	const limited = "429 refused plugin | rate-limiting: year limit of 1 reached"
	g.get("/limited")
	g.expectFor(g.get("/limited").Response, limited)
	g.expectFor(g.get("/limited", "X-Forwarded-For: 192.0.2.1").Response,
		limited+"; the client has its proxy's address, because that proxy is not in trusted_ips")
}

func TestReasonOfAnUpstreamErrorIsWholeAndMasked(t *testing.T) {
	url := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	g := newRecordingGateway(t, 0)
	g.serve(
		g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`), g.put("consumers", 1, `"username":"guest"`),
		g.put("plugins", 1, `"name":"jwt","config":{"anonymous":"guest"}`), g.put("plugins", 2, `"name":"key-auth","config":{"anonymous":"guest"}`),
		g.put("plugins", 3, `"name":"request-transformer","config":{"add":{"headers":["host:%s.test"]},"replace":{"headers":["host:%[1]s.test"]}}`, secret),
	)
	path := "/orders/" + strings.Repeat("1", 50)
	g.expectFor(g.get(path, "Apikey: wrong").Response, `403 upstream_error upstream | the upstream responded with 403 to GET "`+path+
		`" with Host *** (from a plugin) (anonymous after jwt: `+noToken+"; key-auth: unknown API key)")
}

func TestReasonOfAResetDuringAnUpload(t *testing.T) {
	t.Parallel()
	g, _ := newTrustingGateway(t, "", nil)
	g.serveWithPlugins(scriptedUpstream(t, func(c net.Conn, _ string) { _ = c.(*net.TCPConn).SetLinger(0) }))

	seen := 0
	for size, mentionsUpload := range map[int]bool{100: false, 100_000: true, 8 << 20: true} {
		got, err := http.Post("http://"+g.address, "application/octet-stream", strings.NewReader(strings.Repeat("a", size)))
		if err == nil { // the gateway may in turn close the connection on the upload
			_ = got.Body.Close()
		}

		var reason string
		testkit.WaitFor(t, "a new record", func() bool {
			records := g.recent.Find(&requestlog.Query{Limit: 10})
			if len(records) == seen {
				return false
			}
			reason = records[0].Reason
			return true
		})
		seen++
		if strings.Contains(reason, fmt.Sprintf("during an upload of %d bytes", size)) != mentionsUpload {
			t.Errorf("%d bytes: got the reason %q, want a mention of the upload: %t", size, reason, mentionsUpload)
		}
	}
}
