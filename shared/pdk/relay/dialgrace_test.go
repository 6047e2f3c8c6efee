package relay_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// distantCaller returns a function that calls a distant server for a client that leaves after its patience, and
// returns how long that took. The server never responds to /hang, and never ends its response to /stream.
func distantCaller(t *testing.T) func(path string, patience time.Duration) time.Duration {
	responses := map[string]string{"/": "HTTP/1.1 204 No Content\r\n\r\n", "/stream": "HTTP/1.1 200 OK\r\n\r\n"}
	client := relay.New(relay.Options{})
	t.Cleanup(func() { _ = client.Close() })
	client.HTTP.Transport.(*http.Transport).DialContext = testkit.Distant(func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			for {
				r, err := http.ReadRequest(bufio.NewReader(far))
				if err != nil {
					return
				}
				_, _ = io.WriteString(far, responses[r.URL.Path])
			}
		}()
		return near, nil
	})

	plugin := failOpen(t, nil)
	return func(path string, patience time.Duration) time.Duration {
		x := plugin.NewExchange(pdktest.Request{})
		_, cancel := x.Host().CallContext()
		leave := time.AfterFunc(patience, func() { cancel(pdk.ErrClientGone) })
		defer leave.Stop()

		start := time.Now()
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://server.test"+path, nil)
		_, _ = client.DoFor(x, r)
		return time.Since(start)
	}
}

func TestImpatientClientsFillThePool(t *testing.T) {
	for patience := 5 * time.Millisecond; patience < 200*time.Millisecond; patience += 20 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			call := distantCaller(t)
			call("/", patience)
			time.Sleep(time.Second)
			if took := call("/", time.Minute); took != testkit.RoundTripTime {
				t.Errorf("a client left after %v, and the next call took %v, want one round trip", patience, took)
			}
		})
	}
}

func TestCallEndsAfterItsClient(t *testing.T) {
	for path, want := range map[string]time.Duration{"/hang": time.Second + testkit.RoundTripTime, "/stream": time.Second} {
		synctest.Test(t, func(t *testing.T) {
			if took := distantCaller(t)(path, time.Second); took != want {
				t.Errorf("%s ended after %v, want %v", path, took, want)
			}
		})
	}
}
