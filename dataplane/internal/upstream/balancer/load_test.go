package balancer_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
)

func TestLargeUpstreamAvoidsBusyAndNewTargets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUpstream(t, &entity.Upstream{Algorithm: "least-connections", SlowStart: 100}, targets(slices.Repeat([]int{1}, 9)...))
		busy := pick(t, u, nil, nil)
		busy.Start()
		u.setTargets(targets(slices.Repeat([]int{1}, 10)...))
		if got := countByPort(t, u, 3000); got[busy.Port] > 150 || got[10] > 150 {
			t.Errorf("got requests by port %v, want under half of an even share on %d and 10", got, busy.Port)
		}
	})
}

func TestLatencyTriesANewTargetWithoutFloodingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUpstream(t, &entity.Upstream{Algorithm: "latency"}, targets(1, 1))
		skip := &balancer.Skip{}
		for _, took := range []time.Duration{time.Second, time.Millisecond} {
			p := pick(t, u, nil, skip)
			p.Observe(took, time.Now())
			skip.Add(p)
		}
		u.setTargets(targets(1, 1, 1))
		got := map[int]int{}
		for range 20 {
			p := pick(t, u, nil, nil)
			p.Start()
			got[p.Port]++
		}
		if got[3] != 10 {
			t.Errorf("got requests by port %v, want half on the new port 3", got)
		}
	})
}
