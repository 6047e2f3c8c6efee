package relay_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// An invalid or oversized response is an error that does not reveal the URL.
func TestInvalidResponses(t *testing.T) {
	for _, test := range []struct {
		name    string
		handler http.HandlerFunc
		err     string
	}{
		{"too large", func(w http.ResponseWriter, _ *http.Request) {
			piece := make([]byte, 1<<20)
			for range relay.MaxResponseSize/len(piece) + 1 {
				_, _ = w.Write(piece)
			}
		}, "larger than 16777216 bytes"},
		{"another protocol", func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = c.Close() }()
			_, _ = io.WriteString(c.(*net.TCPConn), "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n")
		}, "unexpected interim status 101"},
		{"nonsense", func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = c.Close() }()
			_, _ = io.WriteString(c.(*net.TCPConn), "SSH-2.0\r\n\r\n")
		}, "malformed HTTP response"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := httptest.NewServer(test.handler)
			t.Cleanup(s.Close)
			c := relay.New(relay.Options{})
			t.Cleanup(func() { _ = c.Close() })

			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/?code=secret", nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err = c.Do(r); err == nil || !strings.Contains(err.Error(), test.err) || strings.Contains(err.Error(), "secret") {
				t.Errorf("got %v, want %s", err, test.err)
			}
		})
	}
}
