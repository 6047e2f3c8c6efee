package harm

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// lostRouteTime is how long after its write a route counts as lost. The rest of the window shows the traffic before it.
	lostRouteTime = window - time.Minute
	// usualTime is how much of the traffic before a write shows what is usual.
	usualTime = 2 * time.Minute
	// minLostTime is how long a route must have been lost. Deleting and creating it again takes less.
	minLostTime = 20 * time.Second
	// scannerTime is how long a scanner must have run before a write for its requests to be usual.
	scannerTime = 3 * resolution
	// slowdown is the fraction of its average rate below which a route's history is worth reading.
	slowdown = 0.7
	// noiseDeviations is the number of standard deviations by which losses must exceed the usual ones.
	noiseDeviations = 3
)

// lostRoute is a route whose successes stopped after a write.
type lostRoute struct {
	Verdict
	// missing is the number of successes that it lacks, and extra that of the unusual losses in the whole gateway.
	missing, extra float64
}

// judgeLostRoutes finds the routes whose successes stopped after a write, while as many losses took their place. The
// losses belong to no route, so a scanner's are among them.
func (r *Report) judgeLostRoutes(kind Kind, losses *history) {
	if sumBetween(losses.intervals, r.now.Add(-lostRouteTime), r.now).refused < minChanged {
		return
	}

	suspects := map[Subject]*history{}
	for subject, s := range r.singleRoutes {
		if s.hasSlowedDown() && len(r.recentWrites(subject, kind)) > 0 {
			suspects[subject] = &history{}
		}
	}
	r.read(window, suspects)
	written := sync.OnceValue(r.writtenRoutes)

	var found []lostRoute
	for subject, route := range suspects {
		for _, at := range slices.Backward(r.recentWrites(subject, kind)) {
			l, isLost := compareAround(at, r.now, route.intervals, losses.intervals)
			if isLost && !slices.ContainsFunc(written(), l.isReplacedBy) {
				l.Subject = subject
				l.Kind = kind
				found = append(found, l)
				break
			}
		}
	}

	// The same losses cannot stand for every route whose clients happened to pause.
	slices.SortFunc(found, func(a, b lostRoute) int {
		return cmp.Or(cmp.Compare(b.missing, a.missing), cmp.Compare(a.Route, b.Route))
	})
	missing := 0.0
	for i := range found {
		missing += found[i].missing
		if missing <= 2*found[i].extra {
			r.Verdicts = append(r.Verdicts, found[i].Verdict)
		}
	}
}

// singleRoutes yields the routes that nodes count by themselves.
func (r *Report) singleRoutes(yield func(Subject, *routeSummary) bool) {
	for service, all := range r.services {
		for _, s := range all.routes {
			if s.isSingle() && !yield(Subject{service, s.id}, s) {
				return
			}
		}
	}
}

// hasSlowedDown reports whether a route's latest successes are clearly fewer than its average.
func (s *routeSummary) hasSlowedDown() bool {
	average := float64(s.all.ok) / float64(s.now-s.firstOK+1)
	return s.all.ok >= minChanged && float64(s.latest.ok)/minDuration.Seconds() < slowdown*average
}

// writtenRoutes returns the routes that may have replaced another.
func (r *Report) writtenRoutes() (list []*routeSummary) {
	for subject, s := range r.singleRoutes {
		if len(r.recentWrites(subject, Unrouted)) > 0 {
			list = append(list, s)
		}
	}
	return list
}

// recentWrites returns the starts of the intervals in which a route's writes of the last lostRouteTime fell.
func (r *Report) recentWrites(route Subject, kind Kind) (starts []time.Time) {
	for _, at := range r.evidence.Writes(route, kind) {
		if r.now.Sub(at) <= lostRouteTime {
			starts = append(starts, at.Truncate(resolution))
		}
	}
	return slices.CompactFunc(starts, time.Time.Equal)
}

// compareAround compares the traffic before and after the interval that starts at written.
func compareAround(written, now time.Time, route, losses []*interval) (l lostRoute, isLost bool) {
	from := written.Add(resolution)
	to := now.Add(-resolution).Truncate(resolution) // later reports are incomplete
	if len(route) == 0 || to.Sub(from) < minLostTime {
		return l, false
	}

	before := min(usualTime, written.Sub(route[0].start))
	successes := sumBetween(route, written.Add(-before), written).ok
	if successes < minChanged {
		return l, false
	}

	lastMoments := max(2*resolution, before*minMissed/time.Duration(successes))
	if sumBetween(route, written.Add(-lastMoments), written).ok == 0 {
		return l, false // the clients had left anyway
	}

	lossesPerSecond := func(period time.Duration) float64 {
		return float64(sumBetween(losses, written.Add(-period), written).refused) / period.Seconds()
	}
	successRate := float64(successes) / before.Seconds()
	lossRate := max(lossesPerSecond(before), lossesPerSecond(min(before, scannerTime)))

	// The first half shows that the losses began with the write, and the second that they continue.
	middle := from.Add(to.Sub(from) / 2).Truncate(resolution)
	for _, half := range [][2]time.Time{{from, middle}, {middle, to}} {
		seconds := half[1].Sub(half[0]).Seconds()
		left := float64(sumBetween(route, half[0], half[1]).ok)
		missing := successRate*seconds - left
		extra := float64(sumBetween(losses, half[0], half[1]).refused) - lossRate*seconds

		stopped := left <= successRate*seconds/lossesPerSuccess
		replaced := extra >= missing/2 && extra >= noiseDeviations*math.Sqrt(lossRate*seconds)
		if !stopped || !replaced {
			return l, false
		}

		l.missing += missing
		l.extra += extra
	}

	l.Began = written
	l.Percent = 100
	l.Requests = int(l.extra)
	return l, l.Requests >= minChanged && l.missing >= minMissed
}

// isReplacedBy reports whether another route has had about the missing successes, and none before the write.
func (l *lostRoute) isReplacedBy(other *routeSummary) bool {
	gained := float64(other.all.ok)
	return other.firstOK >= l.Began.Unix() && gained >= l.missing/2 && gained <= 2*l.missing
}
