package http3_test

import (
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/http2"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/http3"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestResetsKeepConcurrencyLimit checks that a client cannot exceed the limit on concurrent requests by
// resetting streams.
func TestResetsKeepConcurrencyLimit(t *testing.T) {
	var running, peak atomic.Int64
	release := make(chan struct{})
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if n := running.Add(1); n > peak.Load() {
			peak.Store(n)
		}
		if x.Request.RawPath == "/" {
			<-release // simulates work that outlives its client
		}
		running.Add(-1)
		echo(x, r)
	}, nil)

	qc, _ := dial(t, address)
	for range 5 * http2.MaxStreams {
		s, err := qc.OpenStream()
		if err != nil {
			break
		}
		_, _ = s.Write(getFrame())
		s.CancelRead(0x10c)
		s.CancelWrite(0x10c)
	}

	close(release)
	if got := responseFields(t, qc, getFrame()); !strings.HasPrefix(got, ":status: 200") {
		t.Errorf("the next request got %q", got)
	}
	if n := peak.Load(); n > http2.MaxStreams {
		t.Errorf("%d requests were worked on at a time", n)
	}
}

// TestUselessStreamFlood checks that the connection is closed after too many streams without a
// response.
func TestUselessStreamFlood(t *testing.T) {
	http3.DisableSweep(t)
	address, _ := startServer(t, echo, nil)

	for name, open := range map[string]func(qc *quic.Conn) error{
		"requests that are taken back": func(qc *quic.Conn) error {
			s, err := qc.OpenStreamSync(qc.Context())
			if err == nil {
				_, _ = s.Write(getFrame())
				s.CancelRead(0x10c)
				s.CancelWrite(0x10c)
			}
			return err
		},
		"requests that are none": func(qc *quic.Conn) error {
			s, err := qc.OpenStreamSync(qc.Context())
			if err == nil {
				_, _ = s.Write(headersFrame(":method", "GET"))
				_ = s.Close()
				s.CancelRead(0x10c)
			}
			return err
		},
		"streams of no known type": func(qc *quic.Conn) error {
			s, err := qc.OpenUniStreamSync(qc.Context())
			if err == nil {
				_, _ = s.Write([]byte{0x21})
				_ = s.Close()
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			qc := dialQUIC(t, address)
			expectExcessiveLoad(t, qc, func() error { return open(qc) })
		})
	}
}

// expectExcessiveLoad checks that the server closes the connection when the client keeps repeating do.
func expectExcessiveLoad(t *testing.T, qc *quic.Conn, do func() error) {
	t.Helper()
	const limit = h2.MaxRapidResetFactor * http2.MaxStreams
	for n := 0; do() == nil; n++ {
		if n > 100*limit {
			t.Fatalf("it was done %d times", n)
		}
	}
	<-qc.Context().Done()
	if got, ok := closeError(qc); !ok || got.ErrorCode != 0x107 {
		t.Errorf("the connection ended with %v", got)
	}
}

// TestUselessFrameFlood checks that the connection is closed after too many useless frames, including
// priority updates for a pending response, each of which grows the send queues.
func TestUselessFrameFlood(t *testing.T) {
	http3.DisableSweep(t)
	release := make(chan struct{})
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.Body == nil {
			<-release
		}
		echo(x, r)
	}, nil)
	defer close(release)

	for name, test := range map[string]struct {
		control bool
		frame   func(n byte) []byte
	}{
		"ranks":                    {true, func(n byte) []byte { return frame(0xf0700, []byte{0, 'u', '=', '0' + n%8}) }},
		"control frames":           {true, func(byte) []byte { return frame(0x21, nil) }},
		"a request's unknown ones": {false, func(byte) []byte { return frame(0x21, nil) }},
		"a body of nothing":        {false, func(byte) []byte { return frame(0, nil) }},
	} {
		t.Run(name, func(t *testing.T) {
			qc := dialQUIC(t, address)
			request, err := qc.OpenStreamSync(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			control, err := qc.OpenUniStream()
			if err != nil {
				t.Fatal(err)
			}

			_, _ = control.Write([]byte{0, 4, 0})
			to := io.Writer(control)
			if _, _ = request.Write(getFrame()); test.control {
				_ = request.Close()
			} else {
				to = request
			}

			n := byte(0)
			expectExcessiveLoad(t, qc, func() error {
				n++
				_, err := to.Write(test.frame(n))
				return err
			})
		})
	}
}

// TestUnknownFrames checks that unknown frames within a request are ignored (RFC 9114, 9).
func TestUnknownFrames(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	qc, _ := dial(t, address)
	unknown := frame(0x21, make([]byte, 3000))
	got := responseFields(t, qc, unknown, getFrame(), unknown, frame(0, nil), frame(0, []byte("hello")), unknown, headersFrame("x-sum", "1"), unknown)
	if !strings.HasPrefix(got, ":status: 200") || !strings.HasSuffix(got, "\nx-sum: 1\n") {
		t.Errorf("the answer is %q", got)
	}
}

// TestHeaderSizes checks that oversized headers get an error response and leave the connection usable.
func TestHeaderSizes(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	qc, _ := dial(t, address)
	for _, size := range []int{1 << 10, message.DefaultLimits.Total, 2 * message.DefaultLimits.Total, 1 << 18, 1 << 21} {
		want := ":status: 4"
		if size < message.DefaultLimits.Total {
			want = ":status: 200"
		}
		one := getFrame("x-large", strings.Repeat("~", size))
		if got := responseFields(t, qc, one); !strings.HasPrefix(got, want) {
			t.Errorf("a field of %d bytes got %.100q", size, got)
		}
		many := make([]string, 0, size/16)
		for range size / 32 {
			many = append(many, "a", "b")
		}
		if got := responseFields(t, qc, getFrame(many...)); !strings.HasPrefix(got, ":status: ") {
			t.Errorf("%d small fields got %.100q", len(many)/2, got)
		}
	}
}
