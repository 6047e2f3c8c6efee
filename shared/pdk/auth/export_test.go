package auth

// Limits exported for tests.
const (
	MaxVerdicts = maxVerdicts
	MaxPending  = maxPendingChecks
)

// LimitWaiting sets the limit on waiting callers to that of a node with the given memory.
func (v *Verdicts) LimitWaiting(memory int64) { v.maxWaiting = waitingLimit(memory) }

// Len returns the number of cached verdicts.
func (v *Verdicts) Len() int {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return len(v.current) + len(v.previous)
}

// Waiting returns the number of callers waiting for a check.
func (v *Verdicts) Waiting() int64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.waiting
}
