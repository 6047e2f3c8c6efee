package harm

import (
	"slices"
	"time"
)

const (
	// lossesPerSuccess is the ratio above which most requests are lost. It leaves room for health checks.
	lossesPerSuccess = 4
	// comparedTime is how much of the traffic before and after the first loss is compared.
	comparedTime = 10 * time.Minute
	// minChanged is the minimum number of successes before the first loss, and of losses since.
	minChanged = 10
	// minMissed is the minimum number of expected successes that must be missing.
	minMissed = 5
)

// losses selects the requests of a tally that may be their clients' own fault, such as the refused ones.
type losses func(*tally) int

func judgeRefusals(intervals []*interval, now time.Time) Verdict {
	v := judgeTurn(intervals, now, func(t *tally) int { return t.refused })
	if v.Requests > 0 {
		v.Kind = Refusing
		v.Status = sumBetween(intervals, now.Add(-window), now).refusedWith
	}
	return v
}

// judgeTurn finds successes that have turned into losses. It sets only Percent and Requests. The losses of a scanner
// or an impatient client do not count, because they come on top of the successes, or at a time without any.
func judgeTurn(intervals []*interval, now time.Time, lost losses) Verdict {
	since := intervals[startOfLosses(intervals, lost):]
	if len(since) == 0 {
		return Verdict{}
	}

	first := since[0].start
	last := since[len(since)-1].start
	all := sumBetween(since, first, now)
	latest := sumBetween(since, last.Add(-2*resolution), now)
	goesOn := now.Sub(last) <= window && lost(&latest) > latest.ok
	if !goesOn || last.Sub(first) < minDuration || lost(&all) < minChanged {
		return Verdict{}
	}

	end := first.Add(min(comparedTime, last.Sub(first)+resolution))
	if !replacedSuccesses(intervals, first, end, lost) {
		return Verdict{}
	}

	requests := all.ok + lost(&all)
	return Verdict{Percent: 100 * lost(&all) / requests, Requests: requests}
}

// startOfLosses returns the index from which most requests are lost, or len(intervals). It is the start of the
// suffix with the maximum sum.
func startOfLosses(intervals []*interval, lost losses) int {
	start := len(intervals)
	var sum, best int
	for i, in := range slices.Backward(intervals) {
		sum += lost(&in.tally) - lossesPerSuccess*in.ok
		if sum > best {
			best = sum
			start = i
		}
	}
	return start
}

// replacedSuccesses reports whether successes went on until first, and whether new losses took their place until end.
func replacedSuccesses(intervals []*interval, first, end time.Time, lost losses) bool {
	var before tally
	var began, lastOK time.Time
	for _, in := range intervals {
		if !in.start.Before(first) || first.Sub(in.start) > comparedTime {
			continue
		}

		before.add(in.tally)
		if began.IsZero() {
			began = in.start
		}
		if in.ok > 0 {
			lastOK = in.start
		}
	}
	if before.ok < minChanged {
		return false
	}

	// expected scales a count from before to another period.
	expected := func(n int, period time.Duration) float64 {
		return float64(n) * period.Seconds() / lastOK.Add(resolution).Sub(began).Seconds()
	}
	pause := first.Sub(lastOK) - time.Minute // the length of an old interval, or a client's timeout
	if expected(before.ok, pause) >= minMissed {
		return false // the clients had stopped anyway
	}

	after := sumBetween(intervals, first, end)
	successes := expected(before.ok, end.Sub(first))
	newLosses := float64(lost(&after)) - expected(lost(&before), end.Sub(first))
	return successes >= minMissed && float64(after.ok) <= successes/lossesPerSuccess && newLosses >= successes/2
}
