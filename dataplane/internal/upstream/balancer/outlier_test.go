package balancer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestOutlierRulesCountOnlyRecentRequests(t *testing.T) {
	rate := entity.OutlierDetection{ErrorPercent: 50, MinRequests: 4, Interval: 10}
	row := entity.OutlierDetection{ConsecutiveErrors: 2}
	for _, c := range []struct {
		rule    entity.OutlierDetection
		events  string // f is a failure, s a success, m a healthy mark, and a dot five seconds
		ejected bool
	}{
		{rate, "fff", false},
		{rate, "ssff", true},
		{rate, "sssff", false},
		{rate, "fff.f", true},
		{rate, "fff..f", false},
		{rate, "ssssss..ffff", true},
		{row, "fsf", false},
		{row, "f..f", true},
		{row, "ff.f", false},
		{row, "fmf", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.rule.EjectionTime = 5
			c.rule.MaxEjectedPercent = 100
			u := newUpstream(t, &entity.Upstream{OutlierDetection: &c.rule}, targets(1))

			for _, event := range c.events {
				switch event {
				case '.':
					time.Sleep(5 * time.Second)
				case 'm':
					u.mark("t1", true)
				default:
					p := pick(t, u, nil, nil)
					p.Report(balancer.Responded, map[rune]int{'s': 499, 'f': 500}[event])
				}
			}

			if got := !u.Usable(); got != c.ejected {
				t.Errorf("after %s: ejected = %t, want %t", c.events, got, c.ejected)
			}
		})
	}
}

func TestEjectedTargetReturnsOnTimeAndSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rule := &entity.OutlierDetection{ConsecutiveErrors: 1, EjectionTime: 30, MaxEjectedPercent: 100}
		u := newUpstream(t, &entity.Upstream{OutlierDetection: rule, SlowStart: 100}, targets(1, 1, 1))
		peers := []balancer.Peer{pick(t, u, nil, nil), pick(t, u, nil, nil)}
		for _, p := range peers {
			p.Report(balancer.Failed, 502)
			pick(t, u, nil, nil)
			time.Sleep(16 * time.Second)
		}
		got := countByPort(t, u, 2200)
		if !withinTolerance(got[peers[0].Port], 200, 2200, 0.05) || got[peers[1].Port] > 0 {
			t.Errorf("got requests by port %v, want about 200 on %d and none on %d", got, peers[0].Port, peers[1].Port)
		}
	})
}
