package proxy_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// loginServer authenticates connections, as IIS does. "NTLM hello" gets a challenge, which "NTLM USER CHALLENGE"
// must return on the same connection. "Negotiate USER" needs none. Later requests there need no header.
type loginServer struct {
	address string
	// conns maps each open net.Conn to its *loginState.
	conns    sync.Map
	accepted atomic.Int32
	// inherited counts the requests whose X-Sender is not the one that began the connection's login.
	inherited atomic.Int32
}

type loginState struct {
	mu                      sync.Mutex
	challenge, user, sender string
}

type loginStateKey struct{}

func newLoginServer(t *testing.T) *loginServer {
	l := new(loginServer)
	s := httptest.NewUnstartedServer(l)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Config.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		state := &loginState{challenge: strconv.Itoa(int(l.accepted.Add(1)))}
		l.conns.Store(nc, state)
		return context.WithValue(ctx, loginStateKey{}, state)
	}
	s.Config.ConnState = func(nc net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			l.conns.Delete(nc)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	l.address = s.Listener.Addr().String()
	return l
}

func (l *loginServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := r.Context().Value(loginStateKey{}).(*loginState)
	c.mu.Lock()
	defer c.mu.Unlock()
	sender := r.Header.Get("X-Sender")
	if c.sender != "" && c.sender != sender {
		l.inherited.Add(1)
	}
	challenge := "NTLM"
	if words := strings.Fields(r.Header.Get("Authorization")); len(words) > 1 {
		c.sender = sender
		c.user = ""
		switch {
		case words[0] == "Negotiate", len(words) == 3 && words[2] == c.challenge:
			c.user = words[1]
		case words[1] == "hello":
			challenge += " " + c.challenge
		}
	}
	w.Header().Set("Content-Type", "text/plain")
	if c.user == "" {
		w.Header().Set("WWW-Authenticate", challenge)
		http.Error(w, "nobody", http.StatusUnauthorized)
		return
	}
	w.Header().Set("Cache-Control", "max-age=600")
	w.Header().Set("X-User", c.user)
	_, _ = io.WriteString(w, c.user)
}

// logins returns the number of open connections that have had a login.
func (l *loginServer) logins() (n int) {
	for _, value := range l.conns.Range {
		c := value.(*loginState)
		c.mu.Lock()
		if c.sender != "" {
			n++
		}
		c.mu.Unlock()
	}
	return n
}

// waitForLogins waits for a number of connections with a login, while the active clients keep using theirs.
func (l *loginServer) waitForLogins(t *testing.T, want int, active ...*loginClient) {
	t.Helper()
	testkit.Eventually(t, func() error {
		for _, c := range active {
			c.expect("", c.name)
		}
		if got := l.logins(); got != want {
			return fmt.Errorf("%d connections with a login are open, want %d", got, want)
		}
		return nil
	})
}

// loginClient is a user with one connection to the gateway.
type loginClient struct {
	t         *testing.T
	name, url string
	transport http.RoundTripper
	// address, unless empty, is the client's address behind a trusted proxy.
	address string
	// mayLoseLogin lets the client log in again once, as a browser would.
	mayLoseLogin bool
}

func (g *secureGateway) newLoginClient(t *testing.T, name string, version int) *loginClient {
	address := g.tcp
	if version == 3 {
		address = g.quic
	}
	transport := newVersionClients(t, &tls.Config{RootCAs: g.ca.Pool()})[version]
	return &loginClient{t: t, name: name, url: "https://" + address + "/", transport: transport}
}

