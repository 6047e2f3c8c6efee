package balancer

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// sameCheck reports whether two versions of an upstream agree on the check behind a cause of health
// changes. A manual mark depends on no check.
func sameCheck(u, v *Upstream, cause string) bool {
	if cause == byChecks && !sameServices(u, v) {
		return false
	}
	a, b := u.Entity, v.Entity
	if a == b {
		return true
	}
	switch cause {
	case byChecks:
		return reflect.DeepEqual(&a.HealthChecks.Active, &b.HealthChecks.Active)
	case byTraffic:
		return reflect.DeepEqual(&a.HealthChecks.Passive, &b.HealthChecks.Passive)
	case byOutliers:
		return reflect.DeepEqual(a.OutlierDetection, b.OutlierDetection)
	}
	return true
}

// sameCriteria is like sameCheck, but ignores the pace of probes, on which no verdict depends.
func sameCriteria(u, v *Upstream, cause string) bool {
	if cause == byChecks {
		return sameServices(u, v) && reflect.DeepEqual(withoutPace(u.Entity.HealthChecks.Active), withoutPace(v.Entity.HealthChecks.Active))
	}
	return sameCheck(u, v, cause)
}

// sameServices reports whether the probes of two versions of an upstream verify by the same services' settings.
func sameServices(u, v *Upstream) bool {
	return slices.EqualFunc(u.services, v.services, func(a, b ServiceTLS) bool { return a.ID == b.ID })
}

// withoutPace drops the concurrency, and reduces each interval to whether its probes are on.
func withoutPace(c entity.ActiveCheck) entity.ActiveCheck {
	c.Concurrency = 0
	if c.Healthy.Interval > 0 {
		c.Healthy.Interval = 1
	}
	if c.Unhealthy.Interval > 0 {
		c.Unhealthy.Interval = 1
	}
	return c
}

// isCheckCurrent reports whether one of u's checks is still configured. Requests and probes can outlive it.
func (u *Upstream) isCheckCurrent(cause string) bool {
	newest := u.group.config.Load()
	return newest == nil || sameCheck(u, newest, cause)
}

// configureGroup applies u's limits and checks to the shared state, and releases the verdicts of the
// checks that u changes or removes.
func (u *Upstream) configureGroup() {
	g := u.group
	g.limit.configure(u.Entity.Limits)
	awaitsProbe := u.noteDrains()
	before := g.config.Swap(u)
	if before == nil {
		return
	}
	for _, cause := range []string{byChecks, byTraffic, byOutliers} {
		if !sameCriteria(before, u, cause) {
			u.releaseVerdicts(cause)
		}
	}
	if awaitsProbe || !sameCheck(before, u, byChecks) {
		g.b.checker.expedite(g)
	}
}

// releaseVerdicts puts the addresses that a check has taken out of rotation back in, and resets the check's counters.
func (u *Upstream) releaseVerdicts(cause string) {
	g := u.group
	g.mu.Lock()
	states := slices.Collect(maps.Values(g.states))
	g.mu.Unlock()
	for _, s := range states {
		if cause == byOutliers {
			s.endEjection()
			continue
		}
		changed := s.health.release(s, cause)
		if changed {
			u.onHealthChange(s)
		}
	}
}

// release resets the counters, and makes the address healthy if cause made it unhealthy. It reports
// whether the health changed.
func (h *healthCounters) release(s *addressState, cause string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	staysDown := s.down.Load() && h.why != cause
	return h.setDownLocked(s, staysDown, cause, "the health check was changed or removed")
}

// endEjection resets outlier detection. If the address is ejected, its slow start begins now.
func (s *addressState) endEjection() {
	s.outlier.reset()
	now := time.Now().UnixNano()
	until := s.ejected.Swap(0)
	if until > now {
		s.rampFrom.Store(now)
	}
}
