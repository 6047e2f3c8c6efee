package rawio

import (
	"math/rand/v2"
	"testing"
	"time"
)

// Whatever was set before, a timeout never ends early, and at most a second late.
func TestDeadlineTolerance(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	timeouts := []time.Duration{time.Millisecond, time.Second, 5 * time.Second, time.Minute, time.Minute, time.Hour}
	var d Deadline
	var inForce time.Time
	now := time.Unix(1_000_000, 0)
	for range 10_000 {
		now = now.Add(time.Duration(random.Int64N(int64(2 * time.Second))))
		timeout := timeouts[random.IntN(len(timeouts))]
		if at, changed := d.Due(now, timeout); changed {
			inForce = at
		}
		if late := inForce.Sub(now) - timeout; late < 0 || late > time.Second {
			t.Fatalf("a timeout of %v ends %v late", timeout, late)
		}
	}
}
