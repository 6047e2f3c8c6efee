// Package traffic turns each request into a sample of the traffic metrics, which package counters keeps.
package traffic

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/cluster/failures"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	// maxQuickUpload is the size in bytes of a request body that even a slow client sends within seconds.
	maxQuickUpload = 256 << 10
	// noticeableWait is the shortest wait for the upstream at which a timed-out attempt marks its request as TimedOut, even if a retry succeeded.
	noticeableWait = 2 * time.Second
)

// Meter counts a node's requests. It is safe for concurrent use.
type Meter struct {
	// Counters is nil if traffic metrics are disabled.
	Counters *counters.Set

	// unmatched refers to the traffic counters for requests that match no route.
	unmatched counters.Ref
	// workers counts the Trackers created, to give each a worker number.
	workers atomic.Uint32
}

// Tracker follows the successive requests of one exchange.
type Tracker struct {
	// worker selects the counter shard. A Tracker usually stays on one CPU.
	worker uint32
	// slot shows the request as pending in the traffic metrics until its response begins. It is nil
	// until a request has been routed.
	slot *counters.Slot
	// series is the route's counter series, or nil if it has none yet. It is loaded during routing,
	// while the route is in the CPU cache.
	series *counters.Series
	// opened is set once Meter.Open has counted the request.
	opened bool
}

// EndPending stops showing the request as pending.
func (t *Tracker) EndPending() { t.slot.End() }

// Reset prepares t for the next request.
func (t *Tracker) Reset() {
	t.slot.End()
	t.series = nil
	t.opened = false
}

// NewTracker returns the Tracker of a new exchange.
func (m *Meter) NewTracker() Tracker { return Tracker{worker: m.workers.Add(1)} }

// SetRoute loads the series of the request's route.
func (m *Meter) SetRoute(t *Tracker, route *plan.Route) {
	if m.Counters != nil {
		t.series = m.Counters.Cached(&route.Counters)
	}
}

// BeginPending records in the traffic metrics that a routed request is waiting for its response.
func (m *Meter) BeginPending(t *Tracker, x *pdk.Exchange, route *plan.Route) {
	set := m.Counters
	if set == nil {
		return
	}
	if t.series == nil {
		t.series = set.Series(&route.Counters, counterKey(x))
	}
	if t.slot == nil {
		t.slot = set.NewSlot()
	}
	t.slot.Begin(t.series, x.Start, isStreaming(x))
}

// isStreaming reports whether the response may have to wait for the client, or for an event.
func isStreaming(x *pdk.Exchange) bool {
	length := x.Request.ContentLength
	return length < 0 || length > maxQuickUpload || x.IsGRPC() || x.Request.IsStream()
}

// Open counts the backend's acceptance of a tunnel or a stream as a success now, because Record may follow only after weeks.
func (m *Meter) Open(t *Tracker, x *pdk.Exchange, route *plan.Route) {
	if m.Counters == nil || !isFromBackend(x) {
		return
	}

	t.opened = true
	m.Counters.Add(t.worker, m.seriesOf(x, route), &counters.Sample{Mark: counters.Opened})
}

// seriesOf returns the series of a route, or that of the unmatched requests if route is nil.
func (m *Meter) seriesOf(x *pdk.Exchange, route *plan.Route) *counters.Series {
	ref := &m.unmatched
	if route != nil {
		ref = &route.Counters
	}

	if series := m.Counters.Cached(ref); series != nil {
		return series
	}
	return m.Counters.Series(ref, counterKey(x))
}

// Record adds a finished exchange to the counters of its route, which may be nil, and of the consumer with an ID, which may be "".
func (m *Meter) Record(t *Tracker, x *pdk.Exchange, route *plan.Route, consumer string, failure int, stream bool) {
	if m.Counters == nil {
		return
	}

	series := t.series
	total := x.Done.Sub(x.Start)
	if series == nil || total >= counters.RefValidity {
		series = m.seriesOf(x, route)
	}

	sample := counters.Sample{
		Status:   x.Response.Status,
		Failure:  failure,
		In:       x.Request.Bytes,
		Out:      max(x.Response.Bytes, x.Response.Sent),
		Total:    total,
		Upstream: -1,
		Consumer: consumer,
	}
	if x.Response.Status == 101 || stream {
		sample.Total = -1 // the lifetime of a tunnel is not a latency
	}
	switch {
	case len(x.Tries) > 0:
		sample.Gateway = x.UpstreamSent.Sub(x.Start)
		sample.Upstream = x.UpstreamFirst.Sub(x.UpstreamSent)
	case x.Waited > 0:
		sample.Gateway = x.AccessDone.Sub(x.Start) - x.Waited
		sample.Upstream = x.Waited
	default:
		sample.Gateway = x.AccessDone.Sub(x.Start)
	}

	for i := range x.Tries {
		try := &x.Tries[i]
		if try.Err == "" || try.Code == respond.StatusClientClosed { // a client disconnect is not the target's fault
			continue
		}

		sample.Failed++
		if try.Err == "timeout" && x.UpstreamFirst.Sub(x.Tries[0].Start) >= noticeableWait {
			sample.Mark = counters.TimedOut
		}
	}

	succeeded := sample.Status < http.StatusBadRequest && failure == 0
	switch {
	case isConfigured(x):
		sample.Mark = counters.Configured
	case sample.Mark == counters.TimedOut:
	case t.opened:
		sample.Mark = counters.Closed
	case succeeded && !isFromBackend(x):
		sample.Mark = counters.Local
	}

	m.Counters.Add(t.worker, series, &sample)
}

// isFromBackend reports whether the backend has sent a response other than a 5xx, to the gateway or to a plugin that calls it.
// It has not for a cache hit, nor for a stale response that replaces an error.
func isFromBackend(x *pdk.Exchange) bool {
	if len(x.Tries) == 0 {
		return x.Waited > 0 || x.Relayed
	}

	for i := range x.Tries { // a hedged request may have been answered by any
		if x.Tries[i].Err == "" && x.Tries[i].Code < http.StatusInternalServerError {
			return true
		}
	}
	return false
}

// HasFailed returns pdk.Ending.Failed. failure is as in Record.
func HasFailed(x *pdk.Exchange, failure int) bool {
	var configured uint32
	if isConfigured(x) {
		configured = 1
	}
	return failures.Count(max(x.Response.Status, failure), 1, configured) > 0
}

// isConfigured reports whether a response says nothing about the health of its service.
func isConfigured(x *pdk.Exchange) bool {
	switch {
	case x.Ending.Configured:
		return true
	case x.Ending.Status == http.StatusTooManyRequests:
		return !x.Relayed // a rate limit
	}
	return x.Response.Status < http.StatusBadRequest && x.Request.IsCORSPreflight() // a preflight succeeds even if all authentication fails
}

// CountTLSFailure counts a TLS connection that ended before its first request.
func (m *Meter) CountTLSFailure() {
	if set := m.Counters; set != nil {
		set.AddTLSFailure(set.Series(&m.unmatched, counters.Key{}))
	}
}

func counterKey(x *pdk.Exchange) counters.Key {
	k := counters.Key{Workspace: x.Workspace}
	if x.Route != nil {
		k.Route = x.Route.ID
	}
	if x.Service != nil {
		k.Service = x.Service.ID
	} else if x.Route != nil && x.Route.Service != nil {
		k.Service = x.Route.Service.ID
	}
	return k
}
