package http2_test

import (
	"io"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// releaseNotifier closes a channel when it is released.
type releaseNotifier struct{ released chan struct{} }

func (h releaseNotifier) Release() { close(h.released) }

// TestPanicsEndOneStream checks that a handler's panic resets its stream and releases the exchange's
// resources, without affecting the connection's other streams.
func TestPanicsEndOneStream(t *testing.T) {
	h := releaseNotifier{make(chan struct{})}
	address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
		if x.Request.RawPath == "/panic" {
			x.OnRelease(h)
			panic("fault")
		}
		_ = x.ExitBody(200, "text/plain", []byte("here"))
		_ = r.Send(x, nil)
	}, nil)

	c := newClient(t)
	for range 2 {
		resp, err := c.Get("http://" + address + "/")
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(resp.Body); err != nil || string(b) != "here" {
			t.Errorf("got %q, %v", b, err)
		}
		_ = resp.Body.Close()

		select {
		case <-h.released:
			return
		default:
		}

		if resp, err := c.Post("http://"+address+"/panic", "text/plain", strings.NewReader("body")); err == nil {
			_ = resp.Body.Close()
			t.Errorf("a fault answers %d", resp.StatusCode)
		}
		<-h.released
	}
}
