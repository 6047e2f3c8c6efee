package balancer_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestEditReleasesOnlyThatChecksVerdicts(t *testing.T) {
	balancer.ProbeWith(t, func(context.Context, string) (int, error) { return 500, nil }, func() {})
	checks := map[string]*entity.Upstream{
		"active":  withActiveChecks("http"),
		"passive": withPassiveChecks(1, 1, 1, 1),
		"outlier": {OutlierDetection: &entity.OutlierDetection{ConsecutiveErrors: 1, EjectionTime: 3600, MaxEjectedPercent: 100}},
	}

	for i, edit := range []struct {
		releases string
		apply    func(e *entity.Upstream)
	}{
		{"active", func(e *entity.Upstream) { e.HealthChecks.Active = entity.ActiveCheck{} }},
		{"active", func(e *entity.Upstream) { e.HealthChecks.Active.Unhealthy.HTTPStatuses = []int{503} }},
		{"passive", func(e *entity.Upstream) { e.HealthChecks.Passive = entity.PassiveCheck{} }},
		{"passive", func(e *entity.Upstream) { e.HealthChecks.Passive.Unhealthy.HTTPFailures = 9 }},
		{"outlier", func(e *entity.Upstream) { e.OutlierDetection = nil }},
		{"outlier", func(e *entity.Upstream) { e.OutlierDetection = &entity.OutlierDetection{ConsecutiveErrors: 9} }},
		{"nothing", func(e *entity.Upstream) { e.HealthChecks.Active.Concurrency++ }},
		{"nothing", func(e *entity.Upstream) { e.HealthChecks.Active.Healthy.Interval *= 2 }},
		{"nothing", func(e *entity.Upstream) { e.HealthChecks.Active.Unhealthy.Interval *= 2 }},
		{"active", func(e *entity.Upstream) { e.HealthChecks.Active.Healthy.Interval = 0 }},
		{"nothing", func(e *entity.Upstream) { e.Tags = []string{"a"} }},
	} {
		for check, e := range checks {
			t.Run(fmt.Sprint(check, i), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					u := newUpstream(t, e, targets(1, 1))
					inFlight := []balancer.Peer{pick(t, u, nil, nil), pick(t, u, nil, nil)}
					fail := func() {
						for _, p := range inFlight {
							p.Report(balancer.Responded, 500)
						}
						time.Sleep(time.Second)
					}

					fail()
					u.mark("t2", false)
					u.e = new(*e)
					edit.apply(u.e)
					u.setTargets(u.targets)

					want := check == edit.releases
					if got := u.Usable(); got != want {
						t.Errorf("after the edit, Usable() = %v, want %v", got, want)
					}

					fail()
					if got := u.Usable(); got != want {
						t.Errorf("after older requests failed, Usable() = %v, want %v", got, want)
					}
					if got := healthOf(u, "t2").Health; got != balancer.Unhealthy {
						t.Errorf("the marked target is %s, want UNHEALTHY", got)
					}
				})
			})
		}
	}
}

func TestChangedCheckProbesAtOnce(t *testing.T) {
	balancer.ProbeWith(t, func(context.Context, string) (int, error) { return 500, nil }, func() {})
	synctest.Test(t, func(t *testing.T) {
		e := withActiveChecks("http")
		e.HealthChecks.Active.Unhealthy.Interval = 3600
		u := newUpstream(t, e, targets(1, 1, 1))
		time.Sleep(time.Second)
		u.e = new(*e)
		u.e.HealthChecks.Active.HTTPPath = "/other"
		u.setTargets(u.targets)
		time.Sleep(time.Second)
		if u.Usable() {
			t.Error("Usable() = true, although every target fails the new check")
		}
	})
}
