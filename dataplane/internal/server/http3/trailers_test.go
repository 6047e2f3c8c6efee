package http3_test

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/http2"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// delayedEOFReader is a body that pauses before it returns io.EOF.
type delayedEOFReader struct {
	text  string
	pause time.Duration
}

func (p *delayedEOFReader) Read(b []byte) (int, error) {
	if n := copy(b, p.text); n > 0 {
		p.text = p.text[n:]
		return n, nil
	}
	time.Sleep(p.pause)
	return 0, io.EOF
}

// TestLateTrailers checks that one write's deadline does not apply to later writes, as when a gRPC
// stream is silent before its status.
func TestLateTrailers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
			x.Source, x.Response.Status, x.Response.ContentLength = pdk.SourceUpstream, 200, -1
			x.Response.Body = &delayedEOFReader{"hello", 100 * time.Millisecond}
			x.Response.Trailer.Add("Grpc-Status", "0")
			_ = r.Send(x, nil)
		}, func(o *http2.Options) { o.WriteTimeout = 20 * time.Millisecond })
		_, c := dial(t, address)
		resp, err := c.RoundTrip(newRequest(t.Context(), t, "GET", "https://"+address, nil))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "hello" || resp.Trailer.Get("Grpc-Status") != "0" {
			t.Errorf("%q, %v, trailers %v", b, err, resp.Trailer)
		}
	})
}

// TestDeclaredTrailer checks that a header is kept when a trailer of the same name is declared, such as
// Server-Timing.
func TestDeclaredTrailer(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		x.Source, x.Response.Status, x.Response.ContentLength, x.Response.Body = pdk.SourceUpstream, 200, -1, strings.NewReader("hello")
		x.Response.Header.Add("Trailer", "Server-Timing")
		x.Response.Header.Add("Server-Timing", "head")
		x.Response.Trailer.Add("Server-Timing", "tail")
		_ = r.Send(x, nil)
	}, nil)
	resp, err := newClient(t).Get("https://" + address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	_, announced := resp.Trailer["Server-Timing"]
	if _, err := io.ReadAll(resp.Body); err != nil {
		t.Error(err)
	}
	head, tail := resp.Header.Values("Server-Timing"), resp.Trailer.Values("Server-Timing")
	if !announced || strings.Join(head, ",") != "head" || strings.Join(tail, ",") != "tail" {
		t.Errorf("announced: %v, head %q, trailer %q", announced, head, tail)
	}
}
