package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

// requestCounter counts the requests that arrive behind a reference proxy, by path.
type requestCounter struct {
	mu    sync.Mutex
	paths map[string]int
}

// ServeHTTP counts a request and reads its body.
func (s *requestCounter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	s.mu.Lock()
	s.paths[r.URL.Path]++
	s.mu.Unlock()
	w.Header().Set("X-Behind", "1")
	_, _ = io.WriteString(w, "seen")
}

func (s *requestCounter) takeCounts() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.paths
	s.paths = map[string]int{}
	return out
}

// startReferenceProxies starts nginx and HAProxy in front of address, and returns their addresses.
func startReferenceProxies(t *testing.T, address string) (nginx, haproxy string) {
	t.Helper()
	dir := t.TempDir()
	nginx, haproxy = process.FreeAddress(), process.FreeAddress()
	saveText(t, filepath.Join(dir, "nginx.conf"), `daemon off; worker_processes 1; pid nginx.pid; error_log stderr crit;
events { worker_connections 512; }
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  upstream back { server `+address+`; keepalive 8; }
  server {
    listen `+nginx+`;
    location / { proxy_pass http://back; proxy_http_version 1.1; proxy_set_header Connection ""; }
  }
}`)
	startInstalled(t, "nginx", "-p", dir, "-c", "nginx.conf")

	file := filepath.Join(dir, "haproxy.cfg")
	saveText(t, file, `defaults
  mode http
  timeout connect 5s
  timeout client 10s
  timeout server 10s
frontend front
  bind `+haproxy+`
  default_backend back
backend back
  server one `+address+`
`)
	startInstalled(t, "haproxy", "-db", "-f", file)

	for _, a := range []string{nginx, haproxy} {
		eventually(t, waitTimeout, func() error {
			resp, err := http.Get("http://" + a + "/ready")
			if err == nil {
				err = resp.Body.Close()
			}
			return err
		})
	}
	return nginx, haproxy
}

// ambiguousFragments are request fragments that HTTP parsers interpret differently.
var ambiguousFragments = []string{
	"\r\n", "\n", "\r", "\x00", "\t", " ", "\x0b", "\x0c", "\x85", "\xa0", ":", ",", ";", "0", "chunked", "Content-Length: 4\r\n", "Content-Length: 0\r\n",
	"Transfer-Encoding: chunked\r\n", "Transfer-Encoding: identity\r\n", "Transfer-Encoding : chunked\r\n", " Transfer-Encoding: chunked\r\n",
	"Connection: Content-Length\r\n", "Connection: Transfer-Encoding\r\n", "Connection: close\r\n", "Expect: 100-continue\r\n", "Host: other\r\n",
	"TE: chunked\r\n", "Trailer: Content-Length\r\n", "Upgrade: h2c\r\n", "0\r\n\r\n", "5\r\nabcde\r\n", "5;x=\"\r\n", "HTTP/1.0", "HTTP/1.1", "\r\n\r\n",
}

// mutatedRequest returns a randomly mutated request whose body hides a second request.
func mutatedRequest(rnd *rand.Rand, path string) string {
	inner := "GET /smuggled HTTP/1.1\r\nHost: h\r\n\r\n"
	length := fmt.Sprintf("Content-Length: %d\r\n", len(inner))
	framing := []string{
		length, "Transfer-Encoding: chunked\r\n", length + "Transfer-Encoding: chunked\r\n",
		"Transfer-Encoding: chunked\r\nContent-Length: 5\r\n", "Content-Length: 0\r\n" + length, "",
	}[rnd.IntN(6)]
	chunked := fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(inner), inner)
	body := []string{inner, chunked, "0\r\n\r\n" + inner, "5\r\nabcde\r\n0\r\nX: y\r\n\r\n" + inner}[rnd.IntN(4)]
	text := "POST " + path + " HTTP/1.1\r\nHost: h\r\n" + framing + "\r\n" + body
	for range rnd.IntN(3) {
		at := rnd.IntN(len(text))
		end := min(len(text), at+rnd.IntN(3))
		text = text[:at] + ambiguousFragments[rnd.IntN(len(ambiguousFragments))] + text[end:]
	}
	return text
}

// TestNoRequestSmuggling sends thousands of malformed requests through the proxy to nginx, HAProxy and
// net/http, which each parse them differently, over reused connections. The backend must never see a
// request that the proxy did not treat as one, in particular the one hidden in a body.
func TestNoRequestSmuggling(t *testing.T) {
	t.Parallel()
	backend := &requestCounter{paths: map[string]int{}}
	server := httptest.NewServer(backend)
	t.Cleanup(server.Close)
	nginx, haproxy := startReferenceProxies(t, strings.TrimPrefix(server.URL, "http://"))

	c := newCluster(t, 1)
	n := c.nodes[0]
	for path, url := range map[string]string{"/n": "http://" + nginx, "/h": "http://" + haproxy, "/g": server.URL} {
		c.must("POST", "/services", form("name", path[1:], "url", url, "retries", "0"), 201)
		c.must("POST", "/services/"+path[1:]+"/routes", object{"paths": []string{path}, "strip_path": false}, 201)
		n.awaitRoute(path)
	}

	const seed = 1
	rnd := rand.New(rand.NewPCG(seed, 1))
	backend.takeCounts()
	responded := 0
	// The gateway drops a half-closed client once the backend has taken dropDelay. That request has no
	// response, and may reach the backend during a later case.
	const dropDelay = 50 * time.Millisecond
	dropped := map[string]int{}

	for i := range 3000 {
		path := []string{"/n", "/h", "/g"}[i%3]
		text := mutatedRequest(rnd, path)
		began := time.Now()
		got, answered := sendRaw(t, n, text)
		if !answered && time.Since(began) >= dropDelay {
			dropped[path]++
		}
		responded += got

		for p, count := range backend.takeCounts() {
			route := p[:min(len(p), len(path))]
			for range count {
				switch {
				case route == path && got > 0:
					got--
				case dropped[route] > 0:
					dropped[route]--
				default:
					t.Fatalf("seed %d, case %d: the backend got %q without a matching response to %q", seed, i, p, text)
				}
			}
		}
	}

	if responded < 100 {
		t.Errorf("%d of 3000 requests went through: they are spoilt too much to show anything", responded)
	}
}

// sendRaw sends bytes on a new connection and counts the responses that came from the backend. It also
// reports whether any final response came.
func sendRaw(t *testing.T, n *node, text string) (replies int, answered bool) {
	t.Helper()
	nc, err := net.Dial("tcp", strings.TrimPrefix(n.base, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := io.WriteString(nc, text); err != nil {
		return 0, false
	}
	_ = nc.(*net.TCPConn).CloseWrite()
	r := bufio.NewReader(nc)
	for {
		resp, err := http.ReadResponse(r, &http.Request{Method: "POST"})
		if err != nil {
			return replies, answered
		}
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			return replies, answered
		}
		answered = answered || resp.StatusCode >= 200
		if resp.Header.Get("X-Behind") != "" || resp.StatusCode == 400 && resp.Header.Get("Via") != "" {
			replies++
		}
	}
}
