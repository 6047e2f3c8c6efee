package balancer_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

func TestSlowStartScalesWeights(t *testing.T) {
	const requests = 10_000
	for _, c := range []struct {
		name          string
		before, after []int
		wantFirst     int
	}{
		{"all targets are new", []int{0, 0, 1}, []int{1, 99}, requests / 100},
		{"a heavy target is new", []int{1}, []int{1, 90}, requests / 10},
		{"a light target is new", []int{0, 2}, []int{1, 2}, requests / 21},
	} {
		synctest.Test(t, func(t *testing.T) {
			u := newUpstream(t, &entity.Upstream{SlowStart: 100}, targets(c.before...))
			u.setTargets(targets(c.after...))
			if got := countByPort(t, u, requests)[1]; !withinTolerance(got, c.wantFirst, requests, 0.025) {
				t.Errorf("%s: the first target got %d requests, want about %d", c.name, got, c.wantFirst)
			}
		})
	}
}

func TestRetriesFollowWeights(t *testing.T) {
	const retries = 10_000
	u := newUpstream(t, &entity.Upstream{}, targets(65535, 1, 9))
	skip := &balancer.Skip{}
	skip.Add(pick(t, u, nil, nil))
	got := map[int]int{}
	for range retries {
		got[pick(t, u, nil, skip).Port]++
	}
	if got[1] > 0 || !withinTolerance(got[2], retries/10, retries, 0.025) {
		t.Errorf("got retries by port %v, want none on 1 and about a tenth on 2", got)
	}
}

func TestRetriesTryEachOfManyTargetsOnce(t *testing.T) {
	for _, algorithm := range algorithms {
		u := newUpstream(t, &entity.Upstream{Algorithm: algorithm}, targets(slices.Repeat([]int{1}, 16)...))
		skip := &balancer.Skip{}
		tried := map[int]int{}
		for range 16 {
			p := pick(t, u, nil, skip)
			tried[p.Port]++
			skip.Add(p)
		}
		if len(tried) != 16 {
			t.Errorf("%s: got tries by port %v, want one on each of 16", algorithm, tried)
		}
	}
}

func TestSessionOfSingleTargetGetsACookie(t *testing.T) {
	for _, algorithm := range []string{"consistent-hashing", "sticky-sessions"} {
		e := &entity.Upstream{Algorithm: algorithm, HashOn: "cookie", HashOnCookie: "c", StickySessionsCookie: "c"}
		x := &pdk.Exchange{}
		pick(t, newUpstream(t, e, targets(1)), x, nil)
		if !strings.HasPrefix(x.HashCookieLine, "c=") {
			t.Errorf("%s: got Set-Cookie %q, want the cookie c", algorithm, x.HashCookieLine)
		}
	}
}

// Two SRV records can lead to one address, which a retry has then tried under both names.
func TestRetryStartsOverWhenRecordsShareAnAddress(t *testing.T) {
	for _, algorithm := range algorithms {
		synctest.Test(t, func(t *testing.T) {
			b, _ := newBalancerWithDNS(t, "s.test. 60 SRV 1 1 81 a.test.", "s.test. 60 SRV 1 2 81 b.test.", "a.test. 60 A 10.0.0.1", "b.test. 60 A 10.0.0.1")
			u := newFixture(b, &entity.Upstream{Algorithm: algorithm}, []*entity.Target{namedTarget("s.test:80", 1)})
			skip := &balancer.Skip{}
			skip.Add(pick(t, u, nil, skip))
			if got := pick(t, u, nil, skip).Address; got != "10.0.0.1:81" {
				t.Errorf("%s: the retry got %s, want 10.0.0.1:81", algorithm, got)
			}
		})
	}
}
