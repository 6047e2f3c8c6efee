package proxycache_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
	"github.com/sluice-gateway/sluice/shared/protocols/redis/redistest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// Requests overlap at random, while each page keeps changing between public and personal in a cache that is too small.
func TestNoVisitorGetsAnothersResponseFromAFlight(t *testing.T) {
	type audience struct {
		control, vary string
		shared        bool
	}
	audiences := []audience{
		{"max-age=1", "", false},
		{"max-age=1, stale-if-error=5", "", false},
		{"max-age=1, s-maxage=0", "", false},
		{"private, s-maxage=1", "", false},
		{"public, max-age=1", "Cookie, Authorization, Proxy-Authorization, X-API-Key, apikey, Private-Token", false},
		{"public, max-age=1", "", true},
		{"s-maxage=1", "", true},
	}

	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(157, seed))
			config := fmt.Sprintf(`{"strategy":"memory","cache_ttl":1,"cache_control":%t}`, seed%2 == 1)
			p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: config, Node: pdktest.NewNode(t).WithCacheSize(8000)})
			var work sync.WaitGroup
			var sharedFlights, ownHits atomic.Int64

			for range 1500 {
				time.Sleep(time.Duration(r.IntN(100)) * time.Millisecond)
				header := pick(r, users...)
				if r.IntN(2) == 0 || slices.Contains(header, "") { // Vary takes an empty header for none
					header = []string{"Cookie", fmt.Sprint("_ga=", r.IntN(4))}
				}
				q := pdktest.Request{Path: fmt.Sprint("/", r.IntN(4)), Header: headerPairs(header...), At: time.Now()}
				a := pick(r, audiences...)
				latency := pick[time.Duration](r, 0, 50, 300, 900, 7000) * time.Millisecond
				status := pick(r, 200, 200, 200, 200, 200, 500)
				own := fmt.Sprintf("%s for %q", q.Path, header)

				work.Go(func() {
					got := p.DoWith(q, func(x *pdk.Exchange) pdktest.Response {
						time.Sleep(latency)
						x.UpstreamFirst = time.Now()
						response := upstreamWith(own, "Cache-Control", a.control, "Vary", a.vary)(x)
						response.Status = status
						if a.shared {
							response.Body = q.Path + " for all"
						}
						return response
					})

					waitedForHit := !got.Called && time.Since(q.At) > 0
					switch {
					case got.Body == own && !got.Called:
						ownHits.Add(1)
					case got.Body == q.Path+" for all" && waitedForHit:
						sharedFlights.Add(1)
					case got.Body != own && got.Body != q.Path+" for all":
						t.Errorf("seed %d: the request for %s got %s", seed, own, got.Body)
					}
				})
			}

			work.Wait()
			if sharedFlights.Load() < 10 || ownHits.Load() < 10 {
				t.Errorf("seed %d: got %d hits from flights and %d personal ones, want at least 10 each", seed, sharedFlights.Load(), ownHits.Load())
			}
		})
	}
}

// burst sends 30 requests at once to an upstream that takes a second. It returns the upstream's calls, and how long all took.
func burst(t *testing.T, p *pdktest.Plugin, newExchange func(n int) *pdk.Exchange, response pdktest.Response) string {
	t.Helper()
	var calls atomic.Int64
	var work sync.WaitGroup
	began := time.Now()
	for n := range 30 {
		work.Go(func() {
			pdktest.Run(t, newExchange(n), []*pdktest.Plugin{p}, func(x *pdk.Exchange) pdktest.Response {
				calls.Add(1)
				time.Sleep(time.Second)
				x.UpstreamFirst = time.Now()
				return response
			})
		})
	}
	work.Wait()
	return fmt.Sprint(calls.Load(), " in ", time.Since(began))
}

