package sink_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
)

func TestStatuses(t *testing.T) {
	for _, test := range []struct {
		status     int
		retryAfter string
		permanent  bool
		wait       time.Duration
	}{
		{status: 202},
		{status: 400, permanent: true},
		{status: 413, permanent: true},
		{status: 408},
		{status: 500, retryAfter: "soon"},
		{status: 429, retryAfter: "120", wait: 2 * time.Minute},
		{status: 503, retryAfter: time.Now().Add(time.Hour).UTC().Format(http.TimeFormat), wait: time.Hour},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", test.retryAfter)
			w.Header().Set("Content-Length", "9") // a 2xx must count as success even if its body is truncated
			w.WriteHeader(test.status)
		}))

		err := sink.NewHTTP(sink.HTTPOptions{URL: s.URL}).Send(t.Context(), nil)
		s.Close()
		if test.status < 300 && err == nil {
			continue
		}
		if r, ok := errors.AsType[*queue.SendError](err); !ok || test.status < 300 ||
			r.Permanent != test.permanent || r.RetryAfter.Round(time.Minute) != test.wait {
			t.Errorf("%d: got %#v", test.status, err)
		}
	}
}
