package proxycache_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// exchange is one request of a scenario. Headers are written as "Name: value|Name: value".
type exchange struct {
	at                       int // seconds since the first request
	method, request, caller  string
	status                   int // of the upstream
	response                 string
	want, wantSent, wantSeen string // "status X-Cache-Status body"; headers of the upstream request; headers for the client
}

func parseHeaders(s string) (out [][2]string) {
	for line := range strings.SplitSeq(s, "|") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			out = append(out, [2]string{name, value})
		}
	}
	return out
}

// checkHeaders compares the headers that want names. An empty value stands for an absent header.
func checkHeaders(t *testing.T, step int, got [][2]string, want string) {
	t.Helper()
	var h pdk.Header
	for _, f := range got {
		h.Add(f[0], f[1])
	}
	for _, f := range parseHeaders(want) {
		if value := strings.Join(h.Values(nil, f[0]), ", "); value != f[1] {
			t.Errorf("step %d: %s is %q, want %q", step, f[0], value, f[1])
		}
	}
}

// play runs a scenario. The upstream's body is the number of the step.
func play(t *testing.T, p *pdktest.Plugin, path string, start time.Time, steps []exchange) {
	t.Helper()
	for i, s := range steps {
		x := p.NewExchange(pdktest.Request{Method: s.method, Path: path, Header: parseHeaders(s.request), At: start.Add(time.Duration(s.at) * time.Second)})
		if s.caller != "" {
			x.Consumer = &entity.Consumer{ID: s.caller}
		}
		r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response {
			if s.status == 304 {
				return pdktest.Response{Status: 304, Header: parseHeaders(s.response)}
			}
			return pdktest.Response{Status: s.status, Header: parseHeaders(s.response + "|Content-Type: text/plain"), Body: fmt.Sprint(i)}
		})
		if got := strings.TrimSpace(fmt.Sprint(r.Status, " ", r.Get("X-Cache-Status"), " ", r.Body)); got != s.want {
			t.Errorf("step %d: got %q, want %q", i, got, s.want)
		}
		checkHeaders(t, i, r.Upstream.Header, s.wantSent)
		checkHeaders(t, i, r.Header, s.wantSeen)
	}
}

