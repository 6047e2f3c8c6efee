package proxycache_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
	"github.com/sluice-gateway/sluice/shared/protocols/redis/redistest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// users are the headers by which an upstream can tell clients apart. The first is anonymous.
var users = [][]string{
	nil,
	{"Authorization", "Bearer a"},
	{"Authorization", "Bearer b"},
	{"authorization", "Bearer a", "Authorization", "Bearer b"},
	{"Authorization", ""},
	{"Proxy-Authorization", "Bearer a"},
	{"X-API-Key", "a"},
	{"apikey", "a"},
	{"Private-Token", "a"},
	{"Cookie", "s=a"},
	{"Cookie", "s=b"},
	{"Cookie", "t=a"},
	{"Cookie", "s=a; s=b"},
	{"Cookie", "s=b", "cookie", "s=a"},
	{"Cookie", "s=a", "Authorization", "Bearer a"},
}

func TestUsersInMemory(t *testing.T) { testUsers(t, `"strategy":"memory"`) }

func TestUsersInRedis(t *testing.T) {
	testkit.Integration(t)
	testUsers(t, startRedisStore(t))
}

func testUsers(t *testing.T, store string) {
	t.Run("nobody gets another's response", func(t *testing.T) { testGeneratedRequests(t, store) })
	t.Run("every pair", func(t *testing.T) { testEveryPairOfUsers(t, store) })
	t.Run("purges and writes", func(t *testing.T) { testEveryUsersEntryIsDropped(t, store) })
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// A client gets only its own response, or one to the same request that was public or made for the same credentials.
// That holds for hits, stale responses and revalidated ones.
func testGeneratedRequests(t *testing.T, store string) {
	type origin struct {
		request, control string
		user             int
	}
	for n, config := range []string{`"cache_ttl":20`, `"cache_ttl":20,"storage_ttl":90`, `"cache_control":true`} {
		r := rand.New(rand.NewPCG(139, uint64(n)))
		p := buildAdvanced(t, store+`,"request_method":["GET","POST"],`+config)
		now := time.Now()
		var origins []origin
		var shared, personal int

		for i := range 1500 {
			now = now.Add(time.Duration(r.IntN(500)) * time.Millisecond)
			user := r.IntN(len(users))
			q := pdktest.Request{Path: fmt.Sprint("/", n, i/300), Header: headerPairs(users[user]...), At: now}
			if r.IntN(4) == 0 {
				q.Method = pick(r, "GET", "POST", "POST")
				q.Body = pick(r, "a", "b")
				q.Chunked = r.IntN(2) == 0
			}
			control := pick(r, "", "", "", "", "", "", "", "", "", "", "must-revalidate", "s-maxage=9", "s-maxage=0", "s-maxage=x",
				"private", "private, s-maxage=9", "no-store", "public, no-store", "PUBLIC") +
				pick(r, ", max-age=3", ", max-age=3, stale-if-error=60", ", max-age=3, stale-while-revalidate=5", ", no-cache")
			own := origin{request: fmt.Sprint(q.Method, q.Path, " ", q.Body), control: control, user: user}
			origins = append(origins, own)

			status := pick(r, 200, 200, 304, 500)
			got := p.DoWith(q, func(x *pdk.Exchange) pdktest.Response {
				if status == 304 && x.Request.Header.Has("If-None-Match") { // all users' responses have one ETag
					return pdktest.Response{Status: 304}
				}
				response := upstreamWith(strconv.Itoa(i), "Cache-Control", control, "ETag", `"1"`)(x)
				if status == 500 {
					response.Status = 500
				}
				return response
			})
			if got.Called && got.Upstream.Body != q.Body {
				t.Fatalf("%s: the upstream got the body %q, want %q", config, got.Upstream.Body, q.Body)
			}

			at, err := strconv.Atoi(got.Body)
			if err != nil {
				t.Fatalf("%s: request %d got %d %q, %v", config, i, got.Status, got.Body, got.Err)
			}
			from := origins[at]
			unstorable := strings.Contains(from.control, "private") || strings.Contains(from.control, "no-store")
			switch {
			case at == i:
			case unstorable, from.request != own.request:
				t.Fatalf("%s: %+v got the response to %+v", config, own, from)
			case from.user == user:
				personal++
			case strings.Contains(from.control, "PUBLIC"), strings.Contains(from.control, "s-maxage=9"):
				shared++
			default:
				t.Fatalf("%s: %q got the response for %q, with %q", config, users[user], users[from.user], from.control)
			}
		}

		if shared < 20 || personal < 20 {
			t.Errorf("%s: got %d hits across users and %d of the same user, want at least 20 each", config, shared, personal)
		}
	}
}

// Every user gets a public response to any other, and each keeps their own response that is not.
func testEveryPairOfUsers(t *testing.T, store string) {
	for n, c := range []struct{ config, control string }{
		{"", ""},
		{"", "public"},
		{"", "s-maxage=60"},
		{"", "s-maxage=0"},
		{`,"cache_control":true`, "max-age=60, must-revalidate"},
		{`,"cache_control":true`, "s-maxage=60"},
		{`,"cache_control":true`, "public, max-age=60"},
	} {
		p := buildAdvanced(t, store+c.config)
		for a := range users {
			for b := range a {
				var got string
				for i, user := range []int{a, b, a, b} {
					q := pdktest.Request{Path: fmt.Sprintf("/%d/%d/%d", n, a, b), Header: headerPairs(users[user]...), At: time.Now()}
					got += p.DoWith(q, upstreamWith(strconv.Itoa(i), "Cache-Control", c.control)).Body
				}
				want := "0101"
				if strings.Contains(c.control, "public") || c.control == "s-maxage=60" {
					want = "0000"
				}
				if got != want {
					t.Fatalf("%+v: %q and %q got the responses %s, want %s", c, users[a], users[b], got, want)
				}
			}
		}
	}
}

func TestVerifiedCredentialsDoNotSeparateEntries(t *testing.T) {
	p := build(t, "")
	for i, c := range []struct {
		verified string
		header   []string
		want     string
	}{
		{"t1", []string{"Authorization", "Bearer t1"}, "Miss"},
		{"t2", []string{"Authorization", "t2"}, "Hit"},
		{"t3", []string{"Cookie", "session=t3"}, "Hit"},
		{"t3", []string{"Cookie", "session=t3; session=backend"}, "Miss"},
		{"t4", []string{"Cookie", "session=t4", "Cookie", "session=backend"}, "Hit"},
		{"t4", []string{"Cookie", "session=t4", "Authorization", "Bearer backend"}, "Miss"},
	} {
		x := p.NewExchange(pdktest.Request{Header: headerPairs(c.header...)})
		x.MarkVerified(c.verified)
		if got := pdktest.Run(t, x, []*pdktest.Plugin{p}, upstreamWith("a")).Get("X-Cache-Status"); got != c.want {
			t.Errorf("request %d, %q: got %s, want %s", i, c.header, got, c.want)
		}
	}
}

func TestResponseThatSetsACookie(t *testing.T) {
	for _, c := range []struct {
		name, config, control, want string
		header                      []string
	}{
		{name: "anonymous", want: "Bypass"},
		{name: "public", control: "public", want: "Hit"},
		{name: "for one user", header: []string{"Cookie", "s=2"}, want: "Hit"},
		{name: "a placeholder", header: []string{"Cookie", "s=deleted"}, want: "Bypass"},
		{name: "among other cookies", header: []string{"Cookie", "consent=yes", "Cookie", "a=1; s=2"}, want: "Hit"},
		{name: "a cookie that many share", header: []string{"Cookie", "consent=yes"}, want: "Bypass"},
		{name: "similar cookies", header: []string{"Cookie", "S=2; ss=2; a=s=2; s"}, want: "Bypass"},
		{name: "an emptied cookie", header: []string{"Cookie", "s="}, want: "Bypass"},
		{name: "a key that many share", header: []string{"X-Api-Key", "app"}, want: "Bypass"},
		{name: "public for a visitor", control: "public", header: []string{"Cookie", "consent=yes"}, want: "Hit"},
		{name: "for shared caches", control: "s-maxage=60", want: "Hit"},
		{name: "with a lifetime", config: `,"cache_control":true`, control: "max-age=60", want: "Bypass"},
		{name: "public, with a lifetime", config: `,"cache_control":true`, control: "public, max-age=60", want: "Hit"},
	} {
		p := buildAdvanced(t, `"strategy":"memory"`+c.config)
		q := pdktest.Request{Header: headerPairs(c.header...)}
		upstream := upstreamWith("a", "Set-Cookie", "s=2", "Cache-Control", c.control)
		p.DoWith(q, upstream)
		got := p.DoWith(q, upstream)
		if got.Get("X-Cache-Status") != c.want || (got.Get("Set-Cookie") != "") != got.Called {
			t.Errorf("%s: got %v, want %s, with a cookie only from the upstream", c.name, got.Header, c.want)
		}
	}

	p := build(t, "")
	got := p.DoWith(pdktest.Request{}, func(x *pdk.Exchange) pdktest.Response {
		x.HashCookieLine = "target=1"
		return upstreamWith("a", "Set-Cookie", x.HashCookieLine)(x)
	})
	if status := got.Get("X-Cache-Status"); status != "Miss" {
		t.Errorf("with the load balancer's cookie: got %s, want Miss", status)
	}

	got = build(t, "").DoWith(pdktest.Request{Header: headerPairs("Cookie", "s=1")}, upstreamWith("a", "Set-Cookie", "s=1", "Set-Cookie", "csrf=2"))
	if status := got.Get("X-Cache-Status"); status != "Bypass" {
		t.Errorf("with a renewed cookie and a new one: got %s, want Bypass", status)
	}
}

func TestHeadersThatSeparateUsers(t *testing.T) {
	for want, names := range map[string]string{
		"Miss": "Private-Token X-Access-Token X-Goog-Api-Key Api_key Ocp-Apim-Subscription-Key X-Auth-Token Cf-Access-Jwt-Assertion",
		"Hit":  "Sec-WebSocket-Key Idempotency-Key CF-Ray X-Amz-Cf-Id X-Amzn-Trace-Id X-Azure-Ref Postman-Token X-Vercel-Proxy-Signature",
	} {
		for name := range strings.FieldsSeq(names) {
			p := build(t, "")
			p.Do(pdktest.Request{Header: headerPairs(name, "alice")})
			if got := p.Do(pdktest.Request{}).Get("X-Cache-Status"); got != want {
				t.Errorf("after a request with %s, an anonymous one got %s, want %s", name, got, want)
			}
		}
	}
}

// A CDN proves itself to the origin with one secret for all visitors.
func TestVisitorsBehindACDNShareEntries(t *testing.T) {
	p := build(t, "")
	for i, want := range []string{"Miss", "Hit"} {
		q := pdktest.Request{Header: headerPairs("X-Origin-Secret", "cdn", "CF-Ray", strconv.Itoa(i))}
		if got := p.Do(q).Get("X-Cache-Status"); got != want {
			t.Errorf("visitor %d got %s, want %s", i, got, want)
		}
	}
}

func TestRequestBodies(t *testing.T) {
	p := build(t, `{"strategy":"memory","request_method":["POST"]}`)
	largest := strings.Repeat("a", 1<<20)
	for i, c := range []struct {
		body, contentType, want string
		chunked                 bool
	}{
		{"", "", "Miss", false},
		{"", "", "Hit", true},
		{"a", "text/plain", "Miss", false},
		{"a", "text/plain", "Hit", true},
		{"a", "text/csv", "Miss", false},
		{largest, "", "Miss", true},
		{largest, "", "Hit", false},
		{largest + "a", "", "Bypass", false},
		{largest + "a", "", "Bypass", true},
	} {
		q := pdktest.Request{Method: "POST", Body: c.body, Chunked: c.chunked, Header: headerPairs("Content-Type", c.contentType)}
		got := p.DoWith(q, upstreamWith("a"))
		if got.Get("X-Cache-Status") != c.want || (got.Called && got.Upstream.Body != c.body) {
			t.Errorf("request %d: got %s and %d bytes upstream, want %s and %d", i, got.Get("X-Cache-Status"), len(got.Upstream.Body), c.want, len(c.body))
		}
	}
}

// Four users send five requests each at once, and again once the entries have expired.
func TestMissesOfUsersCollapse(t *testing.T) {
	for _, c := range []struct {
		header, control string
		latency         time.Duration
		want            []int64
	}{
		{"Authorization", "public", 70 * time.Millisecond, []int64{1, 1}},
		{"Authorization", "public", time.Second, []int64{4, 1}},
		{"Authorization", "", 70 * time.Millisecond, []int64{4, 4}},
		{"Authorization", "", time.Second, []int64{4, 4}},
		{"Authorization", "private", time.Second, []int64{20, 20}},
		{"Cookie", "public", time.Second, []int64{1, 1}},
		{"Cookie", "", 70 * time.Millisecond, []int64{4, 4}},
		{"Cookie", "", time.Second, []int64{4, 4}},
		{"Cookie", "private", time.Second, []int64{20, 20}},
	} {
		control := c.control
		synctest.Test(t, func(t *testing.T) {
			p := build(t, `{"strategy":"memory","cache_ttl":3}`)
			var got []int64
			for range 2 {
				var calls atomic.Int64
				var work sync.WaitGroup
				for i := range 20 {
					cookie := fmt.Sprint("s=", i%4)
					work.Go(func() {
						r := p.DoWith(pdktest.Request{Header: headerPairs(c.header, cookie), At: time.Now()}, func(x *pdk.Exchange) pdktest.Response {
							calls.Add(1)
							time.Sleep(c.latency)
							x.UpstreamFirst = time.Now()
							return upstreamWith(cookie, "Cache-Control", control)(x)
						})
						if r.Body != cookie && control != "public" {
							t.Errorf("%q: %s got the response for %s", control, cookie, r.Body)
						}
					})
				}
				work.Wait()
				got = append(got, calls.Load())
				time.Sleep(4 * time.Second)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s, %q after %v: got %v upstream calls, want %v", c.header, control, c.latency, got, c.want)
			}
		})
	}
}

// Alice's request takes 3 s, of which her response's body may take a part. Bob's would take no time.
func TestUserWaitsForAnotherOnlyIfTheResponseIsPublic(t *testing.T) {
	for _, c := range []struct {
		name, earlier, control string
		slowBody               bool
		after, want            time.Duration
	}{
		{name: "at once", want: 100 * time.Millisecond},
		{name: "later", after: time.Second},
		{name: "after a personal response", earlier: "max-age=1", after: time.Second},
		{name: "after a public response", earlier: "public", control: "public", want: 3 * time.Second},
		{name: "personal headers", slowBody: true},
		{name: "public headers", control: "public", slowBody: true, want: 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := build(t, `{"strategy":"memory","cache_ttl":5,"storage_ttl":60}`)
			from := func(user string) pdktest.Request {
				return pdktest.Request{Header: headerPairs("Authorization", user), At: time.Now()}
			}
			if c.earlier != "" {
				p.DoWith(from("carol"), upstreamWith("c", "Cache-Control", c.earlier))
				time.Sleep(20 * time.Second)
			}

			var alice sync.WaitGroup
			defer alice.Wait()
			alice.Go(func() {
				x := p.NewExchange(from("alice"))
				defer p.Phases.Log(x)
				_ = p.Phases.Access(x)
				if c.slowBody {
					x.Source = pdk.SourceUpstream
					x.Response.Status = 200
					x.Response.ContentLength = 1
					x.Response.Body = slowBody{}
					x.Response.Header.Set("Content-Type", "text/plain")
					x.Response.Header.Set("Cache-Control", c.control)
					_ = p.Phases.Capture(x)
					_ = p.Phases.HeaderFilter(x)
					_, _ = x.Response.Body.Read(make([]byte, 1))
					return
				}
				time.Sleep(3 * time.Second)
			})
			synctest.Wait()
			time.Sleep(c.after)

			began := time.Now()
			p.DoWith(from("bob"), upstreamWith("b"))
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: Bob waited %v, want %v", c.name, got, c.want)
			}
		})
	}
}

