package gate

// Load balancers pin clients to nodes, so nodes differ even without a change: one client with an
// expired key gives its node a high rate of 401 responses. Traffic from before the change reveals such
// differences.

// PastSeconds are the lengths in seconds of the periods in Trial.Past. The short periods detect a
// client that began to fail just before the change.
var PastSeconds = [...]int{120, 20, 5}

// OpeningSeconds is the length of Trial.Opening.
const OpeningSeconds = 5

// Period is the traffic of the staged nodes and of the others over some time.
type Period struct{ Staged, Others Sample }

// pastMetric is one metric over a Period before the change, for the staged nodes (own) and the others.
// It is zero if there is no history.
type pastMetric struct {
	own, others proportion
	period      *Period
}

// metricBeforeChange returns a metric over the longest past period that is statistically consistent
// with the time just before the change.
func (t *Trial) metricBeforeChange(metric func(*Sample) proportion) (p pastMetric) {
	for i := range t.Past {
		period := &t.Past[i]
		next := pastMetric{metric(&period.Staged), metric(&period.Others), period}
		if i == 0 || next.own.differsNotably(p.own) || next.others.differsNotably(p.others) ||
			next.stagedTrafficShare().differsNotably(p.stagedTrafficShare()) {
			p = next
		}
	}
	return p
}

// stagedTrafficShare returns the proportion of all requests that went to the staged nodes.
func (p pastMetric) stagedTrafficShare() proportion {
	return proportion{p.own.total, p.own.total + p.others.total}
}

// projectCurrentRate estimates the failures that the staged nodes would have without the change (difference in
// differences). It takes their past rate and worsens it by as much as the other nodes have worsened
// since.
func (p pastMetric) projectCurrentRate(others proportion) proportion {
	successes := 1 - p.own.rate()
	if others.rate() > p.others.rate() {
		successes *= (1 - others.rate()) / (1 - p.others.rate())
	}
	return proportion{(1 - successes) * p.own.total, p.own.total}
}

// doubleOdds returns the failure rate that results if the failing clients send twice as many requests.
func doubleOdds(rate float64) float64 { return 2 * rate / (1 + rate) }
