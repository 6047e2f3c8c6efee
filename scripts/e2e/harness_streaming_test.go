package e2e

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/quic-go/quic-go/http3"
)

// versionedClient is a client for one HTTP version that reuses its connection to a node.
type versionedClient struct {
	*http.Client
	base string
}

func (n *node) clientsByVersion(t *testing.T) map[string]versionedClient {
	t.Helper()
	overTCP := func(http2 bool) *http.Client {
		tr := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: http2}
		t.Cleanup(tr.CloseIdleConnections)
		return &http.Client{Transport: tr, Timeout: time.Minute}
	}
	secure := "https://" + n.tls
	return map[string]versionedClient{
		"HTTP/1.1": {overTCP(false), n.base}, "HTTPS/1.1": {overTCP(false), secure}, "HTTP/2": {overTCP(true), secure}, "HTTP/3": {newHTTP3Client(t), secure},
	}
}

func newHTTP3Client(t *testing.T) *http.Client {
	t.Helper()
	tr := &http3.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(func() { _ = tr.Close() })
	return &http.Client{Transport: tr, Timeout: time.Minute}
}

const lastEvent = "data: [DONE]\n\n"

// startBlockedEventServer starts an upstream that sends the headers for /events immediately, and one event after
// release is called. The query string lists the response headers. Other paths echo the request body.
func startBlockedEventServer(t *testing.T) (url string, release func()) {
	t.Helper()
	released := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/events") {
			body, _ := io.ReadAll(r.Body)
			_, _ = w.Write(body)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		for name, values := range r.URL.Query() {
			w.Header().Set(name, values[0])
		}
		_ = http.NewResponseController(w).Flush()
		select {
		case <-released:
			_, _ = io.WriteString(w, lastEvent)
		case <-r.Context().Done():
		}
	}))
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(s.Close)
	t.Cleanup(release)
	return s.URL, release
}

// openEvents returns once the response headers have arrived.
func openEvents(t *testing.T, c *http.Client, url string) *http.Response {
	t.Helper()
	resp, err := c.Get(url)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %v, %v", url, resp, err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

func checkLastEvent(t *testing.T, name string, resp *http.Response) {
	t.Helper()
	if body, err := io.ReadAll(resp.Body); err != nil || string(body) != lastEvent {
		t.Errorf("%s: got %q, %v", name, body, err)
	}
}

// startWebSocketEcho starts an upstream that echoes each message, until a message tells it to close
// with a given code.
func startWebSocketEcho(t *testing.T) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/refused" {
			http.Error(w, "not today", http.StatusForbidden)
			return
		}

		c, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"chat"}, InsecureSkipVerify: true})
		if err != nil {
			return
		}
		defer func() { _ = c.CloseNow() }()
		c.SetReadLimit(16 << 20)

		for {
			kind, b, err := c.Read(r.Context())
			if err != nil {
				return
			}
			if string(b) == "close" {
				_ = c.Close(4001, "as asked")
				return
			}
			if err := c.Write(r.Context(), kind, b); err != nil {
				return
			}
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}
