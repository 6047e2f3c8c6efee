package harm

import (
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/shared/sketch"
)

const (
	// window is how long a request says something about its service's present state.
	window = 5 * time.Minute
	// recoveryTime is how long a service must have worked to have recovered.
	recoveryTime = 2 * time.Minute
	// plentyOfErrors is the number of errors in the window from which judgeLatest needs no older intervals for its samples.
	plentyOfErrors = 4 * sampleErrors
)

// summary is a service's traffic in the window.
type summary struct {
	// latest covers minDuration, and recent covers recoveryTime.
	all, recent, latest tally
	// The times of the last requests of some kinds.
	lastOK, lastHarmed, lastAbandoned time.Time
	// stalled counts the waiting requests of the routes where one has waited for stallTime.
	stalled int
	// slowResponses counts the responses that took stallTime or longer.
	slowResponses int
}

func summarize(metrics *traffic.Store, stalled []nodereport.Stalled, now time.Time) map[string]*summary {
	summaries := map[string]*summary{}
	of := func(service string) *summary {
		if summaries[service] == nil {
			summaries[service] = &summary{}
		}
		return summaries[service]
	}

	hasService := func(id string) bool { return id != "" }
	metrics.EachOf(hasService, now.Add(-window), now.Add(time.Second), func(start time.Time, c *traffic.Cell) {
		s := of(c.Service)
		t := tallyOf(c)
		s.add(start, now.Sub(start), t)
		s.slowResponses += max(0, countWaits(c.Upstream, sketch.Bucket(stallTime), sketch.Buckets)-t.abandoned-t.harmed())
	})

	oldest := map[string]uint32{}
	for _, s := range stalled {
		oldest[s.Route] = max(oldest[s.Route], s.Seconds)
	}
	for _, s := range stalled {
		if time.Duration(oldest[s.Route])*time.Second >= stallTime {
			of(s.Service).stalled += int(s.Requests)
		}
	}
	return summaries
}

func (s *summary) add(start time.Time, age time.Duration, t tally) {
	s.all.add(t)
	if age <= recoveryTime {
		s.recent.add(t)
	}
	if age <= minDuration {
		s.latest.add(t)
	}

	if t.ok > 0 {
		s.lastOK = start
	}
	if t.harmed() > 0 {
		s.lastHarmed = start
	}
	if t.abandoned > 0 {
		s.lastAbandoned = start
	}
}

// isSuspect reports whether the service's history is worth reading.
func (s *summary) isSuspect() bool {
	for _, t := range []tally{s.all, s.latest} {
		t.unanswered += t.abandoned
		if t.isHarmedAbove(lastingPercent) || t.isMostlyRefused() {
			return true
		}
	}
	return s.stalled > 0
}

func (s *summary) hasWaits() bool { return s.all.abandoned+s.stalled > 0 }

// periodToRead returns how much of the service's history Judge reads. For a busy service that simply fails, the window
// is enough. That saves work when thousands of services fail at once.
func (s *summary) periodToRead() time.Duration {
	if s.all.harmed() >= plentyOfErrors && !s.hasWaits() && !s.latest.isMostlyRefused() {
		return window
	}
	return traffic.MaxWindow
}

// Succeeds reports whether a request to a service has succeeded in the last minutes.
func (r *Report) Succeeds(service string) bool {
	s := r.summaries[service]
	return s != nil && s.all.ok > 0
}

// MayHaveRecovered reports whether a service has successes, and no sign of trouble but what its clients may cause.
func (r *Report) MayHaveRecovered(service string) bool {
	if !r.Succeeds(service) {
		return false
	}

	s := r.summaries[service]
	if s.stalled > 0 && s.slowResponses == 0 && !r.mayWait(service) {
		return false
	}
	if s.recent.ok == 0 { // a quiet service is judged by its last request
		return s.lastOK.After(s.lastHarmed)
	}
	return !s.recent.isHarmedAbove(lastingPercent)
}

// HasRecovered reports whether successes show that a service has recovered from a kind of harm. Successful
// health checks are not enough while the other requests are still refused or abandoned.
func (r *Report) HasRecovered(service string, from Kind) bool {
	if !r.MayHaveRecovered(service) {
		return false
	}

	s := r.summaries[service]
	recent := s.recent
	switch from {
	case Refusing:
		return recent.refused <= recent.ok
	case Hanging:
		if recent.ok == 0 {
			return s.lastOK.After(s.lastAbandoned)
		}
		return 100*recent.abandoned <= latestPercent*(recent.ok+recent.abandoned) || r.mayWait(service)
	case Failing:
	}
	return true
}
