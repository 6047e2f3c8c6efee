package balancer

import "time"

// A target with a weight of 0 is expected to fail its probes, as during a deploy. So until it has passed one in service again,
// probes bring it back even if the upstream has no criteria for that.

// drainState says where an address is in such a maintenance.
type drainState uint8

const (
	inService drainState = iota
	drained
	// returning lasts from the end of the drain until the address has passed its probes.
	returning
)

// noteDrains gives each address the state for its weight in u, and begins the slow start of those that return.
// It reports whether one of them is down.
func (u *Upstream) noteDrains() (anyIsDown bool) {
	l := u.current.Load()
	for _, a := range l.drained {
		a.state.setDrained(true)
	}

	now := time.Now().UnixNano()
	for _, a := range l.all {
		if a.state.setDrained(false) {
			a.state.rampFrom.Store(now)
			anyIsDown = anyIsDown || a.state.down.Load()
		}
	}
	return anyIsDown
}

// setDrained reports whether it has ended a drain.
func (s *addressState) setDrained(isDrained bool) (hasEnded bool) {
	h := &s.health
	h.mu.Lock()
	defer h.mu.Unlock()

	hasEnded = h.drain == drained && !isDrained
	switch {
	case isDrained:
		h.drain = drained
	case hasEnded:
		h.drain = returning
	}
	return hasEnded
}

func (s *addressState) isInMaintenance() bool {
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	return s.health.isInMaintenanceLocked(s)
}

// isInMaintenanceLocked is false for an address that an operator has marked unhealthy, which a drain does not change.
func (h *healthCounters) isInMaintenanceLocked(s *addressState) bool {
	isMarkedDown := s.down.Load() && h.why == byOperator
	return h.drain != inService && !isMarkedDown
}