type slowBody struct{}

func (slowBody) Read([]byte) (int, error) {
	time.Sleep(3 * time.Second)
	return 1, io.EOF
}

// Release 0.11.0 stored any user's response under the field of an anonymous request, with the suffix ":2".
func TestEntryOfAnOldReleaseIsPurgedButNotServed(t *testing.T) {
	testkit.Integration(t)
	server := redistest.Start(t)
	p := buildAdvanced(t, `"strategy":"redis","redis":`+server.Config())
	name := "sluice:proxy-cache:2:" + p.DoWith(pdktest.Request{At: time.Now()}, upstreamWith("alice")).Get("X-Cache-Key")
	server.Must("EVAL", `for _, field in ipairs(redis.call("HKEYS", KEYS[1])) do
		local value = redis.call("HGET", KEYS[1], field)
		redis.call("HDEL", KEYS[1], field)
		redis.call("HSET", KEYS[1], string.sub(field, 1, 65) .. ":2" .. string.sub(field, 68), value)
	end return 1`, 1, name)

	if got := p.DoWith(pdktest.Request{At: time.Now()}, upstreamWith("anonymous")).Body; got != "anonymous" {
		t.Errorf("got the response for %s", got)
	}
	_, err := proxycache.Advanced.Command(t.Context(), p.Env.Node, "purge", nil)
	if got := server.Must("DBSIZE"); got != "0" || err != nil {
		t.Errorf("got %s keys after a purge, %v, want 0", got, err)
	}
}

func testEveryUsersEntryIsDropped(t *testing.T, store string) {
	p := buildAdvanced(t, store+`,"cache_control":true`)
	var key string
	visit := func(want string) {
		t.Helper()
		for _, user := range users {
			r := p.DoWith(pdktest.Request{Header: headerPairs(user...), At: time.Now()}, upstreamWith("a", "Cache-Control", "max-age=60, must-revalidate"))
			key = r.Get("X-Cache-Key")
			if got := r.Get("X-Cache-Status"); got != want {
				t.Errorf("%q got %s, want %s", user, got, want)
			}
		}
	}

	visit("Miss")
	visit("Hit")
	p.DoWith(pdktest.Request{Method: "PUT"}, upstreamWith("a"))
	visit("Miss")
	if _, err := proxycache.Advanced.Command(t.Context(), p.Env.Node, "delete", fmt.Appendf(nil, `{"key":%q}`, key)); err != nil {
		t.Fatal(err)
	}
	visit("Miss")
}
