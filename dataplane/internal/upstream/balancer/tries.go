package balancer

import (
	"sync/atomic"
	"time"
)

// triesMinutes is for how many minutes tries are remembered, including the current one.
const triesMinutes = 5

// An address stays down once its tries have failed in downFailures different seconds, the first and last of which
// are downSeconds apart. Neither a restart nor the quick retries of one request reach that.
const (
	downFailures = 3
	downSeconds  = 60
)

// tryLog records an address's recent tries, with or without health checks. It is only reported, and never affects
// balancing. Concurrent updates may lose a few tries at the start of a minute.
type tryLog struct {
	minutes [triesMinutes]tryCounts
	// failure is nil if the last try got a response.
	failure atomic.Pointer[tryFailure]
}

type tryCounts struct {
	minute        atomic.Int64 // since the Unix epoch
	total, failed atomic.Uint32
}

// tryFailure is a run of tries without a response. Times are in Unix seconds.
type tryFailure struct {
	since, last int64
	outcome     Outcome
	// count is the number of seconds in which a try failed.
	count int
}

// staysDown reports whether the run is long enough to tell operators. f may be nil.
func (f *tryFailure) staysDown() bool {
	return f != nil && f.count >= downFailures && f.last-f.since >= downSeconds
}

// isCurrent reports whether the run is recent enough to tell anything. f may be nil.
func (f *tryFailure) isCurrent(now int64) bool {
	return f != nil && now/60-f.last/60 < triesMinutes
}

func (f *tryFailure) cause() string {
	if f.outcome == TimedOut {
		return "timed out"
	}
	return "the connection failed"
}

// Tries describes the tries of a target in the last 5 minutes.
type Tries struct {
	Total uint64 `json:"total"`
	// Failed counts those with no response, or with a 5xx.
	Failed uint64 `json:"failed"`
	// FailingSince is the Unix time since which no address has responded, or 0. Error is the last failure.
	FailingSince int64  `json:"failing_since,omitempty"`
	Error        string `json:"error,omitempty"`

	// staysDown is set if every address stays down.
	staysDown bool
}

// recordTry records a try that has just ended. It logs once that an address stays down, and once that it responds again.
func (u *Upstream) recordTry(s *addressState, o Outcome, status int) {
	now := time.Now().Unix()
	s.tries.count(o, status, now)
	if o == Responded {
		ended := s.tries.endFailure()
		if ended.staysDown() {
			u.group.b.log.Info("target responds again", "upstream", u.Entity.Name, "target", s.key.target, "address", s.address)
		}
		return
	}
	before, after := s.tries.extendFailure(o, now)
	if after.staysDown() && !before.staysDown() {
		length := time.Duration(after.last-after.since) * time.Second
		u.group.b.log.Warn("target is not responding",
			"upstream", u.Entity.Name, "target", s.key.target, "address", s.address, "detail", after.cause(), "for", length.String())
	}
}

// count counts a try that ended at a Unix time.
func (l *tryLog) count(o Outcome, status int, second int64) {
	minute := second / 60
	c := &l.minutes[minute%triesMinutes]
	if old := c.minute.Load(); old != minute && c.minute.CompareAndSwap(old, minute) {
		c.total.Store(0)
		c.failed.Store(0)
	}
	c.total.Add(1)
	if o != Responded || status >= 500 {
		c.failed.Add(1)
	}
}

// extendFailure adds a try to the run of failures, or starts one. It returns the run before and after that.
func (l *tryLog) extendFailure(o Outcome, now int64) (before, after *tryFailure) {
	for {
		before = l.failure.Load()
		after = &tryFailure{since: now, last: now, count: 1}
		if before.isCurrent(now) {
			*after = *before
		}
		after.outcome = o
		if now > after.last {
			after.last = now
			after.count++
		}
		if l.failure.CompareAndSwap(before, after) {
			return before, after
		}
	}
}

// endFailure ends the run of failures and returns it, or nil.
func (l *tryLog) endFailure() *tryFailure {
	if l.failure.Load() == nil {
		return nil // avoid writing to memory that all requests share
	}
	return l.failure.Swap(nil)
}

// currentFailure returns nil if the last try got a response, or is too old to tell anything.
func (l *tryLog) currentFailure(now int64) *tryFailure {
	f := l.failure.Load()
	if !f.isCurrent(now) {
		return nil
	}
	return f
}

// tries sums up the target's addresses at a Unix time. The caller must hold Upstream.mu.
func (t *Target) tries(now int64) (out Tries) {
	var newest *tryFailure
	var failing, down int
	for _, a := range t.addresses {
		log := &a.state.tries
		for i := range log.minutes {
			if c := &log.minutes[i]; now/60-c.minute.Load() < triesMinutes {
				out.Total += uint64(c.total.Load())
				out.Failed += uint64(c.failed.Load())
			}
		}

		f := log.currentFailure(now)
		if f == nil {
			continue
		}
		failing++
		if f.staysDown() {
			down++
		}
		if newest == nil || f.since > newest.since {
			newest = f
		}
	}

	if newest == nil || failing < len(t.addresses) {
		return out
	}
	out.FailingSince = newest.since
	out.Error = newest.cause()
	out.staysDown = down == failing
	return out
}
