package controlclient

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestIntegrityCheckKeepsToItsShare gives the check endless work, in steps of any plausible length.
func TestIntegrityCheckKeepsToItsShare(t *testing.T) {
	const period = 10 * time.Minute
	random := rand.New(rand.NewPCG(1, 2))
	for longest := 10 * time.Microsecond; longest <= 10*time.Millisecond; longest *= 10 {
		var budget checkBudget
		var used time.Duration
		for range period / sliceTime {
			budget.startSlice()
			for budget.remaining > 0 {
				step := time.Duration(random.Int64N(int64(longest)))
				budget.charge(step)
				used += step
			}
		}

		if percent := 100 * used.Seconds() / period.Seconds(); percent < 0.15 || percent > 0.25 {
			t.Errorf("steps of up to %v take %.2f%% of a core, want 0.2%%", longest, percent)
		}
	}
}

func TestIntegrityCheckResumesAfterAStall(t *testing.T) {
	var budget checkBudget
	budget.charge(time.Hour)
	for range 10 * time.Second / sliceTime {
		budget.startSlice()
	}

	if budget.remaining != sliceBudget {
		t.Errorf("the check has %v after 10 s, want one slice's %v", budget.remaining, sliceBudget)
	}
}
