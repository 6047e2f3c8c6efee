// Package mirror implements request mirroring, also called traffic shadowing, like nginx's mirror directive.
//
// Terms:
//   - A mirror is a service that gets a percentage of a route's requests, in addition to the route's own service. Its responses are discarded.
//   - A copy is the snapshot of one upstream request that is sent to the mirrors. Those that get its credentials share one, and all others another.
//   - An exchange is a request and its response, a [pdk.Exchange]. The copy is sent to each mirror in an exchange of its own.
//
// A copy never delays or fails its request. At a limit, it is dropped: it is not sent, and a metric counts the reason.
package mirror

import (
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/background"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/clock"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// The bounds of mirroring; see docs/production/limits.md.
const (
	// MaxInFlight is the default and the upper bound of proxy.Options.MaxMirrors.
	MaxInFlight = 1024
	// maxMirrorBody is the size of the largest request body that is mirrored.
	maxMirrorBody = 1 << 20
	// mirrorTimeout limits a mirrored request, whatever the timeouts of its service.
	mirrorTimeout = time.Minute
	// maxMirrorResponse is how much of a mirror's response is read to keep its connection reusable.
	maxMirrorResponse = 1 << 20
)

// mirrorResult is the outcome of one copy of a request.
type mirrorResult int

const (
	mirrorResponded mirrorResult = iota
	mirrorFailed
	droppedConcurrency
	droppedMemory
	droppedBodySize
	droppedIncomplete
	droppedUnavailable
)

// mirrorResultLabels are the values of the metric's label "result".
var mirrorResultLabels = [...]string{
	"responded", "failed", "dropped_concurrency", "dropped_memory", "dropped_body_size", "dropped_incomplete", "dropped_unavailable",
}

// Pool runs a node's mirrored requests and limits their number. It is safe for concurrent use.
type Pool struct {
	node    *forward.Node
	group   *background.Group
	slots   *background.Slots
	results [len(mirrorResultLabels)]atomic.Uint64
}

// NewPool returns a Pool that runs at most limit requests in group.
func NewPool(node *forward.Node, group *background.Group, limit int) *Pool {
	return &Pool{node: node, group: group, slots: background.NewSlots(limit)}
}

// Origin is what a copy needs to know of its request, besides the exchange.
type Origin struct {
	Plan *plan.Plan
	// Route must have rules.
	Route *plan.Route
	// Hops are the hop counts that the request arrived with, for loop detection.
	Hops loop.Hops
	// Plugins are those that apply to the request.
	Plugins []*plan.Instance
}

// AppendMetrics appends the metrics of request mirroring in the Prometheus text format.
func (m *Pool) AppendMetrics(b []byte) []byte {
	w := pdk.NewMetricWriter(b)
	w.Family("sluice_dataplane_mirrored_requests_total", "counter", "Copies of requests for mirrors, by result.")
	for i, result := range mirrorResultLabels {
		w.Label("result", result).Uint(m.results[i].Load())
	}

	w.Family("sluice_dataplane_mirrored_requests_active", "gauge", "Mirrored requests in flight.").Int(int64(m.slots.Active()))
	return w.Bytes()
}

// Start copies the request for the mirrors that sample it. The copies are sent once the upstream
// request has read the whole body.
func (m *Pool) Start(x *pdk.Exchange, from Origin) {
	var trusted, others []*plan.Service
	for _, mirror := range from.Route.Chain.Rules.Mirrors {
		if rand.Float64()*100 >= mirror.Entity.Percentage {
			continue // not sampled
		}
		if mirror.Service == nil {
			m.results[droppedUnavailable].Add(1)
			continue
		}
		if getsCredentials(mirror.Entity, from.Plugins) {
			trusted = append(trusted, mirror.Service)
		} else {
			others = append(others, mirror.Service)
		}
	}

	if len(trusted) > 0 {
		m.copyRequest(x, from, trusted, true)
	}
	if len(others) > 0 {
		m.copyRequest(x, from, others, false)
	}
}

// send sends a complete copy to each of its services in the background.
func (c *requestCopy) send() {
	pool := c.pool
	for _, s := range c.services {
		if !pool.slots.Acquire(s.Entity.ID) {
			pool.results[droppedConcurrency].Add(1)
			continue
		}
		c.users.Add(1)
		c.pool.group.Go(func() {
			result := c.sendTo(s)
			c.unref()
			pool.slots.Release(s.Entity.ID)
			pool.results[result].Add(1)
		})
	}
}

// sendTo makes one try at a service, with its balancer, TLS settings and timeouts but without plugins.
func (c *requestCopy) sendTo(s *plan.Service) mirrorResult {
	x := c.newExchange(s)
	defer x.Reset()

	x.Start = clock.Now()
	x.AccessDone = clock.Now()
	call := forward.Call{
		Node:      c.pool.node,
		Plan:      c.plan,
		Route:     &plan.Route{RouteConfig: plan.RouteConfig{Entity: c.route, Service: s}},
		Deadlines: forward.BackgroundDeadlines(c.pool.group.Context(), x, mirrorTimeout, 0),
	}
	defer call.Release()

	call.Run(x, nil)
	if x.Source != pdk.SourceUpstream {
		return mirrorFailed
	}
	if body := x.Response.Body; body != nil {
		_, _ = io.CopyN(io.Discard, body, maxMirrorResponse) // the status already shows that the request arrived
	}
	return mirrorResponded
}

// newExchange returns an exchange that sends the copy to a service.
func (c *requestCopy) newExchange(s *plan.Service) *pdk.Exchange {
	x := &pdk.Exchange{ID: c.id, Route: c.route, Service: s.Entity, Workspace: c.workspace, Consumer: c.consumer}
	q := &x.Request
	up := &x.Upstream
	q.Method = c.method
	q.Proto = c.proto
	q.Client = c.client
	q.Path = c.path
	q.RawQuery = c.query
	q.Buffered = c.body
	q.Header.CopyFrom(&c.header)
	q.Trailer.CopyFrom(&c.trailer)
	q.Trailer.DelFunc(func(f *pdk.Field) bool { return c.header.IsEdited(f.Name) })
	up.Scheme = s.Entity.Scheme()
	up.Host = s.Entity.Host
	up.Port = s.Entity.Port
	up.HostHeader = c.host
	up.OpenHost = c.openHost
	up.Method = c.method
	up.Path = c.path
	up.RawQuery = c.query
	up.HasQuery = c.query != ""
	up.HasRetries = true

	// The mirror's path replaces that of the request's service. For example, with the service at /v1 and the mirror at /shadow,
	// /v1/users becomes /shadow/users. A path outside /v1, as after a plugin's rewrite, is kept whole: /v10/users becomes /shadow/v10/users.
	if s.Base != c.base {
		rest, ok := strings.CutPrefix(c.path, strings.TrimSuffix(c.base, "/"))
		if !ok || (rest != "" && rest[0] != '/') {
			rest = c.path
		}
		up.Path = routing.UpstreamPath(&x.Text, s.Base, rest, "", false, false)
	}
	return x
}
