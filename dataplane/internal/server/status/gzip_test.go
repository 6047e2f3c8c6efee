package status_test

import (
	"compress/gzip"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/server/status"
)

func TestMetricsAreGzippedOnRequest(t *testing.T) {
	samples := strings.Repeat("sample 1\n", 20_000)
	h := status.New(status.Options{State: testState, Metrics: func(b []byte) []byte { return append(b, samples...) }})
	for accept, want := range map[string]string{"": "", "br": "", "gzip;q=0": "", "gzip": "gzip", "zstd, GZIP;q=0.5": "gzip"} {
		r := httptest.NewRequest("GET", "/metrics", nil)
		r.Header.Set("Accept-Encoding", accept)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if got := w.Header().Get("Content-Encoding"); got != want {
			t.Fatalf("%q: Content-Encoding = %q, want %q", accept, got, want)
		}

		var body io.Reader = w.Body
		if want != "" {
			decoded, err := gzip.NewReader(body)
			if err != nil {
				t.Fatal(err)
			}
			body = decoded
		}
		if text, err := io.ReadAll(body); err != nil || !strings.HasSuffix(string(text), samples) {
			t.Errorf("%q: got %d bytes and the error %v, want all samples", accept, len(text), err)
		}
	}
}
