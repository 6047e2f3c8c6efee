package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

const (
	// fetchPatience is how long all changes wait for a new fetch, so that they normally keep their order.
	fetchPatience = 200 * time.Millisecond
	evictInterval = time.Minute
)

var errUnloaded = errors.New("a referenced Secret or ConfigMap has not been read yet")

// feeder passes the cache's changes to the graph. Units take a stub for a missing object, so their output
// must not be written while they ask for one.
type feeder struct {
	graph  *graph.Graph
	cache  *objectCache
	former formerServices
	// postponed holds the changes that wait for a fetch. The graph has the earlier versions of their objects.
	postponed map[graph.Ref]*item
	// absent holds the objects that units ask for, and whose creation the graph has not been told of.
	absent map[graph.Ref]bool
	// fetching is set when unloaded finds an object that was not wanted before.
	fetching bool
}

func newFeeder(g *graph.Graph, cache *objectCache) *feeder {
	return &feeder{graph: g, cache: cache, postponed: map[graph.Ref]*item{}, absent: map[graph.Ref]bool{}}
}

// unloaded translates, and returns the existing objects that units lack. It starts to fetch them.
func (f *feeder) unloaded() map[graph.Ref]bool {
	missing := f.graph.Missing()
	for ref := range missing {
		exists, firstTime := f.cache.want(ref)
		if !exists {
			f.absent[ref] = true
		}
		if f.absent[ref] {
			delete(missing, ref)
		} else if firstTime {
			f.fetching = true
		}
	}
	return missing
}

// set changes an object in the graph, and returns its earlier version.
func (f *feeder) set(ref graph.Ref, i *item) *item {
	earlier := &item{object: f.graph.Object(ref)}
	earlier.unknown, earlier.err = f.graph.Undecoded(ref)
	i = cmp.Or(i, &item{})
	f.former.record(f.graph, ref, i.object, time.Now())
	f.graph.SetPartial(ref, i.object, i.unknown, i.err)
	return earlier
}

// take returns the postponed and the new changes.
func (f *feeder) take() map[graph.Ref]*item {
	f.former.expire(f.graph, time.Now())
	changes := map[graph.Ref]*item{}
	maps.Copy(changes, f.postponed)
	maps.Copy(changes, f.cache.takeChanges())
	clear(f.postponed)
	return changes
}

// feedAll passes on every change. It reports whether nothing is unloaded.
func (f *feeder) feedAll() bool {
	clear(f.absent)
	for ref, i := range f.take() {
		f.set(ref, i)
	}
	return len(f.unloaded()) == 0
}

// feed passes on the changes that leave nothing unloaded, and postpones the others. It returns both.
func (f *feeder) feed(ctx context.Context) map[graph.Ref]*item {
	ctx, cancel := context.WithTimeout(ctx, fetchPatience)
	defer cancel()
	maps.DeleteFunc(f.absent, func(ref graph.Ref, _ bool) bool { return !f.graph.IsRead(ref) || f.graph.Object(ref) != nil })
	f.fetching = false

	changes := map[graph.Ref]*item{}
	originals := map[graph.Ref]*item{}
	for {
		for ref, i := range f.take() {
			changes[ref] = i
			earlier := f.set(ref, i)
			originals[ref] = cmp.Or(originals[ref], earlier)
		}

		if len(f.unloaded()) == 0 {
			return changes
		}
		if !f.fetching || ctx.Err() != nil {
			break
		}
		select {
		case <-f.cache.wake:
		case <-ctx.Done():
		}
	}

	for ref, i := range originals {
		f.set(ref, i)
	}
	f.feedSingly(changes)
	return changes
}

// feedSingly tries the changes one by one, and takes back those that leave something unloaded.
func (f *feeder) feedSingly(changes map[graph.Ref]*item) {
	order := slices.SortedFunc(maps.Keys(changes), func(a, b graph.Ref) int {
		return cmp.Or(cmp.Compare(stageOf(a.Kind, changes[a]), stageOf(b.Kind, changes[b])), a.Name.Compare(b.Name))
	})

	// While a policy waits, so do routes that it may cover, and the deletion of a policy that it may replace.
	var policyWaits bool
	for _, ref := range order {
		stage := stageOf(ref.Kind, changes[ref])
		if policyWaits && (stage == routeStage || stage == policyDeletionStage) {
			f.postponed[ref] = changes[ref]
			continue
		}
		earlier := f.set(ref, changes[ref])
		if len(f.unloaded()) > 0 {
			f.set(ref, earlier)
			f.postponed[ref] = changes[ref]
			policyWaits = policyWaits || stage == policyStage
		}
	}
}

// The stages order changes so that an object precedes those that refer to it.
const (
	dataStage = iota
	pluginStage
	policyStage // objects that protect routes which do not name them
	otherStage
	routeStage
	deletionStage
	policyDeletionStage
)

func stageOf(kind *graph.Kind, i *item) int {
	isPolicy := kind == kinds.KongClusterPlugin.Kind || kind == kinds.BackendTLSPolicy.Kind
	switch {
	case i == nil && isPolicy:
		return policyDeletionStage
	case i == nil:
		return deletionStage
	case isPolicy:
		return policyStage
	case kind.OnDemand, kind == kinds.ReferenceGrant.Kind:
		return dataStage
	case kind == kinds.KongPlugin.Kind:
		return pluginStage
	case strings.HasSuffix(kind.Name, "Route"), strings.HasSuffix(kind.Name, "Ingress"):
		return routeStage
	}
	return otherStage
}

// evict frees the objects that are no longer read, unless postponed changes may need them.
func (f *feeder) evict() {
	if len(f.postponed) == 0 {
		f.cache.evict(f.graph.IsRead)
	}
}
