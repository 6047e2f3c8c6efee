package proxycache_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
	"github.com/sluice-gateway/sluice/shared/protocols/redis/redistest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestPurgeCoversEveryPageOfAScan(t *testing.T) {
	testkit.Integration(t)
	server := redistest.Start(t)
	p := buildAdvanced(t, `"strategy":"redis","redis":`+server.Config())
	const others = 10_000 // a page has about 1,000 keys
	command := []any{"MSET"}
	for i := range others {
		command = append(command, i, "other")
	}
	server.Must(command...)
	for i := range 20 {
		p.Do(pdktest.Request{Path: fmt.Sprint("/", i)})
	}
	if got, want := server.Must("DBSIZE"), fmt.Sprint(others+20); got != want {
		t.Fatalf("got %s keys before the purge, want %s", got, want)
	}

	_, err := proxycache.Advanced.Command(t.Context(), p.Env.Node, "purge", nil)
	if got, want := server.Must("DBSIZE"), fmt.Sprint(others); got != want || err != nil {
		t.Errorf("got %s keys, %v, want %s", got, err, want)
	}
}

func TestRedisHashHoldsAtMost4096Resources(t *testing.T) {
	testkit.Integration(t)
	server := redistest.Start(t)
	p := buildAdvanced(t, `"strategy":"redis","redis":`+server.Config())
	key := p.Do(pdktest.Request{Host: "first.test"}).Get("X-Cache-Key")
	command := []any{"HSET", "sluice:proxy-cache:2:" + key}
	for i := range 4094 {
		command = append(command, fmt.Sprint(i, ":2"), "", fmt.Sprint(i, ":2:labels"), "")
	}
	server.Must(command...)

	for i, step := range []struct{ host, want string }{
		{"last.test", "Miss"},
		{"first.test", "Hit"},
		{"excess.test", "Miss"},
		{"first.test", "Miss"},
		{"first.test", "Hit"},
	} {
		if got := p.Do(pdktest.Request{Host: step.host}).Get("X-Cache-Status"); got != step.want {
			t.Errorf("step %d, %s: got %s, want %s", i, step.host, got, step.want)
		}
	}
}

func TestShortLivedEntryDoesNotExpireAnotherHosts(t *testing.T) {
	testkit.Integration(t)
	server := redistest.Start(t)
	p := buildAdvanced(t, `"cache_control":true,"strategy":"redis","redis":`+server.Config())
	p.DoWith(pdktest.Request{Host: "a.test"}, upstreamWith("a", "Cache-Control", "max-age=3600"))
	key := p.DoWith(pdktest.Request{Host: "b.test"}, upstreamWith("b", "Cache-Control", "max-age=60")).Get("X-Cache-Key")
	ttl, err := server.Do("TTL", "sluice:proxy-cache:2:"+key)
	if seconds, _ := ttl.(int64); seconds < 1800 {
		t.Errorf("got a TTL of %v s, %v, want about 3600", ttl, err)
	}
}

func visitor(n int) pdktest.Request {
	return pdktest.Request{Header: headerPairs("Cookie", fmt.Sprint("_ga=", n)), At: time.Now()}
}

// redisBytes returns the size of all values in Redis hashes and sets.
func redisBytes(server *redistest.Server) int64 {
	reply, _ := server.Do("EVAL", `local n = 0
	for _, name in ipairs(redis.call("KEYS", "*")) do
		local read = redis.call("TYPE", name).ok == "set" and "SMEMBERS" or "HVALS"
		for _, value in ipairs(redis.call(read, name)) do n = n + #value end
	end return n`, 0)
	n, _ := reply.(int64)
	return n
}

func TestVisitorsEntriesExpireAndLeaveTheSharedOneInRedis(t *testing.T) {
	testkit.Integration(t)
	for name, request := range map[string]func(int) pdktest.Request{
		"cookies": visitor,
		"bodies":  func(n int) pdktest.Request { return pdktest.Request{Body: fmt.Sprint(n), At: time.Now()} },
	} {
		t.Run(name, func(t *testing.T) {
			server := redistest.Start(t)
			p := buildAdvanced(t, `"cache_control":true,"strategy":"redis","redis":`+server.Config())
			lasting := upstreamWith("a", "Cache-Control", "max-age=3600")
			p.DoWith(pdktest.Request{At: time.Now()}, lasting)
			p.DoWith(request(-1), lasting)
			for i := range 4100 {
				p.DoWith(request(i), upstreamWith("b", "Cache-Control", "max-age=1"))
			}

			testkit.Eventually(t, func() error {
				if n := redisBytes(server); n <= 0 || n > 2000 {
					return fmt.Errorf("got %d bytes in Redis, want only two small entries", n)
				}
				return nil
			})
			for _, q := range []pdktest.Request{{At: time.Now()}, request(-1)} {
				if got := p.DoWith(q, lasting).Get("X-Cache-Status"); got != "Hit" {
					t.Errorf("%+v got %s, want Hit", q, got)
				}
			}
		})
	}
}

func TestCommandsReachVisitorsEntriesInRedis(t *testing.T) {
	testkit.Integration(t)
	server := redistest.Start(t)
	p := buildAdvanced(t, `"cache_control":true,"strategy":"redis","redis":`+server.Config())
	upstream := upstreamWith("a", "Cache-Control", "max-age=3600", "Cache-Tag", "t", "Vary", "A")
	key := p.DoWith(visitor(0), upstream).Get("X-Cache-Key")
	command := func(name, arguments string) any {
		t.Helper()
		result, err := proxycache.Advanced.Command(t.Context(), p.Env.Node, name, []byte(strings.ReplaceAll(arguments, "KEY", key)))
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	visit := func(after, want string) {
		t.Helper()
		for n := range 3 {
			q := visitor(n / 2)
			q.Header = append(q.Header, [2]string{"A", fmt.Sprint(n)})
			if got := p.DoWith(q, upstream).Called; got != (want == "Miss") {
				t.Errorf("after %s, request %d: upstream called: %t, want a %s", after, n, got, want)
			}
		}
	}

	visit("the start", "Miss")
	if got, _ := command("get", `{"key":"KEY"}`).(proxycache.Answer); got.Body != "a" {
		t.Errorf("get returned %+v, want a visitor's entry", got)
	}
	for _, c := range [][3]string{
		{"purge", `{"tag":"other"}`, "Hit"},
		{"purge", `{"prefix":"/other"}`, "Hit"},
		{"purge", `{"route":"other"}`, "Hit"},
		{"delete", `{"key":"KEY","workspace":"other"}`, "Hit"},
		{"delete", `{"key":"KEY"}`, "Miss"},
		{"purge", `{"tag":"t"}`, "Miss"},
		{"purge", `{"prefix":"/"}`, "Miss"},
		{"purge", `{"route":"` + route.ID + `"}`, "Miss"},
		{"purge", `{}`, "Miss"},
	} {
		command(c[0], c[1])
		visit(c[1], c[2])
	}

	server.Must("DEL", "sluice:proxy-cache:2:"+key)
	visit("the loss of the key's hash", "Miss")
	server.Must("DEL", strings.Trim(server.Must("KEYS", "*-url:*"), "[]"))
	visit("the loss of the URL's index", "Miss")
	server.Must("DEL", strings.Trim(server.Must("KEYS", "*-url:*"), "[]"))
	p.DoWith(visitor(9), upstream)
	visit("another visitor has created the index again", "Miss")

	command("delete", `{"key":"KEY"}`)
	if got := command("get", `{"key":"KEY"}`); got != nil {
		t.Errorf("get returned %+v after a purge, want nothing", got)
	}
}
