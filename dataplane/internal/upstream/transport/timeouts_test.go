package transport_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
)

// The wait for an HTTP/2 response ends one read timeout after the request body, however long that took.
func TestHTTP2ReadTimeoutFollowsTheBody(t *testing.T) {
	simulateEachHTTP2(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}, transport.Options{}, func(t *testing.T, e *transport.Endpoint) {
		for _, upload := range []time.Duration{time.Second, 59 * time.Second, 130 * time.Second} {
			body, client := io.Pipe()
			time.AfterFunc(upload, func() { _ = client.Close() })
			x := newExchange(body, -1)
			x.Request.Proto = 20
			start := time.Now()
			err := e.RoundTrip(x, &transport.Call{Timeouts: transport.Timeouts{Read: time.Minute}})
			late := time.Since(start) - upload - time.Minute
			if err == nil || err.Kind != transport.ErrReadTimeout || late < 0 || late > time.Second {
				t.Errorf("after an upload of %v: got %v, %v late", upload, err, late)
			}
			x.Reset()
		}
	})
}
