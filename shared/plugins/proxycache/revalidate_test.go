package proxycache_test

import (
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// buildWithEntry returns a cache whose entry for "/" has the body "old" and is fresh for 10 seconds.
func buildWithEntry(t *testing.T, directives string, header ...string) *pdktest.Plugin {
	t.Helper()
	p := buildAdvanced(t, `"strategy":"memory","cache_control":true,"storage_ttl":600`)
	p.DoWith(pdktest.Request{}, upstreamWith("old", append(header, "Cache-Control", "max-age=10, "+directives)...))
	return p
}

// requestAt returns a request that arrives some seconds after pdktest.Start.
func requestAt(seconds int, header string) pdktest.Request {
	return pdktest.Request{At: pdktest.Start.Add(time.Duration(seconds) * time.Second), Header: parseHeaders(header)}
}

func TestStaleResponseIsServedDuringARefreshOnlyIfBothSidesAllowIt(t *testing.T) {
	for _, test := range []struct {
		age               int
		request, response string
		want              bool
	}{
		{age: 11, want: true},
		{age: 30, want: true},
		{age: 31},
		{age: 11, request: "Cache-Control: max-age=5"},
		{age: 11, request: "Cache-Control: min-fresh=1"},
		{age: 11, response: "must-revalidate"},
		{age: 11, response: "proxy-revalidate"},
		{age: 11, response: "s-maxage=10"},
	} {
		p := buildWithEntry(t, "stale-while-revalidate=20, "+test.response)
		x := p.NewExchange(requestAt(test.age, test.request))
		_ = p.Phases.Access(x)
		if got := x.Cache.Prepare(x, true); got != test.want {
			t.Errorf("%+v: got a background refresh: %t, want %t", test, got, test.want)
		}
	}
}

func TestBackgroundRefreshReplacesTheEntryUnlessItIsPurged(t *testing.T) {
	for purged, want := range map[bool]string{false: "new", true: "fetched again"} {
		p := buildWithEntry(t, "stale-while-revalidate=20", "ETag", `"a"`)
		x := p.NewExchange(requestAt(15, `Range: bytes=0-1|If-None-Match: "other"`))
		_ = p.Phases.Access(x)
		x.Cache.Prepare(x, true)
		refresh := x.Detach()
		finish := x.Cache.Detach(x, refresh)
		p.Phases.Log(x)
		if got := string(x.Response.Buffered); got != "old" {
			t.Errorf("the first client got %d %q, want the stale response", x.Response.Status, got)
		}
		if h := &refresh.Request.Header; h.Has("Range") || h.Get("If-None-Match") != `"a"` {
			t.Errorf("the refresh has the headers %v, want only the stored ETag", h.Fields())
		}
		play(t, p, "/", pdktest.Start, []exchange{{at: 16, want: "200 Hit old"}})

		if purged {
			purge(t, p, "", "")
		}
		receiveHeaders(p, refresh, iotest.OneByteReader(strings.NewReader("new")))
		finish()
		if got := p.DoWith(requestAt(17, ""), upstreamWith("fetched again")).Body; got != want {
			t.Errorf("purged %t: got %q after the refresh, want %q", purged, got, want)
		}
	}
}

func TestStaleIfErrorReplacesOnlyFourStatuses(t *testing.T) {
	for status, want := range map[int]int{404: 404, 499: 499, 500: 200, 501: 501, 502: 200, 503: 200, 504: 200, 505: 505} {
		p := buildWithEntry(t, "stale-if-error=20")
		r := p.DoWith(requestAt(15, ""), func(*pdk.Exchange) pdktest.Response { return pdktest.Response{Status: status} })
		if r.Status != want {
			t.Errorf("upstream status %d: got %d, want %d", status, r.Status, want)
		}
	}
}

func TestStaleIfErrorDoesNotServeAPurgedResponse(t *testing.T) {
	p := buildWithEntry(t, "stale-if-error=20")
	r := p.DoWith(requestAt(15, ""), func(*pdk.Exchange) pdktest.Response {
		purge(t, p, "", "")
		return pdktest.Response{Status: 503}
	})
	if r.Status != 503 {
		t.Errorf("got %d %q, want the upstream's 503", r.Status, r.Body)
	}
}

// Only a GET can get a 304, whose headers would bypass the plugins that change a response before it is stored.
func TestOnlyAnUnchangedGetIsRevalidated(t *testing.T) {
	for _, test := range []struct {
		upstreamMethod string
		verbatim       bool
		want           string
	}{{"GET", true, `"a"`}, {"GET", false, ""}, {"POST", true, ""}} {
		p := build(t, `{"strategy":"memory","cache_control":true,"request_method":["GET","POST"]}`)
		changeBeforeLookup(p, func(x *pdk.Exchange) { x.Upstream.Method = test.upstreamMethod })
		p.DoWith(pdktest.Request{}, upstreamWith("old", "Cache-Control", "max-age=10", "ETag", `"a"`))
		x := p.NewExchange(requestAt(15, ""))
		_ = p.Phases.Access(x)
		x.Cache.Prepare(x, test.verbatim)
		if got := x.Request.Header.Get("If-None-Match"); got != test.want {
			t.Errorf("%+v: got If-None-Match %q, want %q", test, got, test.want)
		}
	}
}

func TestFailedBackgroundRefreshKeepsTheEntry(t *testing.T) {
	for _, gotHeaders := range []bool{false, true} {
		p := buildWithEntry(t, "stale-while-revalidate=20")
		x := p.NewExchange(requestAt(15, ""))
		_ = p.Phases.Access(x)
		refresh := x.Detach()
		finish := x.Cache.Detach(x, refresh)
		if gotHeaders {
			receiveHeaders(p, refresh, iotest.TimeoutReader(strings.NewReader("a part")))
		}
		finish()
		play(t, p, "/", pdktest.Start, []exchange{{at: 16, request: "Cache-Control: max-stale", want: "200 Hit old"}})
	}
}
