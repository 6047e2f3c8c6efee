package proxy_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

const proxyLogin = `,"auth_username":"u","auth_password":"p"`

func (g *gateway) forwardProxy(address, more string) config.Change {
	port := address[strings.LastIndexByte(address, ':')+1:]
	return g.put("plugins", 9, `"name":"forward-proxy","config":{"http_proxy_host":"127.0.0.1","http_proxy_port":%s%s}`, port, more)
}

func startTinyproxy(t *testing.T) (address string) {
	binary := testkit.Program(t, "tinyproxy")
	free := testkit.FreeAddress(t)
	file := filepath.Join(t.TempDir(), "tinyproxy.conf")
	conf := fmt.Appendf(nil, "Listen 127.0.0.1\nPort %d\nBasicAuth u p\nMaxClients 100\nTimeout 600\n", free.Port)
	if err := os.WriteFile(file, conf, 0o600); err != nil {
		t.Fatal(err)
	}
	return startProxyProgram(t, free, binary, "-d", "-c", file)
}

func startSquid(t *testing.T) (address string) {
	binary := testkit.Program(t, "squid")
	free := testkit.FreeAddress(t)
	file := filepath.Join(t.TempDir(), "squid.conf")
	conf := fmt.Appendf(nil, `http_port %s
auth_param basic program /usr/lib/squid/basic_fake_auth
acl user proxy_auth u
http_access deny !user
http_access allow all
visible_hostname squid.test
dns_nameservers 127.0.0.1
pinger_enable off
shutdown_lifetime 0 seconds
pid_filename none
access_log none
cache_log /dev/null
`, free)
	if err := os.WriteFile(file, conf, 0o600); err != nil {
		t.Fatal(err)
	}
	return startProxyProgram(t, free, binary, "-N", "-n", fmt.Sprint("test", free.Port), "-f", file)
}

func startProxyProgram(t *testing.T, free net.Addr, binary string, args ...string) (address string) {
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that Squid removes its shared memory
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	testkit.Eventually(t, func() error {
		nc, err := net.Dial("tcp", free.String())
		if err != nil {
			return err
		}
		return nc.Close()
	})
	return free.String()
}

func describeProxied(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "" {
		nc, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(nc, "HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n\x81\x03hi!")
		_ = nc.Close()
		return
	}
	body, _ := io.ReadAll(r.Body)
	_, _ = fmt.Fprintf(w, "%s %s%s.", r.Proto, body, r.Header.Get("Proxy-Authorization"))
}

