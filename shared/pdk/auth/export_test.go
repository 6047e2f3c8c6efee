package auth

// MostVerdicts is how many are remembered, MostWaiting how many may wait.
const (
	MostVerdicts = maxVerdicts
	MostWaiting  = maxWaiting
)

// Len counts what is remembered.
func (v *Verdicts) Len() int {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return len(v.young) + len(v.old)
}

// Waiting counts those who wait.
func (v *Verdicts) Waiting() int {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.waiting
}
