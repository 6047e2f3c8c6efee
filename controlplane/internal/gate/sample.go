package gate

import (
	"math"
	"net/http"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/traffic"
	"github.com/sluice-gateway/sluice/shared/sketch"
)

// Sample is the traffic of a group of nodes. The zero value is empty.
type Sample struct {
	total  counts
	routes map[Route]*counts
}

// Requests returns the size of the sample.
func (s *Sample) Requests() int { return int(s.total.requests) }

// Add adds what one node counted.
func (s *Sample) Add(c *traffic.Cell) {
	s.total.add(c)
	if t := s.route(c.Key); t != nil {
		t.add(c)
	}
}

// AddWaiting adds requests that have no response yet. They count only for latency, with their age
// as its lower bound (right censoring).
func (s *Sample) AddWaiting(k traffic.Key, age time.Duration, n uint32) {
	for _, t := range []*counts{&s.total, s.route(k)} {
		if t != nil {
			t.waiting += float64(n)
			t.latency[sketch.Bucket(age)] += uint64(n)
		}
	}
}

// route returns nil for traffic that is not counted by route.
func (s *Sample) route(k traffic.Key) *counts {
	if k.Route == "" || k.Route == traffic.Rest {
		return nil
	}
	if s.routes == nil {
		s.routes = map[Route]*counts{}
	}
	route := Route{ID: k.Route, Workspace: k.Workspace}
	if s.routes[route] == nil {
		s.routes[route] = &counts{}
	}
	return s.routes[route]
}

type counts struct {
	// requests have ended, and waiting ones have not.
	requests, serverErrors, noRoute, denied, waiting float64
	latency                                          sketch.Counts
}

func (t *counts) add(c *traffic.Cell) {
	for _, status := range c.Statuses {
		n := float64(status.N)
		t.requests += n
		switch code := status.Of; {
		case code == 5 || code/100 == 5:
			t.serverErrors += n
		case code == http.StatusUnauthorized || code == http.StatusForbidden:
			t.denied += n
		case code == http.StatusNotFound && (c.Route == "" || c.Route == traffic.Rest): // Rest may include unmatched requests
			t.noRoute += n
		}
	}
	for _, bucket := range c.Total {
		t.latency[bucket.Of] += uint64(bucket.N)
	}
}

// p99 is in milliseconds.
func (t *counts) p99() float64 { return float64(t.latency.Quantile(0.99).Microseconds()) / 1000 }

func (t *counts) slowerThan(ms float64) share {
	s := share{of: float64(t.latency.Total())}
	for _, n := range t.latency[sketch.Bucket(time.Duration(ms*float64(time.Millisecond)))+1:] {
		s.bad += float64(n)
	}
	return s
}

// share is a binomial observation.
type share struct{ bad, of float64 }

func (s share) rate() float64 { return s.bad / max(1, s.of) }

func (s share) logLikelihood() float64 {
	if s.bad == 0 || s.bad == s.of {
		return 0
	}
	return s.bad*math.Log(s.rate()) + (s.of-s.bad)*math.Log1p(-s.rate())
}

// evidenceAbove is a one-sided G-test: the log-likelihood ratio of s having a higher rate than
// baseline, against both having the same. Chance exceeds x with a probability of about e^-x or less.
func (s share) evidenceAbove(baseline share) float64 {
	if s.rate() <= baseline.rate() {
		return 0
	}
	return s.logLikelihood() + baseline.logLikelihood() - share{s.bad + baseline.bad, s.of + baseline.of}.logLikelihood()
}