func TestForwardProxy(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	tinyproxy := startTinyproxy(t)
	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	leaf := tlstest.Issue(t, tlstest.Options{Hosts: []string{"127.0.0.1"}, Issuer: ca})

	secure := httptest.NewUnstartedServer(http.HandlerFunc(describeProxied))
	secure.EnableHTTP2 = true
	secure.TLS = &tls.Config{Certificates: []tls.Certificate{leaf.TLS()}, ClientAuth: tls.RequireAnyClientCert}
	secure.StartTLS()
	t.Cleanup(secure.Close)

	plain := httptest.NewUnstartedServer(http.HandlerFunc(describeProxied))
	plain.Config.Protocols = new(http.Protocols)
	plain.Config.Protocols.SetHTTP1(true)
	plain.Config.Protocols.SetUnencryptedHTTP2(true)
	plain.Start()
	t.Cleanup(plain.Close)

	g := newGateway(t, nil)
	g.serve(
		g.put("ca_certificates", 1, `"cert":%q`, ca.PEM), g.put("certificates", 1, `"cert":%q,"key":%q`, leaf.PEM, leaf.KeyPEM),
		g.put("upstreams", 1, `"name":"pool"`), g.put("targets", 1, `"target":%q,"upstream":{"id":%q}`, plain.Listener.Addr(), numberedID(1)),
	)
	mutual := fmt.Sprintf(`"url":%q,"client_certificate":{"id":%q}`, secure.URL, numberedID(1))
	direct := fmt.Sprintf(`"url":%q`, plain.URL)
	for i, service := range []string{direct, direct + `,"http2":true`, mutual, mutual + `,"http2":true`, `"host":"pool"`} {
		g.apply(g.put("services", i+1, `"retries":0,%s`, service), g.put("routes", i+1, `"paths":["/%d"],"service":%[1]d`, i+1))
	}

	trust := fmt.Sprintf(`,"ca_certificates":[%q]`, numberedID(1))
	// Each failure follows a success, whose connection it must not reuse.
	for _, c := range []struct{ path, config, want string }{
		{"/1", proxyLogin, "200 HTTP/1.1 hello."},
		{"/1", "", "502"},
		{"/2", proxyLogin, "200 HTTP/2.0 hello."},
		{"/2", "", "502"},
		{"/3", proxyLogin + trust, "200 HTTP/1.1 hello."},
		{"/3", trust, "502"},
		{
			"/3",
			proxyLogin + trust + `,"https_proxy_host":"127.0.0.1","https_proxy_port":` + strings.TrimPrefix(testkit.RefusingAddress(t), "127.0.0.1:"),
			"502",
		},
		{"/3", proxyLogin + `,"https_verify":false`, "200"},
		{"/3", proxyLogin, "502"},
		{"/4", proxyLogin + trust, "200 HTTP/2.0 hello."},
		{"/5", proxyLogin, "200 HTTP/1.1 hello."},
	} {
		g.apply(g.forwardProxy(tinyproxy, c.config))
		request := "POST " + c.path + " HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello"
		for range 3 {
			r := g.do(request)
			if got := fmt.Sprint(r.StatusCode, " ", r.body); !strings.HasPrefix(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	}

	nc := g.dialAndSend("GET /1 HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n", testkit.Timeout)
	defer func() { _ = nc.Close() }()
	if got, err := bufio.NewReader(nc).ReadString('!'); !strings.HasSuffix(got, "\x81\x03hi!") {
		t.Errorf("WebSocket: got %q, %v", got, err)
	}
}

// A proxy's own error never reaches the client, and counts against a target only if the target caused it.
func TestForwardProxyFailures(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T) string{"squid": startSquid, "tinyproxy": startTinyproxy} {
		t.Run(name, func(t *testing.T) {
			address := start(t)
			var calls atomic.Int32
			live := testServer(t, func(w http.ResponseWriter, r *http.Request) {
				calls.Add(1)
				body, _ := io.ReadAll(r.Body)
				if string(body) == "abort" {
					panic(http.ErrAbortHandler)
				}
				w.WriteHeader(http.StatusServiceUnavailable)
				_, _ = w.Write(body)
			})

			g := newGateway(t, nil)
			g.serve(
				g.put("upstreams", 1, `"name":"pool","healthchecks":{"passive":{"unhealthy":{"tcp_failures":2}}}`),
				g.put("targets", 1, `"target":%q,"upstream":{"id":%q}`, strings.TrimPrefix(live, "http://"), numberedID(1)),
				g.put("targets", 2, `"target":%q,"upstream":{"id":%q}`, testkit.RefusingAddress(t), numberedID(1)),
				g.put("services", 1, `"host":"pool"`), g.put("routes", 1, `"paths":["/"],"service":1`),
				g.put("services", 2, `"host":"pool","http2":true`), g.put("routes", 2, `"paths":["/tunnel"],"service":2`),
			)

			for _, login := range []string{"", `,"auth_username":"other","auth_password":"p"`} {
				g.apply(g.forwardProxy(address, login))
				for _, path := range []string{"/", "/", "/tunnel", "/tunnel"} {
					if r := g.get(path); r.StatusCode != 502 || r.Header.Get("Proxy-Authenticate") != "" {
						t.Errorf("%s with login %q: got %d %v, want the gateway's 502", path, login, r.StatusCode, r.Header)
					}
				}
			}

			g.apply(g.forwardProxy(address, proxyLogin))
			const post = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\n"
			request, want := post+"hello", "hello"
			if name == "tinyproxy" { // it would reset the connection over an unread body
				request, want = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n", ""
			}
			for range 4 {
				if r := g.do(request); r.StatusCode != 503 || r.body != want {
					t.Errorf("got %d %.80q, want the live target's own 503", r.StatusCode, r.body)
				}
			}

			if r := g.do(post + "abort"); r.StatusCode != 502 || calls.Load() != 5 {
				t.Errorf("an aborted POST: got %d after %d calls, want 502 after 5", r.StatusCode, calls.Load())
			}
		})
	}
}

func TestForwardProxyRunsTheResponsePhase(t *testing.T) {
	t.Parallel()
	server := testServer(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "a secret") })
	g := newGatewayOn(t, h2cListener, nil, maskingPlugin)

	for _, buffering := range []string{"null", "false", "true"} {
		g.serve(g.put("services", 1, `"host":"api.invalid"`), g.put("routes", 1, `"paths":["/"],"service":1`),
			g.put("plugins", 1, `"name":"masking"`), g.forwardProxy(server, `,"allow_response_buffering":`+buffering))
		if r := g.get("/"); r.body != "a ******" {
			t.Errorf("allow_response_buffering %s: got %q", buffering, r.body)
		}
	}
}

func TestForwardProxyRequests(t *testing.T) {
	t.Parallel()
	var refreshes atomic.Int32
	server := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodConnect {
			<-r.Context().Done()
			return
		}
		if r.URL.Path == "/cached" {
			refreshes.Add(1)
		}
		w.Header().Set("Cache-Control", "max-age=1, stale-while-revalidate=600")
		w.Header().Set("Age", "5")
		w.Header().Set("Content-Type", "text/plain")
		_, _ = fmt.Fprint(w, r.RequestURI, r.Header["Proxy-Authorization"], r.Header["X-Forwarded-For"], r.Header["X-Real-Ip"])
	})

	trusting := newGateway(t, func(o *proxy.Options) { o.TrustedIPs = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} })
	g := newGateway(t, nil)
	for _, c := range []struct {
		g          *gateway
		mode, want string
	}{
		{trusting, "append", "[192.0.2.1, 127.0.0.1] [192.0.2.1]"},
		{trusting, "transparent", "[192.0.2.1] []"},
		{trusting, "delete", "[] []"},
		{g, "append", "[127.0.0.1] [127.0.0.1]"},
		{g, "transparent", "[] []"},
	} {
		c.g.serve(g.put("services", 1, `"host":"api.invalid"`), g.put("routes", 1, `"paths":["/"],"service":1,"preserve_host":true`),
			g.forwardProxy(server, proxyLogin+`,"x_headers":"`+c.mode+`"`))
		r := c.g.get("/a?b", "X-Forwarded-For: 192.0.2.1", "Proxy-Authorization: client")
		if want := "http://api.invalid/a?b[Basic dTpw] " + c.want; r.body != want {
			t.Errorf("%s: got %s, want %s", c.mode, r.body, want)
		}
	}

	g.apply(g.put("plugins", 1, `"name":"proxy-cache","config":{"strategy":"memory","cache_control":true}`))
	testkit.WaitFor(t, "a background refresh has used the proxy", func() bool {
		g.get("/cached")
		return refreshes.Load() > 1
	})

	g.apply(g.put("services", 1, `"url":"https://api.invalid","connect_timeout":20,"retries":0`))
	if r := g.get("/"); r.StatusCode != 504 {
		t.Errorf("a proxy that hangs: got %d, want 504", r.StatusCode)
	}
}
