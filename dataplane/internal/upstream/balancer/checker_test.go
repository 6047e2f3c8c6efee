package balancer_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
)

// A target is probed at the interval of its current health, whatever changed that health.
func TestProbeIntervalFollowsHealth(t *testing.T) {
	for _, c := range []struct {
		cause           string
		healthyInterval float64
	}{{"probe", 3600}, {"traffic", 3600}, {"mark", 3600}, {"traffic", 0}} {
		synctest.Test(t, func(t *testing.T) {
			var status, probes atomic.Int64
			status.Store(200)
			if c.cause == "probe" {
				status.Store(500)
			}
			balancer.ProbeWith(t, func(context.Context, string) (int, error) { return int(status.Load()), nil }, func() { probes.Add(1) })
			e := withPassiveChecks(1, 1, 1, 1)
			e.HealthChecks.Active = withActiveChecks("http").HealthChecks.Active
			e.HealthChecks.Active.Healthy.Interval = c.healthyInterval
			e.HealthChecks.Active.Unhealthy.Interval = 5
			e.HealthChecks.Active.Unhealthy.HTTPFailures = 1
			u := newUpstream(t, e, targets(1))
			probesIn := func(d time.Duration) int64 {
				before := probes.Load()
				time.Sleep(d)
				synctest.Wait()
				return probes.Load() - before
			}
			probesIn(time.Minute)
			status.Store(500)
			switch c.cause {
			case "traffic":
				p := pick(t, u, nil, nil)
				p.Report(balancer.Failed, 0)
			case "mark":
				u.mark("t1", false)
			}
			if got := probesIn(100 * time.Second); got < 17 || got > 23 {
				t.Errorf("%+v: got %d probes of an unhealthy target in 100s, want one every 5s", c, got)
			}
			status.Store(200)
			if got := probesIn(10 * time.Minute); got != 2 || !u.Usable() {
				t.Errorf("%+v: after recovery, got %d probes and Usable() = %t, want 2 and true", c, got, u.Usable())
			}
		})
	}
}