func TestVisitorsWaitUnlessTheKeyIsMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := build(t, `{"strategy":"memory","cache_ttl":1}`)
		visitors := func(n int) *pdk.Exchange { return p.NewExchange(visitor(n)) }
		anonymous := func(int) *pdk.Exchange { return p.NewExchange(pdktest.Request{At: time.Now()}) }
		withTokens := func(n int) *pdk.Exchange {
			x := visitors(n)
			x.Request.Header.Set("Authorization", "Bearer t")
			return x
		}
		consumer := func(n int) *pdk.Exchange {
			x := visitors(n)
			x.Consumer = &entity.Consumer{ID: "alice"}
			return x
		}

		for _, step := range []struct {
			name          string
			after         time.Duration
			from          func(n int) *pdk.Exchange
			status        int
			control, want string
		}{
			{"a new public page", 0, visitors, 200, "public", "1 in 1s"},
			{"it has become personal", time.Minute, visitors, 200, "", "30 in 2s"},
			{"the mark lasts", 24 * time.Hour, visitors, 200, "private", "30 in 1s"},
			{"a personal response to others", time.Minute, anonymous, 200, "", "1 in 1s"},
			{"it is public again", time.Minute, visitors, 200, "s-maxage=9", "30 in 1s"},
			{"the mark has ended", 2 * time.Second, visitors, 200, "s-maxage=9", "1 in 1s"},
			{"an outage", time.Minute, visitors, 503, "", "30 in 2s"},
			{"with Authorization", time.Minute, withTokens, 200, "private", "30 in 1.1s"},
			{"with a consumer", time.Minute, consumer, 200, "public", "30 in 1.1s"},
			{"those three set no mark", time.Minute, visitors, 200, "private", "30 in 2s"},
			{"a public response to others", 0, anonymous, 200, "public", "1 in 1s"},
			{"it has ended the mark", 2 * time.Second, visitors, 200, "public", "1 in 1s"},
		} {
			time.Sleep(step.after)
			response := upstreamWith("a", "Cache-Control", step.control)(nil)
			response.Status = step.status
			if got := burst(t, p, step.from, response); got != step.want {
				t.Errorf("%s: got %s, want %s", step.name, got, step.want)
			}
		}
	})
}

func TestVisitorsDisplaceNoSharedPageInMemory(t *testing.T) {
	for _, header := range [][]string{nil, {"Cache-Control", "public", "Vary", "Cookie"}} {
		node := pdktest.NewNode(t).WithCacheSize(2 << 20)
		p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory"}`, Node: node})
		testVisitorsDisplaceNoSharedPage(t, p, header...)
	}
}