// expect sends a request, checks whom the server took the client for, and returns its challenge.
func (c *loginClient) expect(authorization, want string) (challenge string) {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.url, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("X-Sender", c.name)
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	if c.address != "" {
		r.Header.Set("X-Real-IP", c.address)
	}
	response, err := c.transport.RoundTrip(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	got := strings.TrimSpace(string(body))
	if c.mayLoseLogin && got == "nobody" && want == c.name {
		c.mayLoseLogin = false
		return c.expect("NTLM "+c.name+" "+c.expect("NTLM hello", "nobody"), want)
	}
	if err != nil || got != want {
		c.t.Fatalf("%s with Authorization %q: got %d %q (%v), want %q", c.name, authorization, response.StatusCode, got, err, want)
	}
	return strings.TrimPrefix(response.Header.Get("WWW-Authenticate"), "NTLM ")
}

func (c *loginClient) leave() {
	if quic, ok := c.transport.(io.Closer); ok {
		_ = quic.Close()
		return
	}
	(&http.Client{Transport: c.transport}).CloseIdleConnections()
}

// loginSetups returns the ways in which a client's Authorization header reaches the server at an address.
func loginSetups(t *testing.T, g *secureGateway) map[string]func(address string) []config.Change {
	service := func(fields string, args ...any) []config.Change {
		return []config.Change{g.put("services", 1, fields, args...), g.put("routes", 1, `"paths":["/"],"service":1`)}
	}
	direct := func(address string, more ...config.Change) []config.Change {
		return append(service(`"url":"http://%s"`, address), more...)
	}

	balanced := func(address, retry string) []config.Change {
		return append(service(`"host":"pool"`),
			g.put("upstreams", 1, `"name":"pool"`),
			g.put("targets", 1, `"target":%q,"upstream":{"id":%q}`, address, numberedID(1)),
			g.put("targets", 2, `"target":%q,"upstream":{"id":%q}`, testkit.RefusingAddress(t), numberedID(1)),
			g.put("plugins", 1, `"name":"retry","config":{"budget_min":1000%s}`, retry))
	}

	showUser := bothProtocolsServer(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get("X-User")) })
	return map[string]func(string) []config.Change{
		"service":       func(a string) []config.Change { return direct(a) },
		"HTTP2 service": func(a string) []config.Change { return service(`"url":"http://%s","http2":true`, a) },
		"retries":       func(a string) []config.Change { return balanced(a, "") },
		"hedging":       func(a string) []config.Change { return balanced(a, `,"hedge_after":60000`) },
		"forward-proxy": func(a string) []config.Change {
			return append(service(`"url":"http://backend.test","http2":true`), g.forwardProxy(tunnelTo(t, a), ""))
		},
		"proxy-cache": func(a string) []config.Change {
			return direct(a, loginCache(g))
		},
		"forward-auth": func(a string) []config.Change {
			return append(service(`"url":%q`, showUser),
				g.put("plugins", 1, `"name":"forward-auth","config":{"url":"http://%s","upstream_headers":["X-User"]}`, a))
		},
		"azure-functions": func(a string) []config.Change {
			const plugin = `"name":"azure-functions","config":{"appname":"127","hostdomain":%q,"https":false,"functionname":"f"}`
			return append(service(`"url":%q`, showUser), g.put("plugins", 1, plugin, strings.TrimPrefix(a, "127.")))
		},
		"reroute": func(a string) []config.Change {
			const plugin = `"name":"nginx-directives","route":1,"config":{"location":%s}`
			return direct(a, g.put("routes", 2, `"paths":["/inner"],"service":1`), g.put("plugins", 1, plugin, snippetJSON(t, "rewrite ^/$ /inner;")))
		},
	}
}

// tunnelTo starts a forward proxy that connects every CONNECT to one address.
func tunnelTo(t *testing.T, address string) (proxyAddress string) {
	return strings.TrimPrefix(bothProtocolsServer(t, func(w http.ResponseWriter, _ *http.Request) {
		server, err := net.Dial("tcp", address)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer func() { _ = server.Close() }()
		client, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			_, _ = io.Copy(client, server)
			_ = client.Close()
		}()
		_, _ = io.Copy(server, client)
	}), "http://")
}

func TestConnectionLoginServesOneClient(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	for name, setup := range loginSetups(t, g) {
		for version := 1; version <= 3; version++ {
			t.Run(fmt.Sprintf("%s, HTTP %d", name, version), func(t *testing.T) {
				server := newLoginServer(t)
				g.in(t).serve(setup(server.address)...)
				ann, bob, eve := g.newLoginClient(t, "ann", version), g.newLoginClient(t, "bob", version), g.newLoginClient(t, "eve", version)
				// These plugins use net/http, which closes a connection if its writing goroutine stalls for 50 ms.
				ann.mayLoseLogin = name == "forward-auth" || name == "azure-functions"
				bob.mayLoseLogin = ann.mayLoseLogin

				ann.expect("", "nobody")
				challenge := ann.expect("NTLM hello", "nobody")
				eve.expect("", "nobody")
				ann.expect("NTLM ann "+challenge, "ann")
				for range 10 {
					eve.expect("", "nobody")
					ann.expect("", "ann")
					bob.expect("Negotiate bob", "bob")
				}
				server.waitForLogins(t, 2, ann, bob)

				ann.leave()
				server.waitForLogins(t, 1, bob)
				bob.expect("", "bob")
				bob.leave()
				server.waitForLogins(t, 0)
				eve.expect("", "nobody")
				if n := server.inherited.Load(); n > 0 {
					t.Errorf("%d requests arrived on another client's connection", n)
				}
			})
		}
	}
}

