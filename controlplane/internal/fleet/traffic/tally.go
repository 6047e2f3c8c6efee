package traffic

import "github.com/sluice-gateway/sluice/shared/cluster/failures"

// Tally counts the requests of one service or route.
type Tally struct {
	Requests, ClientErrors, ServerErrors uint64
	// Failed is as in Cell.Failed.
	Failed uint64

	// step is the index of the last step that had requests. The other two fields count that step alone.
	step                     int64
	stepRequests, stepFailed uint64
}

// FailureRate returns the share of the requests that have failed.
func (t Tally) FailureRate() float64 {
	return round(float64(t.Failed) / float64(max(1, t.Requests)))
}

// LastFailureRate is Stats.LastFailureRate.
func (t Tally) LastFailureRate() float64 {
	return round(float64(t.stepFailed) / float64(max(1, t.stepRequests)))
}

// add takes cells in the order of their steps.
func (t *Tally) add(step int64, c *Cell) {
	for _, status := range c.Statuses {
		if status.N > 0 && step != t.step {
			t.step = step
			t.stepRequests = 0
			t.stepFailed = 0
		}

		n := uint64(status.N)
		t.Requests += n
		t.stepRequests += n
		switch {
		case status.Of == 4 || status.Of/100 == 4:
			t.ClientErrors += n
		case failures.IsServerError(int(status.Of)):
			t.ServerErrors += n
		}
	}

	failed := c.Failed()
	t.Failed += failed
	t.stepFailed += failed
}

// Tallies holds the requests of all services or of all routes.
type Tallies struct {
	ByID map[string]Tally
	// End is the end of the window, in Unix seconds.
	End int64
	// Blurred means that the seconds before End have been merged with later ones.
	Blurred bool
	// Uncounted means that some requests were summed up with others, so that one that ByID lacks may have had requests.
	Uncounted bool
}

// Tally is Query without a limit on the number of services or routes, which q.By chooses between. It omits
// latencies, and sums a route's requests over its backends. Its error is an *Error.
func (s *Store) Tally(q Query) (*Tallies, error) {
	if err := q.normalize(); err != nil {
		return nil, err
	}

	window := &Result{Step: int64(q.Step.Seconds())}
	parts, keys, _ := s.collectBuckets(&q, window)
	out := &Tallies{ByID: map[string]Tally{}, End: window.To, Blurred: window.To < window.Fine}

	var c Cell
	for _, p := range parts {
		eachCell(p.cells, func(key uint32, body []byte) {
			k := &keys[key]
			if k.Workspace != Overflow && !q.matches(k) {
				return
			}

			id := k.Route
			if q.By == ByService {
				id = k.Service
			}
			if id == "" || id == Overflow {
				out.Uncounted = out.Uncounted || k.Route == Overflow
				return
			}

			decodeCell(body, &c)
			t := out.ByID[id]
			t.add((p.start-window.From)/window.Step, &c)
			out.ByID[id] = t
		})
	}
	return out, nil
}
