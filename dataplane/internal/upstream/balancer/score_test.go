package balancer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// The latency algorithm avoids a target whose requests never reach a timeout, and later returns to it.
func TestHangWithoutTimeout(t *testing.T) {
	respond := func(p balancer.Peer) {
		time.Sleep(10 * time.Millisecond)
		p.Observe(10*time.Millisecond, time.Now())
		p.Done()
	}

	for name, hang := range map[string]func(balancer.Peer){
		"clients wait": func(balancer.Peer) {},
		"clients give up": func(p balancer.Peer) {
			time.Sleep(time.Second)
			p.ObserveCanceled(time.Second, time.Now())
			p.Done()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			u := newUpstream(t, &entity.Upstream{Algorithm: "latency"}, targets(1, 1, 1))
			send := func(first func(balancer.Peer)) (n int) {
				for range 90 {
					p := pick(t, u, nil, nil)
					p.Start()
					if p.Port == 1 {
						n++
						first(p)
					} else {
						respond(p)
					}
					time.Sleep(300 * time.Millisecond)
				}
				return n
			}

			send(respond)
			during := send(hang)
			after := send(respond)
			if during > 12 || after == 0 {
				t.Errorf("%s: the target got %d of 90 requests and %d after recovering, want at most 12 and some", name, during, after)
			}
		})
	}
}

func TestLeastConnectionsAvoidsOnlyOverdueTargets(t *testing.T) {
	for waited, want := range map[time.Duration]bool{time.Millisecond: false, time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			u := newUpstream(t, &entity.Upstream{Algorithm: "least-connections"}, targets(1, 1))
			left := pick(t, u, nil, nil)
			left.Observe(10*time.Millisecond, time.Now())
			left.ObserveCanceled(waited, time.Now())
			avoided := true
			for range 64 {
				if pick(t, u, nil, nil).Port == left.Port {
					avoided = false
				}
			}
			if avoided != want {
				t.Errorf("after a client left in %v, avoided = %v, want %v", waited, avoided, want)
			}
		})
	}
}

// A slow response counts at once and fades with time. A success ends the penalty of a failure.
func TestLatencyFollowsRecentResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUpstream(t, &entity.Upstream{Algorithm: "latency"}, targets(1, 1))
		steady := pick(t, u, nil, nil)
		skip := &balancer.Skip{}
		skip.Add(steady)
		varying := pick(t, u, nil, skip)

		const fast, usual, slow = 10 * time.Millisecond, 20 * time.Millisecond, 100 * time.Millisecond
		for i, step := range []struct {
			after, took time.Duration
			observe     func(time.Duration, time.Time)
			want        balancer.Peer
		}{
			{0, fast, varying.Observe, varying},
			{0, fast, varying.ObserveFailure, steady},
			{0, fast, varying.Observe, varying},
			{0, slow, varying.Observe, steady},
			{time.Second, fast, varying.Observe, steady},
			{time.Minute, slow / 2, varying.Observe, steady},
			{time.Minute, fast, varying.Observe, varying},
		} {
			time.Sleep(step.after)
			steady.Observe(usual, time.Now())
			step.observe(step.took, time.Now())
			if got := pick(t, u, nil, nil).Port; got != step.want.Port {
				t.Errorf("step %d: got port %d, want %d", i, got, step.want.Port)
			}
		}
	})
}
