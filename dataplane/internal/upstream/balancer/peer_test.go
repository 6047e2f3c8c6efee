package balancer_test

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestFailureFindsNewAddressBeforeTTL(t *testing.T) {
	for _, failing := range []string{"service", "target", "probe"} {
		synctest.Test(t, func(t *testing.T) {
			balancer.ProbeWith(t, func(_ context.Context, address string) (int, error) {
				if address == "10.0.0.1:80" {
					return 0, syscall.ECONNREFUSED
				}
				return 200, nil
			}, func() {})

			b, server := newBalancerWithDNS(t, "a.test. 600 A 10.0.0.1")
			e := &entity.Upstream{}
			if failing == "probe" {
				e = withActiveChecks("http")
			}
			u := newFixture(b, e, []*entity.Target{namedTarget("a.test:80", 1)})

			next := func() balancer.Peer {
				if failing != "service" {
					return pick(t, u, nil, nil)
				}
				p, err := b.Direct(t.Context(), "a.test", 80)
				if err != nil {
					t.Fatal(err)
				}
				return p
			}

			synctest.Wait()
			old := next()
			server.Say(t, "a.test. 600 A 10.0.0.2")
			time.Sleep(2 * time.Second)
			if failing != "probe" {
				old.Report(balancer.Failed, 502)
			}

			synctest.Wait()
			if got := next().Address; got != "10.0.0.2:80" {
				t.Errorf("after a failed %s: got %s, want 10.0.0.2:80", failing, got)
			}
		})
	}
}