func TestHTTPCachingRules(t *testing.T) {
	// Redis expires entries by the real clock, which must not catch up with the scenarios.
	start := time.Now().Add(time.Hour).Truncate(time.Second)
	date := func(seconds int) string {
		return start.Add(time.Duration(seconds) * time.Second).UTC().Format(http.TimeFormat)
	}

	const cc, tag = "Cache-Control: ", `|ETag: "a"`
	miss := func(response string) exchange { return exchange{response: response, want: "200 Miss 0"} }
	bypass := func(request, response string) []exchange {
		return []exchange{{request: request, response: response, want: "200 Bypass 0"}, {want: "200 Bypass 1", wantSent: "If-None-Match: "}}
	}
	stale := func(response string) []exchange { return []exchange{miss(response), {at: 1, want: "200 Bypass 1"}} }
	tagged, fallback := miss(cc+"max-age=10|A: 1|B: 1|Last-Modified: "+date(-50)+tag), miss(cc+"max-age=10, stale-if-error=20")

	scenarios := map[string][]exchange{
		"304 from a hit": {
			tagged,
			{request: `If-None-Match: "x", W/"a"`, want: "304 Hit", wantSeen: "Content-Type: " + tag},
			{request: "If-None-Match: *", want: "304 Hit"},
			{request: `If-None-Match: "x"|If-Modified-Since: ` + date(0), want: "200 Hit 0"},
			{request: "If-Modified-Since: " + date(-50), want: "304 Hit"},
			{request: "If-Modified-Since: " + date(-51), want: "200 Hit 0"},
			{request: "If-Modified-Since: yesterday", want: "200 Hit 0"},
		},
		"no 304 from an error": {{status: 404, response: cc + "max-age=10" + tag, want: "404 Miss 0"}, {request: `If-None-Match: "a"`, want: "404 Hit 0"}},
		"revalidation": {
			tagged,
			{
				at:       20,
				request:  `If-None-Match: "x"`,
				status:   304,
				response: cc + "max-age=100|A: 2|Set-Cookie: s=1|Content-Encoding: br",
				want:     "200 Refresh 0",
				wantSent: `If-None-Match: "a"|If-Modified-Since: ` + date(-50),
				wantSeen: "A: 2|B: 1|Set-Cookie: s=1|Content-Encoding: ",
			},
			{at: 110, want: "200 Hit 0", wantSeen: "A: 2|B: 1|Set-Cookie: |Age: 90|Date: " + date(20)},
			{at: 130, request: `If-None-Match: "a"`, status: 304, want: "304 Refresh"},
			{at: 240, response: cc + "max-age=10", want: "200 Refresh 4"},
			{at: 241, want: "200 Hit 4"},
		},
		"a private 304 drops the entry": {
			tagged,
			{at: 20, status: 304, response: cc + "private", want: "200 Bypass 0"},
			{at: 21, want: "200 Bypass 2", wantSent: "If-None-Match: "},
		},
		"an authorized 304 is not kept": {
			miss(cc + "public, max-age=10" + tag),
			{at: 20, request: "Authorization: a", status: 304, response: cc + "max-age=10", want: "200 Bypass 0"},
			{at: 21, want: "200 Bypass 2"},
		},
		"other variants lend no ETag":    {miss(cc + "max-age=10|Vary: V" + tag), {at: 20, request: "V: 1", want: "200 Bypass 1", wantSent: "If-None-Match: "}},
		"kept for cache_ttl when stale":  {tagged, {at: 311, want: "200 Bypass 1", wantSent: "If-None-Match: "}},
		"no-cache is always revalidated": {miss(cc + "no-cache, max-age=60" + tag), {request: cc + "max-stale", status: 304, want: "200 Refresh 0"}},
		"no-cache with a cookie":         bypass("Cookie: s=1", cc+"no-cache"+tag),
		"max-age=0 that sets a cookie":   bypass("", cc+"max-age=0|Set-Cookie: s=1"+tag),
		"only a validator":               bypass("", tag),
		"authorized, proxy-revalidate":   bypass("Authorization: a", cc+"max-age=60, proxy-revalidate"+tag),
		"private with stale directives":  bypass("", cc+"private, max-age=60, stale-if-error=60, stale-while-revalidate=60"+tag),
		"Expires before Date":            bypass("", "Expires: "+date(30)+"|Date: "+date(40)),
		"Expires twice":                  bypass("", "Expires: "+date(30)+"|Expires: "+date(30)),
		"Expires with a short hour":      bypass("", "Expires: Thu, 18 Aug 2050 2:01:18 GMT"),
		"Age overflows":                  stale(cc + "max-age=60|Age: 99999999999999999999"),
		"Age is a list":                  stale(cc + "max-age=60|Age: 70, 0"),
		"old Date":                       stale(cc + "max-age=60|Date: " + date(-70)),
		"public in a quoted value":       bypass("Authorization: a", cc+`max-age=60, x="a", y="b, public, c"`),
		"no-cache without an ETag":       bypass("", cc+"no-cache|Last-Modified: "+date(-50)),
		"304 for a weak ETag":            {miss(`ETag: W/"a"|` + cc + "max-age=10"), {request: `If-None-Match: "a"`, want: "304 Hit"}},
		"no 304 for an invalid date":     {miss(cc + "max-age=10|Last-Modified: today"), {request: "If-Modified-Since: " + date(0), want: "200 Hit 0"}},
		"recent Date":                    {miss(cc + "max-age=60|Date: " + date(-30)), {at: 29, want: "200 Hit 0"}, {at: 32, want: "200 Bypass 2"}},
		"no client overrides s-maxage":   {miss(cc + "s-maxage=10" + tag), {at: 15, request: cc + "stale-if-error=60", status: 503, want: "503 Bypass 1"}},
		"stale-if-error outlasts partial responses and other errors": {
			fallback,
			{at: 15, status: 206, want: "206 Bypass 1"},
			{at: 15, status: 501, want: "501 Bypass 2"},
			{at: 15, status: 503, want: "200 Hit 0"},
		},
		"stale-if-error": {
			fallback,
			{at: 15, status: 503, response: "A: 1", want: "200 Hit 0", wantSeen: "Age: 15|A: "},
			{at: 16, status: 501, want: "501 Bypass 2"},
			{at: 31, status: 503, want: "503 Bypass 3"},
		},
		"stale-if-error in the request": {
			tagged,
			{at: 15, status: 500, want: "500 Bypass 1"},
			{at: 15, request: cc + "stale-if-error=5", status: 500, want: "200 Hit 0"},
		},
		"stale-if-error after a refusal": {fallback, {at: 15, status: 403, want: "403 Bypass 1"}, {at: 16, status: 503, want: "503 Bypass 2"}},
		"must-revalidate forbids stale":  {miss(cc + "max-age=10, must-revalidate, stale-if-error=60" + tag), {at: 15, status: 503, want: "503 Bypass 1"}},
		"invalidation": {
			tagged,
			{caller: "b", response: cc + "max-age=10", want: "200 Miss 1"},
			{method: "PUT", status: 403, want: "403 Bypass 2"},
			{method: "OPTIONS", want: "200 Bypass 3"},
			{want: "200 Hit 0"},
			{method: "DELETE", caller: "c", want: "200 Bypass 5"},
			{response: cc + "max-age=10", want: "200 Miss 6"},
			{caller: "b", response: cc + "max-age=10", want: "200 Miss 7"},
		},
	}

	test := func(t *testing.T, store string) {
		p := buildAdvanced(t, store+`,"cache_control":true`)
		for name, steps := range scenarios {
			t.Run(name, func(t *testing.T) { play(t, p, "/"+strings.ReplaceAll(name, " ", "-"), start, steps) })
		}

		t.Run("a write during a miss", func(t *testing.T) {
			get := pdktest.Request{Path: "/raced", At: start}
			p.DoWith(get, func(x *pdk.Exchange) pdktest.Response {
				p.Do(pdktest.Request{Method: "PUT", Path: get.Path, At: start})
				return upstreamWith("old", "Cache-Control", "max-age=60")(x)
			})
			if !p.Do(get).Called {
				t.Error("a response from before the write was stored")
			}
		})

		t.Run("without cache_control", func(t *testing.T) {
			play(t, buildAdvanced(t, store+`,"cache_ttl":10,"storage_ttl":60`), "/off", start, []exchange{
				miss(cc + "max-age=1, stale-if-error=60" + tag),
				{method: "PUT", want: "200 Bypass 1"},
				{request: `If-None-Match: "a"`, want: "200 Hit 0", wantSeen: "Date: "},
				{at: 20, status: 503, want: "503 Bypass 3", wantSent: "If-None-Match: "},
			})
		})
	}

	t.Run("memory", func(t *testing.T) { test(t, `"strategy":"memory"`) })
	t.Run("redis", func(t *testing.T) {
		testkit.Integration(t)
		test(t, startRedisStore(t))
	})
}
