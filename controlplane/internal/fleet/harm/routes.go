package harm

import (
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

// outagePercent of a route's requests must be lost for a verdict of its own.
const outagePercent = 100 * lossesPerSuccess / (lossesPerSuccess + 1)

// mayHaveLost reports whether the history of a route is worth reading: most of its requests are lost, and another route works.
func (s *serviceSummary) mayHaveLost(route *routeSummary) bool {
	if !route.isSingle() || s.all.ok == route.all.ok {
		return false
	}
	if s.latest.ok == 0 && s.latest.lost() >= minChanged { // the whole service is down
		return false
	}

	if route.stalled >= minChanged {
		return true
	}
	if route.all.lost() == route.all.refused && route.all.ok == 0 { // only a scanner may know it
		return false
	}
	for _, t := range []tally{route.all, route.recent, route.latest} {
		if t.lost() > lossesPerSuccess*t.proxied() {
			return route.all.lost() >= minChanged
		}
	}
	return false
}

// isSingle reports whether the summary is that of one route.
func (s *routeSummary) isSingle() bool { return s.id != "" && s.id != traffic.Overflow }

// attribute sets Verdicts, so that each harm is reported once: for its routes if the service mostly works, and
// otherwise for the service.
func (r *Report) attribute(verdicts map[Subject]Verdict, histories map[Subject]*history) {
	unread := map[Subject]*history{}
	for subject := range verdicts {
		if service := (Subject{Service: subject.Service}); histories[service] == nil {
			histories[service] = &history{}
			unread[service] = histories[service]
		}
	}
	r.read(window, unread)

	outages := map[string][]*Verdict{}
	for subject, v := range verdicts {
		if subject.Route != "" && v.isOutage(histories[subject], histories[Subject{Service: subject.Service}], r.now) {
			outages[subject.Service] = append(outages[subject.Service], &v)
			r.Verdicts = append(r.Verdicts, v)
		}
	}

	for subject, v := range verdicts {
		if subject.Route != "" || v.isExplainedBy(outages[subject.Service], histories, r.now) {
			continue
		}

		if route := r.services[subject.Service].mainRoute(&v); route != nil {
			if route.outages.hasEnded() { // the service's share takes minutes to fall
				continue
			}
			v.MainRoute = route.id
		}
		r.Verdicts = append(r.Verdicts, v)
	}
}

// outageFinder finds the times in which a route had no success for long enough for a verdict.
type outageFinder struct {
	// losses counts the failed and abandoned requests since the last success, and since is the time of the first.
	losses int
	since  int64
	found  bool
}

func (f *outageFinder) add(at int64, t *tally) {
	lost := t.harmed() + t.abandoned
	if lost == 0 && t.ok == 0 {
		return
	}
	if t.ok > 0 {
		f.losses = 0
	}
	if f.losses == 0 {
		f.since = at
	}

	f.losses += lost
	hasLasted := time.Duration(at-f.since)*time.Second >= minDuration
	f.found = f.found || (f.losses >= minChanged && hasLasted)
}

// hasEnded reports whether there was an outage, and the last requests have succeeded.
func (f *outageFinder) hasEnded() bool { return f.found && f.losses == 0 }

// isOutage reports whether a route has lost most of its requests at a time when its service has mostly worked.
func (v *Verdict) isOutage(route, service *history, now time.Time) bool {
	from := v.startInWindow(now)
	own := sumBetween(route.intervals, from, now)
	lost := v.lossesIn(&own)
	if v.Tentative {
		lost += v.Requests
	}
	isMostlyLost := v.Percent >= outagePercent || lost > lossesPerSuccess*own.ok // Percent may count 4xx responses too
	if v.EachMinute || lost < minChanged || !isMostlyLost {
		return false
	}

	// The first interval also has earlier requests. After the route's last request, the service may have been repaired.
	end := now
	if !v.Tentative {
		end = route.intervals[len(route.intervals)-1].start
	}
	meanwhile := sumBetween(service.intervals, from.Add(resolution), end)
	if v.Kind == Refusing {
		return meanwhile.ok > lost
	}
	return meanwhile.proxied() > max(lost, v.lossesIn(&meanwhile))
}

// startInWindow returns the start of the part of a verdict that every history has.
func (v *Verdict) startInWindow(now time.Time) time.Time {
	return now.Add(-min(window, now.Sub(v.Began)))
}

// isExplainedBy reports whether most of the requests of a service's verdict are those of the outages of its routes.
func (v *Verdict) isExplainedBy(outages []*Verdict, histories map[Subject]*history, now time.Time) bool {
	explained := 0
	for _, outage := range outages {
		if outage.Young && !v.Young {
			continue
		}
		if outage.Tentative && v.Tentative {
			return true
		}

		t := sumBetween(histories[outage.Subject].intervals, v.startInWindow(now), now)
		explained += v.lossesIn(&t)
	}

	all := sumBetween(histories[v.Subject].intervals, v.startInWindow(now), now)
	return 2*explained > v.lossesIn(&all)
}

// mainRoute returns the route for Verdict.MainRoute, or nil.
func (s *serviceSummary) mainRoute(v *Verdict) *routeSummary {
	total := v.lossesIn(&s.all)
	for _, route := range s.routes {
		own := v.lossesIn(&route.all)
		hasMost := own > lossesPerSuccess*(total-own)
		anotherWorks := s.latest.proxied() > route.latest.proxied()
		if route.isSingle() && hasMost && anotherWorks {
			return route
		}
	}
	return nil
}

// lossesIn counts the requests that may have the verdict's kind of harm.
func (v *Verdict) lossesIn(t *tally) int {
	if v.Kind == Refusing {
		return t.refused
	}
	if v.Kind == Hanging {
		return t.failed + max(t.unanswered, t.abandoned)
	}
	return t.harmed()
}
