package e2e

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestPausedNode suspends a node for longer than the upstream timeouts, as on an overloaded host.
// Response headers and bodies that arrived in the meantime, with or without TLS, must be used instead
// of timing out.
func TestPausedNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]

	const clients, readTimeout = 10, 3 * time.Second
	var arrived, responded atomic.Int64
	suspended, respond := context.WithCancel(t.Context())
	defer respond()
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			return
		}
		if r.URL.Path == "/body" {
			_, _ = w.Write([]byte("first "))
			w.(http.Flusher).Flush()
		}
		arrived.Add(1)
		<-suspended.Done()
		_, _ = w.Write([]byte("fine"))
		responded.Add(1)
	})

	for _, name := range []string{"plain", "tls"} {
		c.addService(name, startServer(t, handler, name == "tls"), "/"+name)
		if name == "tls" {
			c.must("PATCH", "/services/tls", object{"tls_verify": false}, 200, waitForAll)
		}
		c.must("PATCH", "/services/"+name, object{"read_timeout": readTimeout.Milliseconds(), "retries": 0}, 200, waitForAll)
	}

	bodies := map[string]string{"/plain/head": "fine", "/plain/body": "first fine", "/tls/head": "fine", "/tls/body": "first fine"}
	var requests sync.WaitGroup
	defer requests.Wait()
	for path, want := range bodies {
		for range clients {
			requests.Go(func() {
				if r := n.try("POST", path, "x"); r.checkStatus(200) != nil || string(r.body) != want {
					t.Errorf("%s: %v %q", path, r.checkStatus(200), r.body)
				}
			})
		}
	}

	total := int64(clients * len(bodies))
	testkit.WaitFor(t, "all requests", func() bool { return arrived.Load() == total })

	resume := suspend(t, n.program)
	respond()
	testkit.WaitFor(t, "all responses", func() bool { return responded.Load() == total })
	time.Sleep(readTimeout + time.Second) // the pause is the input, and may take longer
	resume()
}

// startServer starts a test server for h and returns its URL.
func startServer(t *testing.T, h http.Handler, secure bool) string {
	t.Helper()
	start := httptest.NewServer
	if secure {
		start = httptest.NewTLSServer
	}
	s := start(h)
	t.Cleanup(s.Close)
	return s.URL
}
