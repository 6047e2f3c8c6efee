// Package harm judges from the traffic metrics whether a service's users suffer now, and whether a service works again.
// It keeps no state, so every control plane comes to the same verdicts. The rules are in docs/production/alerts.md.
package harm

import (
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodereport"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
)

// Kind is how a service harms its users.
type Kind int

const (
	// Failing means 5xx responses.
	Failing Kind = iota + 1
	// Hanging means requests that time out, or stay unanswered far longer than is usual.
	Hanging
	// Refusing means that a service that worked now responds to its clients with 4xx.
	Refusing
)

// Verdict describes the latest requests of a service that harms its users.
type Verdict struct {
	Kind Kind
	// Percent of Requests were harmed.
	Percent, Requests int
	// EachMinute means that Percent is the least of the last minutes' shares.
	EachMinute bool
	// Tentative means that the requests may be long polls, which end within a minute. It needs a second look.
	Tentative bool
	// Status is that of the latest errors, or its class as in traffic.Cell. It is 0 for Hanging.
	Status uint32
	// Unreachable means that tries got no response from the backend.
	Unreachable bool
}

// Evidence is what Judge reads.
type Evidence struct {
	Traffic *traffic.Store
	// Stalled has the current reports of all nodes.
	Stalled []nodereport.Stalled
	// MayWait reports whether the operator has said that a service's unanswered requests are normal.
	MayWait func(service string) bool
}

// Report is the state of all services at one time.
type Report struct {
	// Verdicts is by service ID, and has only the services that harm their users.
	Verdicts map[string]Verdict

	summaries map[string]*summary
	mayWait   func(service string) bool
}

// Judge reads the last minutes of all services, and the last hour of those for which that may matter.
func Judge(e Evidence) *Report {
	now := time.Now()
	r := &Report{Verdicts: map[string]Verdict{}, summaries: summarize(e.Traffic, e.Stalled, now), mayWait: e.MayWait}

	suspects := map[string]*service{}
	for id, s := range r.summaries {
		if s.isSuspect() {
			suspects[id] = newService(s.hasWaits() && !e.MayWait(id))
		}
	}
	for _, s := range e.Stalled {
		if suspect := suspects[s.Service]; suspect != nil {
			suspect.addStalled(s)
		}
	}

	for _, period := range []time.Duration{window, traffic.MaxWindow} {
		wanted := func(id string) bool { return suspects[id] != nil && r.summaries[id].periodToRead() == period }
		e.Traffic.EachOf(wanted, now.Add(-period), now.Add(time.Second), func(start time.Time, c *traffic.Cell) {
			suspects[c.Service].add(start, c)
		})
	}

	for id, s := range suspects {
		if v := s.judge(now); v.Kind != 0 {
			r.Verdicts[id] = v
		}
	}
	return r
}

// judge returns the worst verdict, or the zero value.
func (s *service) judge(now time.Time) Verdict {
	worst := judgeErrors(s.intervals, now)
	for _, v := range s.judgeHangs(now) {
		if v.Percent > worst.Percent {
			worst = v
		}
	}

	if worst.Kind != 0 {
		return worst
	}
	return judgeRefusals(s.intervals, now)
}
