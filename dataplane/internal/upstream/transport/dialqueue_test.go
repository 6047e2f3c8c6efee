package transport

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// burstResult is what happened to a burst of requests.
type burstResult struct {
	dials, failures atomic.Int32
	took            time.Duration
}

// runBurst sends one request that connects in firstDial, and then 1,000 at once that connect in
// laterDials. The upstream responds after responseTime. Time is simulated.
func runBurst(t *testing.T, firstDial, laterDials, responseTime, connectTimeout time.Duration) *burstResult {
	t.Helper()
	result := new(burstResult)
	synctest.Test(t, func(*testing.T) {
		tr := New(Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			delay := laterDials
			if result.dials.Add(1) == 1 {
				delay = firstDial
			}
			timer := time.NewTimer(delay)
			select {
			case <-timer.C:
			case <-ctx.Done():
				return nil, ctx.Err()
			}

			near, far := net.Pipe()
			go respondAfter(far, responseTime)
			return near, nil
		}})
		defer func() { _ = tr.Close() }()

		e := tr.Endpoint(EndpointKey{Network: "tcp", Address: "upstream.test:80", Protocol: HTTP1}, nil)
		send := func() {
			x := &pdk.Exchange{Upstream: pdk.Upstream{Method: http.MethodGet}, UpstreamSent: time.Now()}
			defer x.Reset()
			// The read timeout is so tight that it fails if time in the queue counts toward it.
			if err := e.RoundTrip(x, &Call{Timeouts: Timeouts{Connect: connectTimeout, Read: responseTime + time.Millisecond}}); err != nil {
				result.failures.Add(1)
			}
		}

		send()
		began := time.Now()
		var requests sync.WaitGroup
		for range 1000 {
			requests.Go(send)
		}
		requests.Wait()
		result.took = time.Since(began)
	})

	return result
}

func respondAfter(c net.Conn, delay time.Duration) {
	defer func() { _ = c.Close() }()
	for in := bufio.NewReader(c); ; {
		if _, err := http.ReadRequest(in); err != nil {
			return
		}
		time.Sleep(delay)
		if _, err := io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n"); err != nil {
			return
		}
	}
}

func TestBurstOfRequests(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name                                         string
		firstDial, laterDials, response, dialTimeout time.Duration
		mostDials, failures                          int32
		longest                                      time.Duration
	}{
		{"reuses connections to a busy nearby upstream", ms, 20 * ms, 10 * ms, time.Minute, 400, 0, 120 * ms},
		{"does not queue for a distant upstream", 50 * ms, 50 * ms, 10 * ms, time.Minute, 1000, 0, 60 * ms},
		{"does not wait for slow responses", ms, ms, time.Minute, time.Minute, 1000, 0, time.Minute + 20*ms},
		{"gets past attempts that hang", ms, 10 * time.Second, time.Minute, time.Minute, 1000, 0, 70*time.Second + maxDialWait},
		{"obeys the connect timeout", ms, time.Hour, 100 * ms, 200 * ms, 1000, 999, 200 * ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := runBurst(t, tt.firstDial, tt.laterDials, tt.response, tt.dialTimeout)
			if got.dials.Load() > tt.mostDials || got.failures.Load() != tt.failures || got.took > tt.longest {
				t.Errorf("%d dials and %d failures in %v; want at most %d, %d and at most %v",
					got.dials.Load(), got.failures.Load(), got.took, tt.mostDials, tt.failures, tt.longest)
			}
		})
	}
}
