package alerts

import (
	"maps"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/problems"
)

const (
	// endAfter is how long a fault must be gone before it has ended.
	endAfter = 2 * time.Minute
	// flapWindow is how long after its end a fault that returns counts as flapping. It must then be gone for as long.
	flapWindow = 30 * time.Minute
	// slack keeps a round that comes slightly early from adding a whole interval to a wait.
	slack = problems.MonitorInterval / 3
	// nextRound is how early a change may join a message that is posted anyway. What happens at once can fall
	// into two rounds.
	nextRound = problems.MonitorInterval + slack
)

// tracker debounces faults: it knows for how long each has been present or absent. The zero value is ready.
type tracker struct {
	// started is the time of the first round. Nothing is known about earlier times.
	started time.Time
	present []sighting
	// lastSeen is by key, and omits faults that have been gone for flapWindow.
	lastSeen map[string]time.Time
}

// sighting is a fault that every round has found since some time.
type sighting struct {
	problems.Fault
	since time.Time
}

// change is the beginning or the end of a fault, of which the receiver has not been told.
type change struct {
	key    string
	record record
	// fault is nil for an end.
	fault *problems.Fault
	// due means that the change is worth a message. Others only join one.
	due bool
}

func (t *tracker) observe(now time.Time, faults []problems.Fault) {
	if t.started.IsZero() {
		t.started = now
		t.lastSeen = map[string]time.Time{}
	}

	since := map[string]time.Time{}
	for i := range t.present {
		since[t.present[i].Key] = t.present[i].since
	}

	t.present = nil
	for _, f := range faults {
		first, continues := since[f.Key]
		if !continues {
			first = now
		}
		t.present = append(t.present, sighting{f, first})
		t.lastSeen[f.Key] = now
	}

	maps.DeleteFunc(t.lastSeen, func(_ string, seen time.Time) bool { return now.Sub(seen) > flapWindow })
}

// changes returns the beginnings, errors first, and then the ends.
func (t *tracker) changes(now time.Time, told ledger) []change {
	return append(t.beginnings(now, told), t.ends(now, told)...)
}

func (t *tracker) beginnings(now time.Time, told ledger) (list []change) {
	for i := range t.present {
		s := &t.present[i]
		before, known := told[s.Key]
		if known && before.EndedAt.IsZero() {
			continue
		}

		left := s.Hold - now.Sub(s.since)
		// What a new process finds may be old, and goes into one summary. An outage of the store must await its rank.
		inherited := s.since.Sub(t.started) <= nextRound && now.After(s.since) && !s.IsStoreOutage()
		if left > nextRound && !inherited {
			continue
		}

		r := recordOf(&s.Problem)
		r.Flapping = known && now.Sub(before.EndedAt) < flapWindow
		list = append(list, change{key: s.Key, record: r, fault: &s.Fault, due: left <= slack})
	}
	return list
}

func (t *tracker) ends(now time.Time, told ledger) (list []change) {
	for _, key := range slices.Sorted(maps.Keys(told)) {
		r := told[key]
		if !r.EndedAt.IsZero() {
			continue
		}

		seen, known := t.lastSeen[key]
		if !known {
			seen = t.started.Add(problems.TimeToReappear(r.Check))
		}
		wait := endAfter
		if r.Flapping {
			wait = flapWindow
		}

		if left := wait - now.Sub(seen); left <= nextRound {
			list = append(list, change{key: key, record: r, due: left <= slack})
		}
	}
	return list
}