func TestVisitorsDisplaceNoSharedPageInRedis(t *testing.T) {
	testkit.Integration(t)
	server := redistest.Start(t)
	server.Must("CONFIG", "SET", "maxmemory", "10mb")
	server.Must("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	testVisitorsDisplaceNoSharedPage(t, buildAdvanced(t, `"strategy":"redis","redis":`+server.Config()))
	if stats := server.Must("INFO", "stats"); !strings.Contains(stats, "evicted_keys:0\r") {
		t.Errorf("Redis has evicted keys:\n%s", stats)
	}
}

// 2,000 visitors fetch 20 MB of copies of 5 of the 50 pages.
func testVisitorsDisplaceNoSharedPage(t *testing.T, p *pdktest.Plugin, header ...string) {
	t.Helper()
	upstream := upstreamWith(strings.Repeat("a", 10_000), header...)
	hits := func(q pdktest.Request, pages int) (n int) {
		for page := range pages {
			q.Path = fmt.Sprint("/", page)
			if !p.DoWith(q, upstream).Called {
				n++
			}
		}
		return n
	}

	hits(pdktest.Request{At: time.Now()}, 50)
	if got := hits(visitor(-1), 5) + hits(visitor(-1), 5); got != 5 {
		t.Errorf("%q: a visitor who returns got %d hits while there is room, want 5", header, got)
	}
	for n := range 2000 {
		q := visitor(n)
		q.Path = fmt.Sprint("/", n%5)
		p.DoWith(q, upstream)
	}
	if got := hits(pdktest.Request{At: time.Now()}, 50); got != 50 {
		t.Errorf("%q: %d of 50 shared pages are left", header, got)
	}
}

func missesByCookies(node *pdktest.Node) (found bool) {
	node.Each(func(_ string, state any) {
		if watcher, ok := state.(interface{ MissesByCookies() (string, bool) }); ok {
			_, found = watcher.MissesByCookies()
		}
	})
	return found
}

func TestCacheThatOnlyCookiesKeepFromHits(t *testing.T) {
	type upstream = func(*pdk.Exchange) pdktest.Response
	samePage := upstreamWith("page")
	ownPage := func(x *pdk.Exchange) pdktest.Response { return upstreamWith(x.Request.Header.Get("Cookie"))(x) }
	at := func(path string, q pdktest.Request) pdktest.Request {
		q.Path = path
		return q
	}
	with := func(header ...string) pdktest.Request { return pdktest.Request{Header: headerPairs(header...)} }

	for name, c := range map[string]struct {
		visit func(n int) (pdktest.Request, upstream)
		pause time.Duration
		want  bool
	}{
		"analytics cookies": {want: true, visit: func(n int) (pdktest.Request, upstream) { return at(fmt.Sprint("/", n%20), visitor(n)), samePage }},
		"some reload":       {want: true, visit: func(n int) (pdktest.Request, upstream) { return visitor(n * 3 / 4), samePage }},
		"a new cookie in each response": {want: true, visit: func(n int) (pdktest.Request, upstream) {
			return with(), upstreamWith("page", "Set-Cookie", fmt.Sprint("lb=", n))
		}},

		"personal pages": {visit: func(n int) (pdktest.Request, upstream) { return visitor(n), ownPage }},
		"public pages": {visit: func(n int) (pdktest.Request, upstream) {
			return visitor(n), upstreamWith("page", "Cache-Control", "public")
		}},
		"private pages": {visit: func(n int) (pdktest.Request, upstream) {
			return visitor(n), upstreamWith("page", "Cache-Control", "private")
		}},
		"Vary: Cookie": {visit: func(n int) (pdktest.Request, upstream) { return visitor(n), upstreamWith("page", "Vary", "Cookie") }},
		"mostly hits":  {visit: func(n int) (pdktest.Request, upstream) { return visitor(n / 3), samePage }},
		"other URLs":   {visit: func(n int) (pdktest.Request, upstream) { return at(fmt.Sprint("/", n), visitor(n)), samePage }},
		"tokens": {visit: func(n int) (pdktest.Request, upstream) {
			return with("Authorization", fmt.Sprint(n), "Cookie", "a=1"), samePage
		}},
		"an expired page": {pause: 4 * time.Minute, visit: func(n int) (pdktest.Request, upstream) { return visitor(n), samePage }},
		"a token in a form": {visit: func(n int) (pdktest.Request, upstream) {
			return with(), upstreamWith(fmt.Sprint("csrf ", n), "Set-Cookie", fmt.Sprint("csrf=", n))
		}},
		"a third of the carts are empty": {visit: func(n int) (pdktest.Request, upstream) {
			return visitor(n), []upstream{samePage, ownPage, ownPage}[n%3]
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := pdktest.NewNode(t)
			p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory","cache_ttl":60}`, Node: node})
			var reported bool
			for n := range 400 {
				time.Sleep(c.pause)
				q, respond := c.visit(n)
				q.At = time.Now()
				p.DoWith(q, respond)
				reported = reported || missesByCookies(node)
			}
			if now := missesByCookies(node); reported != c.want || now != c.want {
				t.Errorf("%s: reported at some time: %t, and at the end: %t, want %t", name, reported, now, c.want)
			}
		})
	}
}

func TestReportOfCookiesEndsWithItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := pdktest.NewNode(t)
		p := pdktest.Build(t, pdktest.Options{Plugin: proxycache.Plugin, Config: `{"strategy":"memory","cache_ttl":60}`, Node: node})
		var visitors int
		for _, step := range []struct {
			name    string
			after   time.Duration
			visits  int
			control string
			want    bool
		}{
			{"cookies", 0, 1000, "", true},
			{"a pause", 4 * time.Minute, 0, "", true},
			{"no more visitors", 2 * time.Minute, 0, "", false},
			{"a few", 0, 20, "", false},
			{"many again", 0, 1000, "", true},
			{"the pages are public", 0, 60, "public", false},
		} {
			time.Sleep(step.after)
			for range step.visits {
				visitors++
				p.DoWith(visitor(visitors), upstreamWith("page", "Cache-Control", step.control))
			}
			if got := missesByCookies(node); got != step.want {
				t.Errorf("%s: reported: %t, want %t", step.name, got, step.want)
			}
		}
	})
}
