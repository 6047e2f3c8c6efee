package dial_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// A request that waits in vain closes the idle connections, unless the server responds to others meanwhile.
func TestUnansweredRequestClosesIdleConnections(t *testing.T) {
	testkit.Integration(t)
	const pooled = 8
	for name, busy := range map[string]bool{"no response at all": false, "a busy server": true} {
		t.Run(name, func(t *testing.T) {
			var opened, closed atomic.Int32
			hanging := make(chan struct{})
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/hang" {
					close(hanging)
					<-r.Context().Done()
				}
				_, _ = io.WriteString(w, "ok")
			}))
			server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					opened.Add(1)
				}
				if state == http.StateClosed {
					closed.Add(1)
				}
			}
			server.Start()
			defer server.Close()

			transport := dial.NewTransport(0)
			transport.MaxIdleConnsPerHost = pooled
			client := dial.NewClient(transport, 0)

			var hold func(n int)
			hold = func(n int) {
				response, err := client.Get(server.URL)
				if err != nil {
					t.Fatal(err)
				}
				if n > 1 {
					hold(n - 1)
				}
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}
			hold(pooled)

			ctx, giveUp := context.WithCancel(t.Context())
			defer giveUp()
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/hang", nil)
			go client.Do(request) //nolint:errcheck // it gets no response
			<-hanging
			if busy {
				hold(1)
			}
			time.Sleep(time.Second)
			giveUp()

			if !busy {
				testkit.WaitFor(t, "all connections to close", func() bool { return closed.Load() == opened.Load() })
				return
			}
			testkit.WaitFor(t, "the request's connection to close", func() bool { return closed.Load() > 0 })
			hold(1)
			if got := opened.Load(); got != pooled {
				t.Errorf("%d connections were made, want %d", got, pooled)
			}
		})
	}
}
