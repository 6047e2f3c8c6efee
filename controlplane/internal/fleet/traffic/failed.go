package traffic

import "github.com/sluice-gateway/sluice/shared/cluster/failures"

// EachFailed calls fn with the failed requests of each status, as package failures defines them. All reports and alerts
// count these. A rollout's gate also counts configured errors, because the staged change may be what configures them.
func (c *Cell) EachFailed(fn func(status Count)) {
	report := func(status, requests uint32) {
		if n := failures.Count(int(status), requests, countOf(c.Configured, status)); n > 0 {
			fn(Count{status, n})
		}
	}

	for _, status := range c.Statuses {
		report(status.Of, status.N+countOf(c.Failures, status.Of))
	}
	for _, failure := range c.Failures {
		if countOf(c.Statuses, failure.Of) == 0 {
			report(failure.Of, failure.N)
		}
	}
}

// Failed is the sum of EachFailed.
func (c *Cell) Failed() (n uint64) {
	c.EachFailed(func(status Count) { n += uint64(status.N) })
	return n
}

func countOf(list []Count, of uint32) (n uint32) {
	for _, c := range list {
		if c.Of == of {
			n += c.N
		}
	}
	return n
}
