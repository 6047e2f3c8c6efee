package balancer_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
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

func TestEditsNeitherMultiplyNorEndProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var probes atomic.Int64
		balancer.ProbeWith(t, func(context.Context, string) (int, error) { return 200, nil }, func() { probes.Add(1) })
		e := withActiveChecks("http")
		e.HealthChecks.Active.Concurrency = 1
		e.HealthChecks.Active.Healthy.Interval = 1
		e.HealthChecks.Active.Unhealthy.Interval = 0
		u := newUpstream(t, e, nil)
		// This upstream's target is healthy, so it gets no probes. It must not delay those of u.
		idle := &entity.Upstream{ID: "idle"}
		idle.HealthChecks.Active.Unhealthy.Interval = 1
		newFixture(u.b, idle, targets(1))
		for i, step := range []struct {
			weights []int
			want    int
		}{{[]int{1}, 20}, {[]int{2}, 20}, {[]int{0}, 20}, {nil, 0}, {[]int{1}, 20}} {
			u.setTargets(targets(step.weights...))
			time.Sleep(20 * time.Second)
			if got := int(probes.Swap(0)); got < step.want-3 || got > step.want+3 {
				t.Errorf("step %d: got %d probes in 20s, want about %d", i, got, step.want)
			}
		}
	})
}

func TestChangedCheckWaitsForNoInterval(t *testing.T) {
	for _, probeTakes := range []time.Duration{0, 30 * time.Minute} { // the slow one is running at the change
		synctest.Test(t, func(t *testing.T) {
			var probes atomic.Int64
			balancer.ProbeWith(t, func(ctx context.Context, _ string) (int, error) {
				ctx, cancel := context.WithTimeout(ctx, probeTakes)
				defer cancel()
				<-ctx.Done()
				return 200, nil
			}, func() { probes.Add(1) })
			e := &entity.Upstream{}
			e.HealthChecks.Active.Timeout = 3600
			e.HealthChecks.Active.Healthy.Interval = 3600
			u := newUpstream(t, e, targets(1, 1, 1))
			time.Sleep(10 * time.Minute)
			probes.Store(0)
			u.e = new(*e)
			u.e.HealthChecks.Active.HTTPPath = "/other"
			u.setTargets(u.targets)
			time.Sleep(time.Second)
			if got := probes.Load(); got != 3 {
				t.Errorf("with probes that take %v: got %d within a second, want 3", probeTakes, got)
			}
		})
	}
}
