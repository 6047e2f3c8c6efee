package proxycache_test

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/pdk/redis/redistest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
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
