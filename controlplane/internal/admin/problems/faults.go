package problems

import (
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

const (
	// minServerErrors is how many 5xx responses of a reachable backend make a fault.
	minServerErrors = 5
	// unconfirmedHold outlasts the problem that one burst of requests causes.
	unconfirmedHold = 2 * trafficWindow
)

// holdTimes is how long a fault of each class must last. A lastingFault outlasts the 90 s for which one failed call is listed.
var holdTimes = map[class]time.Duration{fault: 30 * time.Second, lastingFault: 2 * time.Minute, chronicFault: 15 * time.Minute}

// Fault is a problem that alerts report.
type Fault struct {
	Problem
	// Key stays the same while the fault lasts, on every control plane.
	Key string
	// Hold is how long the fault must last before it is reported.
	Hold time.Duration
}

// IsStoreOutage reports whether the fault is that this control plane cannot write its store.
func (f *Fault) IsStoreOutage() bool { return check(f.Check) == storeUnwritable }

// IsFailingService reports whether the fault is that a service's requests get 5xx.
func (f *Fault) IsFailingService() bool { return check(f.Check) == failingService }

// TimeToReappear returns how long a new process may miss a fault of this kind, because it has no earlier traffic.
func TimeToReappear(kind string) time.Duration {
	if check(kind).readsTraffic() {
		return trafficWindow
	}
	return 0
}

func (c check) readsTraffic() bool {
	return c == failingService || c == refusingService || c == abortedRequests
}

// publishFaults passes the faults among the problems to Options.OnFaults, one for each key.
func (c *Checker) publishFaults(list []*Problem) {
	if c.o.OnFaults == nil {
		return
	}

	histories := trafficHistories(c.o.Traffic, list)
	listed := map[string]bool{}
	var faults []Fault
	for _, p := range list {
		f := Fault{Problem: *p, Key: p.faultKey(), Hold: holdTimes[checks[check(p.Check)].class]}
		history := histories[p.Entity.ID]
		var recent serviceTraffic
		if len(history) > 0 {
			recent = history[0]
		}
		if f.Hold == 0 || listed[f.Key] || !p.needsAttention(recent) {
			continue
		}

		if check(p.Check).readsTraffic() && !p.isConfirmedBy(history) {
			f.Hold = max(f.Hold, unconfirmedHold)
		}
		if f.IsFailingService() && recent.failedTries > 0 {
			f.Fix = "Start or repair the backend, or correct the service's host and port. " + f.Fix
		}
		listed[f.Key] = true
		faults = append(faults, f)
	}
	c.o.OnFaults(faults)
}

// faultKey omits the ID of a node, because nodes are replaced, and a problem of several names only the first.
func (p *Problem) faultKey() string {
	if p.Entity.Kind == kindNodes || p.Entity.Kind == kindControlPlanes {
		return p.Check + "/" + p.Entity.Kind
	}
	return p.Check + "/" + p.Entity.Kind + "/" + p.Entity.ID + "/" + p.target
}

// needsAttention is false for a problem that a normal day leaves in the list for minutes.
func (p *Problem) needsAttention(recent serviceTraffic) bool {
	switch check(p.Check) {
	case nodeDisconnected: // autoscalers kill nodes; it is an error when none is left
		return p.Severity == Error
	case failingService:
		failed, _ := recent.statuses.class(5)
		significant := recent.failedTries > 0 || p.serverErrors >= minServerErrors
		return significant && 100*failed > failingWarning*recent.requests
	case refusingService, abortedRequests:
		refused, _ := recent.statuses.class(4)
		return refused > 0 && 100*refused >= refusingPercent*recent.requests
	}
	return true
}

// isConfirmedBy reports whether a service's latest requests show the problem for longer than one interval. A quiet
// service keeps the problem of one request during a redeploy for minutes, although nothing says that it lasts.
func (p *Problem) isConfirmedBy(history []serviceTraffic) bool {
	for _, interval := range history {
		if !p.needsAttention(interval) {
			return false
		}
		if interval.age-history[0].age > MonitorInterval {
			return true
		}
	}
	return false
}

// serviceTraffic is a service's traffic in one MonitorInterval.
type serviceTraffic struct {
	// age is the time since the interval ended.
	age      time.Duration
	statuses statusCounts
	requests int
	// failedTries counts the tries that got no response from the backend.
	failedTries uint64
}

// trafficHistories returns the intervals with requests, newest first, of each service that has a traffic problem, by ID.
// They show a recovery long before the average of trafficWindow does.
func trafficHistories(metrics *traffic.Store, list []*Problem) map[string][]serviceTraffic {
	wanted := map[string]bool{}
	for _, p := range list {
		if check(p.Check).readsTraffic() {
			wanted[p.Entity.ID] = true
		}
	}

	histories := map[string][]serviceTraffic{}
	end := time.Now().Truncate(time.Second).Add(time.Second)
	for age := time.Duration(0); age < trafficWindow && len(wanted) > 0; age += MonitorInterval {
		sums := map[string]serviceTraffic{}
		metrics.Each(end.Add(-age-MonitorInterval), end.Add(-age), func(_ string, c *traffic.Cell) {
			if wanted[c.Service] && len(c.Statuses) > 0 {
				sums[c.Service] = sums[c.Service].plus(c)
			}
		})

		for id, sum := range sums {
			sum.age = age
			histories[id] = append(histories[id], sum)
		}
	}
	return histories
}

func (t serviceTraffic) plus(c *traffic.Cell) serviceTraffic {
	if t.statuses == nil {
		t.statuses = statusCounts{}
	}
	for _, status := range c.Statuses {
		t.statuses[status.Of] += int(status.N)
		t.requests += int(status.N)
	}
	t.failedTries += c.UpstreamErrs
	return t
}
