package http2_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// TestDate checks that a response gets a Date header, as in HTTP/1, unless the upstream sent one.
func TestDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const upstreamDate = "Mon, 01 Jan 2001 00:00:00 GMT"
		address, _ := startServer(t, func(x *pdk.Exchange, r proxy.Responder) {
			if x.Request.RawPath == "/theirs" {
				x.Response.Header.Add("date", upstreamDate)
			}
			_ = x.ExitBody(200, "", nil)
			_ = r.Send(x, nil)
		}, nil)
		for _, path := range []string{"/", "/theirs"} {
			resp, err := newClient(t).Get("http://" + address + path)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			dates := resp.Header.Values("Date")
			if len(dates) != 1 {
				t.Fatalf("%s: dates %q, want one", path, dates)
			}
			if at, err := http.ParseTime(dates[0]); err != nil || path == "/" && time.Since(at) > time.Minute || path != "/" && dates[0] != upstreamDate {
				t.Errorf("%s: date %q, %v", path, dates[0], err)
			}
		}
	})
}
