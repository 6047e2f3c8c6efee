package transport_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/testkit"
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

// subscription is the body of an HTTP/2 client that sends one message and then only listens.
type subscription struct {
	sent   bool
	once   sync.Once
	closed chan struct{}
}

func (s *subscription) Read(p []byte) (int, error) {
	if !s.sent {
		s.sent = true
		return copy(p, "subscribe"), nil
	}
	timeout := time.NewTimer(time.Minute)
	defer timeout.Stop()
	select {
	case <-s.closed:
		return 0, h2.ErrEnded
	case <-timeout.C:
		return 0, h2.ErrBodyTimeout
	}
}

func (s *subscription) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// The client's body timeout applies only until the response starts, also after a move to another target.
func TestListeningClient(t *testing.T) {
	for _, c := range []struct {
		name       string
		moves      bool
		firstEvent time.Duration
		want       string
	}{
		{"response has started", false, time.Second, "first second"},
		{"on the second target", true, time.Second, "first second"},
		{"no response yet", false, 2 * time.Minute, ""},
		{"no response yet on the second target", true, 2 * time.Minute, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := http2Upstream(t, transport.H2C, func(w http.ResponseWriter, _ *http.Request) {
					time.Sleep(c.firstEvent)
					_, _ = io.WriteString(w, "first")
					_ = http.NewResponseController(w).Flush()
					time.Sleep(10 * time.Minute)
					_, _ = io.WriteString(w, " second")
				}, transport.Options{})
				defer time.Sleep(time.Hour) // lets the handler return

				x := newExchange(&subscription{closed: make(chan struct{})}, -1)
				x.Request.Proto = 20
				defer x.Reset()
				if c.moves {
					if err := frameUpstream(t, refuseEveryStream).RoundTrip(x, newCall()); err == nil || err.BodyConsumed {
						t.Fatalf("RoundTrip = %+v, want an error that allows a retry", err)
					}
				}

				err := e.RoundTrip(x, &transport.Call{Timeouts: transport.Timeouts{Read: time.Hour}})
				if timedOut := err != nil && errors.Is(err, h2.ErrBodyTimeout); timedOut != (c.want == "") {
					t.Errorf("RoundTrip = %v", err)
				}
				if got := readAll(t, x); got != c.want {
					t.Errorf("the client got %q, want %q", got, c.want)
				}
			})
		})
	}
}

// refuseEveryStream refuses each stream when its body begins.
func refuseEveryStream(f *http2.Framer) {
	_ = f.WriteSettings()
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return
		}
		if data, ok := frame.(*http2.DataFrame); ok {
			_ = f.WriteRSTStream(data.StreamID, http2.ErrCodeRefusedStream)
		}
	}
}

// After a timeout on a reused connection, the next request dials. A pool that is in use keeps its connections.
func TestTimeoutClosesIdleConnections(t *testing.T) {
	const pooled = 8
	for _, c := range []struct {
		name            string
		deadline, busy  bool
		wantConnections int32
	}{
		{name: "read timeout", wantConnections: pooled + 1},
		{name: "the caller's deadline", deadline: true, wantConnections: pooled + 1},
		{name: "slow backend", busy: true, wantConnections: pooled},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var silentUpTo atomic.Int32
				u := listen(t, respondWith(func(r *http.Request, _ []byte, nth int) string {
					if r.URL.Path == "/slow" || nth <= int(silentUpTo.Load()) {
						time.Sleep(time.Hour)
					}
					return okResponse
				}))
				e := plainEndpoint(newTransport(t, transport.Options{}), u.address())
				openConcurrently(t, e, pooled)
				time.Sleep(time.Second)

				call := &transport.Call{Timeouts: transport.Timeouts{Read: 10 * time.Second}}
				if c.deadline {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()
					call.Context = ctx
				}
				x := newExchange(nil, 0)
				defer x.Reset()
				x.Upstream.Path = "/slow"
				failed := make(chan *transport.Error)
				go func() { failed <- e.RoundTrip(x, call) }()
				time.Sleep(time.Second)
				if c.busy {
					openConcurrently(t, e, pooled-1)
				} else {
					silentUpTo.Store(pooled)
				}
				if err := <-failed; err == nil {
					t.Fatal("the slow request did not time out")
				}

				if body, err := get(t, e); err != nil || body != "ok" {
					t.Errorf("the next request got %q, %v", body, err)
				}
				if got := u.accepted.Load(); got != c.wantConnections {
					t.Errorf("%d connections were made, want %d", got, c.wantConnections)
				}
			})
		})
	}
}

// A request that is never acknowledged ends after the write timeout or with its client, and the next one dials.
func TestUnacknowledgedRequest(t *testing.T) {
	testkit.Integration(t)
	for name, want := range map[string]transport.ErrorKind{"write timeout": transport.ErrWriteTimeout, "impatient client": transport.ErrClient} {
		t.Run(name, func(t *testing.T) {
			var used net.Conn
			u := listen(t, alwaysRespond(okResponse))
			e := plainEndpoint(newTransport(t, transport.Options{Dial: func(ctx context.Context, network, address string) (_ net.Conn, err error) {
				used, err = dial.Unwatched(ctx, network, address)
				return used, err
			}}), u.address())
			openConcurrently(t, e, 8)
			u.mu.Lock()
			accepted := u.conns
			u.mu.Unlock()
			for _, c := range accepted {
				testkit.Silence(t, c.(*net.TCPConn))
			}

			client := &fakeClient{}
			call := newCall()
			call.Client = client
			if want == transport.ErrWriteTimeout {
				call.Timeouts.Write = time.Second
			}
			x := newExchange(nil, 0)
			defer x.Reset()
			failed := make(chan *transport.Error)
			go func() { failed <- e.RoundTrip(x, call) }()
			if want == transport.ErrClient {
				testkit.WaitFor(t, "a retransmission", func() bool { return dial.IsSilent(used) })
				client.disconnect()
			}
			if err := <-failed; err == nil || err.Kind != want {
				t.Fatalf("RoundTrip() = %v, want kind %d", err, want)
			}
			if _, err := get(t, e); err != nil {
				t.Errorf("the next request failed: %v", err)
			}
		})
	}
}

// Awaiting a silent body and reading it share one read timeout.
func TestAwaitedBodyTimesOutOnce(t *testing.T) {
	test := func(t *testing.T, e *transport.Endpoint) {
		x := newExchange(nil, 0)
		defer x.Reset()
		if err := e.RoundTrip(x, &transport.Call{Timeouts: transport.Timeouts{Read: time.Minute}}); err != nil {
			t.Fatal(err)
		}
		transport.ReadAhead(x)

		start := time.Now()
		message.AwaitData(x.Response.Body)
		awaited := time.Since(start)
		_, err := x.Response.Body.Read(make([]byte, 1))
		total := time.Since(start)
		if err == nil || errors.Is(err, io.EOF) || awaited < time.Minute || total > time.Minute+2*time.Second {
			t.Errorf("awaited for %v and got %v after %v, want a timeout after a minute", awaited, err, total)
		}
	}

	o := transport.Options{MaxReadAhead: 1 << 20}
	simulateEachHTTP2(t, func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}, o, test)
	synctest.Test(t, func(t *testing.T) {
		u := listen(t, alwaysRespond("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"))
		test(t, plainEndpoint(newTransport(t, o), u.address()))
	})
}
