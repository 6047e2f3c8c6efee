package harm

import (
	"math"
	"slices"
	"time"
)

const (
	// minDuration is how long errors must last. Shorter bursts are typical of a redeploy.
	minDuration = 25 * time.Second
	// latestPercent is the share of the latest requests that must have failed or hung.
	latestPercent = 5
	// lastingPercent is a lower error rate, which is enough if every minute of the window exceeds it.
	lastingPercent = 1
	// minSamples is the number of samples that a verdict needs.
	minSamples = 2
	// sampleErrors is the number of errors that complete a sample.
	sampleErrors = 5
	// errorsInARow complete a sample that has no other response.
	errorsInARow = 3
	// recoverySignificance is the level of the test for recovery. A service has recovered if its successes since the
	// last error are less probable than this at the measured error rate.
	recoverySignificance = 0.05
)

func judgeErrors(intervals []*interval, now time.Time) Verdict {
	if v := judgeLatest(intervals, now); v.Kind != 0 {
		return v
	}
	return judgeMinutes(intervals, now)
}

// judgeLatest walks backward from the last error, and groups the intervals into samples that have enough errors to
// estimate a rate. A sample spans seconds on a busy service, and minutes on a quiet one.
func judgeLatest(intervals []*interval, now time.Time) Verdict {
	intervals, successes := trimTrailingSuccesses(intervals)
	if len(intervals) == 0 {
		return Verdict{}
	}

	lastError := intervals[len(intervals)-1].start
	if now.Sub(lastError) > window {
		return Verdict{}
	}

	var sum, sample tally
	samples := 0
	for _, in := range slices.Backward(intervals) {
		sample.add(in.tally)
		if !sample.isEnough() {
			continue
		}
		if !sample.isHarmedAbove(latestPercent) {
			break
		}

		sum.add(sample)
		sample = tally{}
		samples++
		if samples < minSamples || lastError.Sub(in.start) < minDuration {
			continue
		}

		errorRate := float64(sum.harmed()) / float64(sum.judged())
		chanceOfSuccesses := math.Pow(1-errorRate, float64(successes))
		if chanceOfSuccesses < recoverySignificance {
			break
		}
		return sum.verdict()
	}
	return Verdict{}
}

// trimTrailingSuccesses removes the intervals after the last error, and counts their successes.
func trimTrailingSuccesses(intervals []*interval) (trimmed []*interval, successes int) {
	for i, in := range slices.Backward(intervals) {
		if in.harmed() > 0 {
			return intervals[:i+1], successes
		}
		successes += in.ok
	}
	return nil, successes
}

// isEnough reports whether a sample has enough errors to rule out chance.
func (t *tally) isEnough() bool {
	switch {
	case t.ok == 0 && t.failedTries > 0: // no client can make a backend unreachable
		return t.harmed() > 0
	case t.ok == 0 && t.refused == 0: // nothing shows that the backend works
		return t.harmed() >= errorsInARow
	}
	return t.harmed() >= sampleErrors
}

// judgeMinutes finds errors that are few, or come in short bursts, but do not stop.
func judgeMinutes(intervals []*interval, now time.Time) Verdict {
	var sum tally
	least := 100
	for age := time.Duration(0); age < window; age += time.Minute {
		minute := sumBetween(intervals, now.Add(-age-time.Minute), now.Add(-age))
		if !minute.isHarmedAbove(lastingPercent) {
			return Verdict{}
		}
		sum.add(minute)
		least = min(least, minute.verdict().Percent)
	}

	if sum.harmed() < minSamples*sampleErrors {
		return Verdict{}
	}

	v := sum.verdict()
	v.Percent = least
	v.EachMinute = true
	return v
}

func (t *tally) verdict() Verdict {
	v := Verdict{Kind: Hanging, Percent: 100 * t.harmed() / t.judged(), Requests: t.judged()}
	if t.failed >= t.unanswered {
		v.Kind = Failing
		v.Status = t.failedWith
		v.Unreachable = t.failedTries > 0
	}
	return v
}
