package proxycache_test

import (
	"encoding/json"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/proxycache"
)

func TestCollapsedRequestsKeepTheirOwnHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := build(t, "")
		var work sync.WaitGroup
		for i, want := range []string{"User: ann|X-Cache-Status: Miss", "User: bob|X-Cache-Status: Hit"} {
			x := p.NewExchange(pdktest.Request{At: time.Now()})
			x.Response.Header.Set("User", []string{"ann", "bob"}[i])
			work.Go(func() {
				r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(x *pdk.Exchange) pdktest.Response {
					time.Sleep(time.Second)
					return upstreamWith("{}")(x)
				})
				checkHeaders(t, i, r.Header, want)
			})
			synctest.Wait()
		}
		work.Wait()
	})
}

func TestVaryAndTagsOfAnEarlierPluginApply(t *testing.T) {
	p := build(t, "")
	check := func(step int, request, status string) {
		x := p.NewExchange(requestAt(0, request))
		x.Response.Header.Set("Vary", "A")
		x.Response.Header.Set("Cache-Tag", "orders")
		r := pdktest.Run(t, x, []*pdktest.Plugin{p}, upstreamWith("{}"))
		checkHeaders(t, step, r.Header, "Vary: A|Cache-Tag: orders|X-Cache-Status: "+status)
	}
	check(0, "A: 1", "Miss")
	check(1, "A: 2", "Miss")
	check(2, "A: 1", "Hit")
	if _, err := proxycache.Plugin.Command(t.Context(), p.Env.Node, "purge", json.RawMessage(`{"tag":"orders"}`)); err != nil {
		t.Fatal(err)
	}
	check(3, "A: 1", "Miss")
}

func TestHeaderBetweenTwoLookupsIsStoredIfAHitSkipsItsPlugin(t *testing.T) {
	p := build(t, "")
	x := p.NewExchange(pdktest.Request{})
	_ = p.Phases.Access(x)
	x.Response.Header.Set("Late", "yes")
	pdktest.Run(t, x, []*pdktest.Plugin{p}, upstreamWith("{}"))
	play(t, p, "/", pdktest.Start, []exchange{{want: "200 Hit {}", wantSeen: "Late: yes"}})
}
