package balancer_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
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

func TestHealthOfConfiguredTargetNeverExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUpstream(t, withPassiveChecks(1, 1, 1, 1), targets(1))
		p := pick(t, u, nil, nil)
		p.Report(balancer.Failed, 0)
		time.Sleep(time.Hour)
		u.setTargets(u.targets)
		if got := healthOf(u, "t1").Health; got != balancer.Unhealthy {
			t.Errorf("after an hour and an edit: got %s, want UNHEALTHY", got)
		}
	})
}

func TestDeletedUpstreamLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, server := newBalancerWithDNS(t, "a.test. 10 A 10.0.0.1")
		newFixture(b, &entity.Upstream{ID: "kept"}, nil)
		u := newFixture(b, &entity.Upstream{ID: "deleted"}, []*entity.Target{namedTarget("a.test:80", 1)})
		pick(t, u, nil, nil)
		b.Drop(u.Upstream)
		synctest.Wait()
		before := server.Questions("a.test.", "A")
		time.Sleep(10 * time.Minute)
		if got := server.Questions("a.test.", "A") - before; got != 0 {
			t.Errorf("got %d further DNS queries, want 0", got)
		}
		if got := b.RetainedUpstreams(); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("got state for %v, want [kept]", got)
		}
	})
}
