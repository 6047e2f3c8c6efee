package balancer_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// TestFailingTargetWithoutChecks checks that a target which does not respond is reported, keeps its requests,
// and is no longer reported once there is a reason to.
func TestFailingTargetWithoutChecks(t *testing.T) {
	for name, end := range map[string]func(*fixture, balancer.Peer){
		"a response":  func(_ *fixture, p balancer.Peer) { p.Report(balancer.Responded, 200) },
		"a 500":       func(_ *fixture, p balancer.Peer) { p.Report(balancer.Responded, 500) },
		"a mark":      func(u *fixture, _ balancer.Peer) { u.mark("t1", true) },
		"no more try": func(*fixture, balancer.Peer) { time.Sleep(5 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBalancer(t, balancer.Options{})
				u := newFixture(b, &entity.Upstream{ID: "u"}, targets(1))
				p := pick(t, u, nil, nil)
				p.Report(balancer.Responded, 200)
				p.Report(balancer.Responded, 503)
				p.Report(balancer.Failed, 502)
				since := time.Now().Unix()
				time.Sleep(time.Minute)
				p = pick(t, u, nil, nil)
				p.Report(balancer.TimedOut, 504)

				want := balancer.Tries{Total: 4, Failed: 3, FailingSince: since, Error: "timed out"}
				if got := u.Health().Targets["t1"]; got.Tries != want || got.Health != balancer.ChecksOff {
					t.Errorf("Health() = %+v, want no checks and %+v", got, want)
				}
				if r := b.Report(10); len(r.Failing) != 1 || r.Failing[0].Since != since || r.Unhealthy != 0 {
					t.Errorf("Report() = %+v, want one failing target and no unhealthy one", r)
				}
				end(u, p)
				if r := b.Report(10); len(r.Failing) != 0 {
					t.Errorf("Report().Failing = %+v, want none", r.Failing)
				}
				time.Sleep(5 * time.Minute)
				if got := u.Health().Targets["t1"].Tries; got != (balancer.Tries{}) {
					t.Errorf("Tries = %+v after 5 minutes, want none", got)
				}
			})
		})
	}
}

func TestTargetStaysDown(t *testing.T) {
	// In events, f is a failed try, r is a response, and a dot is 20 seconds.
	for _, c := range []struct {
		name, events         string
		want                 bool
		warnings, recoveries int
	}{
		{"one failed connection", "f......", false, 0, 0},
		{"two requests with retries", "ffffff......ffffff", false, 0, 0},
		{"a restart", "f.f.f......", false, 0, 0},
		{"two restarts", "f.f.f.r.f.f.f", false, 0, 0},
		{"down for a minute", "f.f..f", true, 1, 0},
		{"down for long", strings.Repeat("ff.", 100), true, 1, 0},
		{"repaired", "f.f..f.rrf", false, 1, 1},
		{"no more tries", "f.f..f...............", false, 1, 0},
		{"one failure much later", "f.f..f...............f", false, 1, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				b := newBalancer(t, balancer.Options{Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
				u := newFixture(b, &entity.Upstream{}, targets(1))

				for _, event := range c.events {
					u.setTargets(targets(1)) // a change of the configuration does not end the run
					p := pick(t, u, nil, nil)
					switch event {
					case 'f':
						p.Report(balancer.Failed, 502)
					case 'r':
						p.Report(balancer.Responded, 200)
					default:
						time.Sleep(20 * time.Second)
					}
				}

				failing := b.Report(10).Failing
				if got := len(failing) == 1 && failing[0].StaysDown; got != c.want {
					t.Errorf("Report().Failing = %+v, want StaysDown = %v", failing, c.want)
				}
				for line, want := range map[string]int{"target is not responding": c.warnings, "target responds again": c.recoveries} {
					if got := strings.Count(log.String(), line); got != want {
						t.Errorf("the log has %q %d times, want %d", line, got, want)
					}
				}
			})
		})
	}
}
