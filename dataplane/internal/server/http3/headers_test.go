package http3_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	wire "github.com/quic-go/quic-go/http3"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/http2"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestUnreadResponseHeaders checks that a client cannot hold an exchange open by not reading large
// response headers, whether final or 1xx.
func TestUnreadResponseHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{103, 200} {
			ended := make(chan struct{})
			address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
				defer close(ended)
				var large pdk.Header
				large.Add("Link", strings.Repeat("x", 8<<10))
				if status == 103 {
					if err := r.Informational(status, &large); err == nil {
						t.Error("the interim head was written")
					}
				} else {
					x.Response.Header.Add("Link", strings.Repeat("x", 8<<10))
				}

				x.Response.Status = 200
				if err := r.Send(x, nil); err == nil {
					t.Error("the head was written")
				}
			}, func(o *http2.Options) { o.HeaderTimeout = 100 * time.Millisecond })

			qc := dialQUICWith(t, address, &quic.Config{InitialStreamReceiveWindow: 100, MaxStreamReceiveWindow: 100})
			s, err := (&wire.Transport{}).NewClientConn(qc).OpenRequestStream(t.Context())
			if err != nil {
				t.Fatal(err)
			}

			req := newRequest(t.Context(), t, "GET", "https://"+address, nil)
			if err := s.SendRequestHeader(req); err != nil {
				t.Fatal(err)
			}
			_ = s.Close()

			timer := time.NewTimer(testkit.Timeout)
			select {
			case <-ended:
			case <-timer.C:
				t.Errorf("%d: the exchange goes on", status)
			}
			timer.Stop()
			_ = qc.CloseWithError(0x100, "")
		}
	})
}

// TestGetWithExpectContinue checks that a GET request can wait for 100 Continue before sending its
// body.
func TestGetWithExpectContinue(t *testing.T) {
	address, _ := startServer(t, echo, nil)
	_, c := dial(t, address)
	s, err := c.OpenRequestStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	req := newRequest(t.Context(), t, "GET", "https://"+address, nil)
	req.Header.Set("Expect", "100-continue")
	if err := s.SendRequestHeader(req); err != nil {
		t.Fatal(err)
	}

	if err := s.SetReadDeadline(time.Now().Add(testkit.Timeout)); err != nil {
		t.Fatal(err)
	}
	resp, err := s.ReadResponse()
	if err != nil || resp.StatusCode != http.StatusContinue {
		t.Fatalf("%+v, %v; want 100", resp, err)
	}

	if _, err := s.Write([]byte("rare")); err != nil {
		t.Fatal(err)
	}
	_ = s.Close()

	if resp, err = s.ReadResponse(); err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "rare" {
		t.Errorf("%q, %v", b, err)
	}
}

// TestHeaderValuesAreTrimmed checks that plugins see header values without surrounding whitespace, as
// HTTP/1.1 upstreams do.
func TestHeaderValuesAreTrimmed(t *testing.T) {
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if got := x.Request.Header.Get("X-Role"); got != "admin" {
			t.Errorf("the value is %q", got)
		}
		echo(x, r)
	}, nil)
	req := newRequest(t.Context(), t, "GET", "https://"+address, nil)
	req.Header["X-Role"] = []string{" admin\t"}
	resp, err := newClient(t).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
}