func TestConnectionLoginBehindProxyThatSharesConnections(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	server := newLoginServer(t)
	g.serve(g.put("services", 1, `"url":"http://%s"`, server.address), g.put("routes", 1, `"paths":["/"],"service":1`))
	c := g.newLoginClient(t, "", 1)
	as := func(n int) *loginClient {
		c.name = fmt.Sprint("user", n)
		c.address = fmt.Sprint("192.0.2.", n)
		return c
	}
	const clients, kept = 40, 32
	for n := range clients {
		as(n).expect("", "nobody")
		as(n).expect("Negotiate "+c.name, c.name)
		as(0).expect("", "user0")
	}
	server.waitForLogins(t, kept)
	as(1).expect("", "nobody")
	as(clients-1).expect("", "user39")
	c.leave()
	server.waitForLogins(t, 0)
}

func TestConnectionLoginAtSeveralTargets(t *testing.T) {
	t.Parallel()
	for _, balancing := range []string{`"algorithm":"round-robin"`, `"algorithm":"consistent-hashing","hash_on":"ip"`} {
		g := newSecureGateway(t)
		servers := []*loginServer{newLoginServer(t), newLoginServer(t), newLoginServer(t)}
		g.serve(g.put("upstreams", 1, `"name":"pool",%s`, balancing), g.put("services", 1, `"host":"pool"`), g.put("routes", 1, `"paths":["/"],"service":1`))
		for i, s := range servers {
			g.apply(g.put("targets", i+1, `"target":%q,"upstream":{"id":%q}`, s.address, numberedID(1)))
		}
		ann, eve := g.newLoginClient(t, "ann", 1), g.newLoginClient(t, "eve", 1)
		if strings.Contains(balancing, "hash_on") {
			ann.expect("NTLM ann "+ann.expect("NTLM hello", "nobody"), "ann")
			g.apply(g.put("routes", 2, `"paths":["/other"],"service":1`))
			ann.expect("", "ann")
		}
		for range 12 {
			ann.expect("Negotiate ann", "ann")
			eve.expect("", "nobody")
		}
		for _, s := range servers {
			if n := s.accepted.Load(); n > 2 {
				t.Errorf("%s: a target accepted %d connections, want at most one for each client", balancing, n)
			}
		}
	}
}

func TestConnectionLoginAtMirror(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	mirror := newLoginServer(t)
	g.serve(
		g.put("services", 1, `"url":"http://%s"`, newLoginServer(t).address), g.put("services", 2, `"url":"http://%s"`, mirror.address),
		g.put("routes", 1, `"paths":["/"],"service":1`), g.put("route_mirrors", 1, `"route":1,"service":2`),
	)
	g.newLoginClient(t, "ann", 1).expect("Negotiate ann", "ann")
	g.waitForMirrors(t, "responded", 1)
	g.get("/", "X-Sender: eve")
	g.waitForMirrors(t, "responded", 2)
	if mirror.inherited.Load() > 0 {
		t.Fatal("a copy of eve's request arrived on ann's connection")
	}
	mirror.waitForLogins(t, 0)
}

// A cache stores every response but those that came by a private connection.
func TestConnectionLoginAndCache(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	setups := loginSetups(t, g)
	for _, name := range []string{"service", "HTTP2 service", "retries", "hedging", "forward-proxy", "azure-functions", "reroute"} {
		t.Run(name, func(t *testing.T) {
			g.in(t).serve(append(setups[name](newLoginServer(t).address), loginCache(g))...)
			ann, eve := g.newLoginClient(t, "ann", 1), g.newLoginClient(t, "eve", 1)
			ann.mayLoseLogin = name == "azure-functions"
			ann.expect("Negotiate ann", "ann")
			for range 3 {
				ann.expect("", "ann")
				eve.expect("", "nobody")
			}
		})
	}

	var calls atomic.Int32
	public := bothProtocolsServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Cache-Control", "max-age=600")
		_, _ = fmt.Fprint(w, "call ", calls.Add(1))
	})
	g.in(t).serve(append(setups["service"](newLoginServer(t).address),
		loginCache(g), g.put("services", 2, `"url":%q`, public), g.put("routes", 2, `"paths":["/public"],"service":2`))...)
	ann := g.newLoginClient(t, "ann", 1)
	ann.expect("Negotiate ann", "ann")
	ann.url += "public"
	ann.expect("", "call 1")
	ann.expect("", "call 1")
}

func loginCache(g *secureGateway) config.Change {
	return g.put("plugins", 100+g.next(), `"name":"proxy-cache","config":{"strategy":"memory","cache_control":true}`)
}
