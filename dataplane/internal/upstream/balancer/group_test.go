package balancer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestAddressAddedInDNSStartsSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, server := newBalancerWithDNS(t)
		server.exhausted.Store(true) // so that the upstream exists before its first records
		u := newFixture(b, &entity.Upstream{SlowStart: 3600}, []*entity.Target{namedTarget("a.test:80", 1)})
		synctest.Wait()
		server.Say(t, "a.test. 10 A 10.0.0.1")
		server.exhausted.Store(false)
		pick(t, u, nil, nil)
		server.Say(t, "a.test. 10 A 10.0.0.1", "a.test. 10 A 10.0.0.2")
		time.Sleep(time.Minute)
		if got := countByAddress(t, u, 11_000)["10.0.0.2:80"]; !withinTolerance(got, 1000, 11_000, 0.03) {
			t.Errorf("the new address got %d of 11000 requests, want about 1000", got)
		}
	})
}
