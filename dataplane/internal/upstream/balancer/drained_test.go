package balancer_test

import (
	"context"
	"strings"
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

// Whenever a target fails around a drain, it returns once it is repaired. Only then do the upstream's own criteria apply again.
func TestTargetReturnsFromADeploy(t *testing.T) {
	const second = "10.0.0.1:2"
	var status atomic.Int64
	balancer.ProbeWith(t, func(_ context.Context, address string) (int, error) {
		if address == second {
			return int(status.Load()), nil
		}
		return 200, nil
	}, func() {})

	for _, c := range []struct {
		interval          float64
		successes, status int
	}{{0, 0, 200}, {0, 0, 204}, {0, 1, 200}, {60, 0, 200}, {60, 1, 200}} {
		for _, steps := range []string{
			"drain break wait repair undrain",
			"drain break wait undrain wait repair wait",
			"drain break probe undrain wait repair wait",
			"break wait drain repair undrain",
		} {
			synctest.Test(t, func(t *testing.T) {
				status.Store(int64(c.status))
				e := withActiveChecks("http")
				e.HealthChecks.Active.Healthy.Interval = 10
				e.HealthChecks.Active.Healthy.Successes = c.successes
				e.HealthChecks.Active.Unhealthy.Interval = c.interval
				u := newUpstream(t, e, targets(1, 1))
				share := func(steps string) int {
					for step := range strings.FieldsSeq(steps) {
						map[string]func(){
							"drain":   func() { u.setTargets(targets(1, 0)) },
							"undrain": func() { u.setTargets(targets(1, 1)) },
							"break":   func() { status.Store(500) },
							"repair":  func() { status.Store(int64(c.status)) },
							"probe":   func() { time.Sleep(2 * time.Second) },
							"wait":    func() { time.Sleep(5 * time.Minute) },
						}[step]()
					}
					time.Sleep(time.Second)
					return countByAddress(t, u, 40)[second]
				}

				if n := share(steps); n != 20 {
					t.Errorf("%+v, %s: the repaired target got %d of 40 requests, want 20", c, steps, n)
				}
				hasCriteria := c.interval > 0 && c.successes > 0
				if n := share("break wait repair wait"); (n > 0) != hasCriteria {
					t.Errorf("%+v, %s: after a later failure it got %d of 40 requests", c, steps, n)
				}
			})
		}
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
