package balancer_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
)

func TestTargetThatBreaksWhileDrained(t *testing.T) {
	const second = "10.0.0.1:2"
	var isBroken atomic.Bool
	balancer.ProbeWith(t, func(_ context.Context, address string) (int, error) {
		if address == second && isBroken.Load() {
			return 500, nil
		}
		return 200, nil
	}, func() {})

	synctest.Test(t, func(t *testing.T) {
		e := withActiveChecks("http")
		e.HealthChecks.Active.Healthy.Interval = 10
		e.HealthChecks.Active.Unhealthy.Interval = 10
		u := newUpstream(t, e, targets(1, 1))
		u.setTargets(targets(1, 0))
		isBroken.Store(true)
		time.Sleep(time.Hour)
		if r := u.b.Report(10); r.Unhealthy != 0 {
			t.Errorf("Report() = %+v, want no alarm about a drained target", r)
		}

		u.setTargets(targets(1, 1))
		if n := countByAddress(t, u, 40)[second]; n != 0 {
			t.Errorf("the broken target got %d of 40 requests", n)
		}

		u.setTargets(targets(1, 0))
		isBroken.Store(false)
		time.Sleep(time.Minute)
		if n := countByAddress(t, u, 40)[second]; n != 0 {
			t.Errorf("the drained target got %d of 40 requests", n)
		}
		u.setTargets(targets(1, 1))
		if n := countByAddress(t, u, 40)[second]; n != 20 {
			t.Errorf("the repaired target got %d of 40 requests, want 20", n)
		}
	})
}

func TestTargetReturnsFromADeploy(t *testing.T) {
	const second = "10.0.0.1:2"
	var isBroken atomic.Bool
	balancer.ProbeWith(t, func(_ context.Context, address string) (int, error) {
		if address == second && isBroken.Load() {
			return 500, nil
		}
		return 200, nil
	}, func() {})

	for _, c := range []struct {
		interval  float64
		successes int
	}{{0, 0}, {0, 1}, {3600, 0}, {3600, 1}} {
		synctest.Test(t, func(t *testing.T) {
			e := withActiveChecks("http")
			e.HealthChecks.Active.Healthy.Interval = 10
			e.HealthChecks.Active.Healthy.Successes = c.successes
			e.HealthChecks.Active.Unhealthy.Interval = c.interval
			u := newUpstream(t, e, targets(1, 1))
			u.setTargets(targets(1, 0))
			isBroken.Store(true)
			time.Sleep(5 * time.Minute)

			isBroken.Store(false)
			u.setTargets(targets(1, 1))
			time.Sleep(time.Second)
			if n := countByAddress(t, u, 40)[second]; n != 20 {
				t.Errorf("%+v: the repaired target got %d of 40 requests, want 20", c, n)
			}
		})
	}
}

func TestSlowStartBeginsAfterTheDrain(t *testing.T) {
	balancer.ProbeWith(t, func(context.Context, string) (int, error) { return 200, nil }, func() {})
	synctest.Test(t, func(t *testing.T) {
		e := withActiveChecks("http")
		e.SlowStart = 10
		u := newUpstream(t, e, targets(1, 0))
		time.Sleep(20 * time.Second)
		u.setTargets(targets(1, 1))
		if n := countByAddress(t, u, 1000)["10.0.0.1:2"]; n == 0 || n > 250 {
			t.Errorf("the target got %d of 1000 requests, want about a tenth", n)
		}
	})
}
