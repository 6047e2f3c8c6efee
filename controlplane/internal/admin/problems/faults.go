package problems

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/harm"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
)

const (
	// WarningHarm is the least Fault.Harm.
	WarningHarm = failingError
	// ErrorHarm is the greatest Fault.Harm.
	ErrorHarm = 100
)

// holdTimes is how long a fault of each class must last. A lastingFault outlasts the 90 s for which one failed call is listed.
var holdTimes = map[class]time.Duration{
	fault:        30 * time.Second,
	lastingFault: 2 * time.Minute,
	targetFault:  5 * time.Minute,
	chronicFault: 15 * time.Minute,
}

// Fault is a failure of the running gateway that alerts report.
type Fault struct {
	Problem
	// Key stays the same while the fault lasts, on every control plane. See KeyOf.
	Key string
	// Hold is how long the fault must last before it is reported.
	Hold time.Duration
	// Harm is the percentage of a service's requests that suffer. For other faults, it follows the severity.
	Harm int
	// Explained means that another fault covers this one, as a failing service covers its targets. Hold begins only
	// once the fault is no longer explained.
	Explained bool
	// Tentative means that the fault must not join a message before its Hold has passed.
	Tentative bool
	// Hang means that a failing service's requests stay unanswered.
	Hang bool
}

// Round is the result of one background check.
type Round struct {
	// Faults has one fault for each key, errors first.
	Faults []Fault
	// Outcome says what has become of a fault that is not among them. It must be given the Key, Check, Entity and Hang.
	Outcome func(*Fault) Outcome
}

// IsStoreOutage reports whether the fault is that this control plane cannot write its store.
func (f *Fault) IsStoreOutage() bool { return check(f.Check) == storeUnwritable }

// HasFailedRequests reports whether the fault is that a service's requests get 5xx.
func (f *Fault) HasFailedRequests() bool { return check(f.Check) == failingService && !f.Hang }

// KeyOf returns the check with which the keys of a check's faults start. Two checks that share it are one fault.
func KeyOf(name string) string {
	switch check(name) {
	case certificateExpired:
		return string(certificateExpiring)
	case abortedRequests: // earlier releases posted a hang as that
		return string(failingService)
	}
	return name
}

// HarmOf returns the Harm of a fault of which only the severity is known.
func HarmOf(severity string) int {
	if severity == Error {
		return ErrorHarm
	}
	return WarningHarm
}

// findFaults returns the faults among the problems, and those of the services.
func (c *Checker) findFaults(ctx context.Context, list []*Problem) (Round, error) {
	nodes := c.o.Nodes()
	services := harm.Judge(harm.Evidence{Traffic: c.o.Traffic, Stalled: stalledRequests(nodes), MayWait: c.mayWait})

	var faults []Fault
	err := c.viewSnapshot(ctx, func(q *search) {
		faults = q.serviceFaults(services)
		failing := q.failingUpstreams(faults)

		for _, p := range list {
			f := Fault{Problem: *p, Key: p.faultKey(), Hold: holdTimes[checks[check(p.Check)].class], Harm: HarmOf(p.Severity)}
			if f.Hold == 0 || p.isRoutine() {
				continue
			}
			f.Explained = p.target != "" && failing[p.Entity.ID]
			faults = append(faults, f)
		}
	})
	if err != nil {
		return Round{}, err
	}

	evidence := &recovery{checker: c, nodes: nodes, services: services}
	return Round{Faults: worstByKey(faults), Outcome: evidence.outcome}, nil
}

// worstByKey sorts faults, and keeps the first of each key.
func worstByKey(faults []Fault) []Fault {
	slices.SortStableFunc(faults, func(a, b Fault) int { return compareProblems(&a.Problem, &b.Problem) })

	seen := map[string]bool{}
	return slices.DeleteFunc(faults, func(f Fault) bool {
		repeated := seen[f.Key]
		seen[f.Key] = true
		return repeated
	})
}

// faultKey returns Fault.Key. It omits the ID of a node, because nodes are replaced, and because a problem that
// several nodes share names only the first of them.
func (p *Problem) faultKey() string {
	if p.Entity.Kind == kindNodes || p.Entity.Kind == kindControlPlanes {
		return KeyOf(p.Check) + "/" + p.Entity.Kind
	}
	return KeyOf(p.Check) + "/" + p.Entity.Kind + "/" + p.Entity.ID + "/" + p.target
}

// isRoutine is true for a node that has vanished while others are connected, since autoscalers kill nodes.
func (p *Problem) isRoutine() bool { return check(p.Check) == nodeDisconnected && p.Severity != Error }

func connectedNodes(nodes []*nodelist.NodeInfo) []*nodelist.NodeInfo {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *nodelist.NodeInfo) bool { return !n.Connected() })
}
