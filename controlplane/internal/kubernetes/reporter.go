package kubernetes

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// report is what a unit has to tell the cluster. It is immutable.
type report struct {
	source   graph.Ref
	statuses []graph.Status
	events   []graph.Event
	owned    []graph.Owned
	// translated holds the version of each status's object that the unit saw.
	translated []metav1.Object
	// revision is one that has the unit's entities. It was written at the time "at".
	revision uint64
	at       time.Time
	failure  error
}

// newReport returns nil if the unit has nothing to report.
func newReport(g *graph.Graph, u *graph.Unit, revision uint64) *report {
	r := &report{source: u.Source, statuses: u.Output.Statuses, events: EventsOf(u), owned: u.Output.Owned, revision: revision, at: time.Now()}
	r.failure = u.Problem()
	if len(r.statuses)+len(r.events)+len(r.owned) == 0 {
		return nil
	}
	for _, s := range r.statuses {
		r.translated = append(r.translated, g.Object(s.Object))
	}
	return r
}

// task is something to bring up to date in the cluster. Each kind of task has its own queue, so that
// thousands of routes do not delay an Event or the Service of a Gateway.
type task struct {
	queue           int
	object          graph.Ref
	reason, message string // of an Event
}

const (
	routeStatusQueue = iota
	otherStatusQueue
	eventQueue
	ownedQueue
	queueCount
)

func statusTask(ref graph.Ref) task {
	switch ref.Kind {
	case kinds.HTTPRoute.Kind, kinds.GRPCRoute.Kind, kinds.TLSRoute.Kind, kinds.Ingress.Kind, kinds.KongConsumer.Kind:
		return task{queue: routeStatusQueue, object: ref}
	}
	return task{queue: otherStatusQueue, object: ref}
}

func (r *report) tasks() (tasks []task) {
	if r == nil {
		return nil
	}
	for _, s := range r.statuses {
		tasks = append(tasks, statusTask(s.Object))
	}
	for _, e := range r.events {
		tasks = append(tasks, task{eventQueue, e.Object, e.Reason, e.Message})
	}
	for _, o := range r.owned {
		tasks = append(tasks, task{queue: ownedQueue, object: graph.Ref{Kind: o.Kind, Name: graph.NameOf(o.Object)}})
	}
	return tasks
}

// reporter writes statuses, Events and owned objects during one term of the leader. Its workers run apart
// from the writer, so a slow API server delays no change of the configuration.
type reporter struct {
	client       dynamic.Interface
	cache        *objectCache
	proxyService graph.Name
	log          hclog.Logger
	metrics      *metrics
	queues       [queueCount]workqueue.TypedRateLimitingInterface[task]
	workers      sync.WaitGroup

	mu sync.Mutex
	// reports is nil until the first update, which has every unit.
	reports map[string]*report
	// wanted maps each task to the units that ask for it.
	wanted map[task]map[string]struct{}
	fleet  fleet
	// fleetSince is when the first data plane connected, the last one left, or the term began.
	fleetSince time.Time
	// waiting holds the status tasks that need a later revision than the data planes have.
	waiting       map[task]struct{}
	errorLoggedAt time.Time
}

func newReporter(client dynamic.Interface, cache *objectCache, proxyService graph.Name, log hclog.Logger, m *metrics) *reporter {
	r := &reporter{
		client:       client,
		cache:        cache,
		proxyService: proxyService,
		log:          log,
		metrics:      m,
		wanted:       map[task]map[string]struct{}{},
		waiting:      map[task]struct{}{},
		fleetSince:   time.Now(),
	}
	for i := range r.queues {
		r.queues[i] = workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[task](20*time.Millisecond, 30*time.Second))
	}
	return r
}

// start starts the workers. Their requests end when ctx is done.
func (r *reporter) start(ctx context.Context) {
	for _, queue := range []int{routeStatusQueue, routeStatusQueue, otherStatusQueue, eventQueue, ownedQueue} {
		r.workers.Go(func() { r.work(ctx, r.queues[queue]) })
	}
}

// stop waits for the workers to exit.
func (r *reporter) stop() {
	for _, queue := range r.queues {
		queue.ShutDown()
	}
	r.workers.Wait()
}

func (r *reporter) work(ctx context.Context, queue workqueue.TypedRateLimitingInterface[task]) {
	for {
		t, closed := queue.Get()
		if closed || ctx.Err() != nil {
			return
		}
		if err := r.perform(ctx, t); err == nil {
			queue.Forget(t)
		} else if ctx.Err() == nil {
			r.countError(t, err)
			queue.AddRateLimited(t)
		}
		queue.Done(t)
	}
}

func (r *reporter) perform(ctx context.Context, t task) error {
	defer func() {
		if value := recover(); value != nil { // in a translator's status function
			r.log.Error("status update panicked", "object", t.object, "panic", value)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch t.queue {
	case eventQueue:
		return r.recordEvent(ctx, t)
	case ownedQueue:
		return r.applyOwned(ctx, t)
	}
	return r.updateStatus(ctx, t)
}

// countError counts a failed task. It logs at most one in ten seconds.
func (r *reporter) countError(t task, err error) {
	if apierrors.IsConflict(err) {
		return
	}
	r.metrics.reportErrors.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.errorLoggedAt) >= 10*time.Second {
		r.errorLoggedAt = time.Now()
		r.log.Warn("cannot update the cluster; retrying", "object", t.object, "error", err)
	}
}

// update takes the reports of the units that ran, and the objects that changed.
func (r *reporter) update(reports map[string]*report, changed iter.Seq[graph.Ref]) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.reports == nil {
		r.reports = map[string]*report{}
		for _, name := range r.cache.names(kinds.Service.Kind, r.proxyService.Namespace) { // to find orphans
			r.queues[ownedQueue].Add(task{queue: ownedQueue, object: graph.Ref{Kind: kinds.Service.Kind, Name: name}})
		}
	}

	for unit, next := range reports {
		r.replaceLocked(unit, next)
	}

	for ref := range changed {
		if t := statusTask(ref); r.wanted[t] != nil {
			r.queues[t.queue].Add(t)
		}
		if ref.Kind == kinds.Service.Kind && ref.Name.Namespace == r.proxyService.Namespace {
			r.queues[ownedQueue].Add(task{queue: ownedQueue, object: ref})
		}
	}
}

func (r *reporter) replaceLocked(unit string, next *report) {
	previous := r.reports[unit]
	if previous != nil && next != nil && previous.revision == next.revision {
		next.at = previous.at
	}

	before := previous.tasks()
	after := next.tasks()
	for _, t := range after {
		if r.wanted[t] == nil {
			r.wanted[t] = map[string]struct{}{}
		} else if t.queue == eventQueue {
			r.wanted[t][unit] = struct{}{}
			continue // it was recorded already
		}
		r.wanted[t][unit] = struct{}{}
		r.queues[t.queue].Add(t)
	}

	for _, t := range before {
		if slices.Contains(after, t) {
			continue
		}
		delete(r.wanted[t], unit)
		if len(r.wanted[t]) == 0 {
			delete(r.wanted, t)
		}
		r.queues[t.queue].Add(t)
	}

	r.reports[unit] = next
	if next == nil {
		delete(r.reports, unit)
	}
}

// unitsLocked returns the units that ask for a task, in a stable order.
func (r *reporter) unitsLocked(t task) []string { return slices.Sorted(maps.Keys(r.wanted[t])) }
