package kubernetes

import (
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// objectCache holds the latest version of every watched object, and which of them changed. Changes of
// one object coalesce, so a slow reader needs no more memory. It is safe for concurrent use.
type objectCache struct {
	// wake has capacity 1. It is signaled after each change.
	wake chan struct{}
	// named lists the ConfigMaps that settings name.
	named []graph.Name
	// fetch asks for the content of a stub, without blocking.
	fetch func(graph.Ref)

	mu      sync.Mutex
	objects map[*graph.Kind]map[graph.Name]*item
	changed map[graph.Ref]*item
	// wanted holds the objects of OnDemand kinds that units have asked for, even if they do not exist.
	wanted map[graph.Ref]bool
}

func newObjectCache(all []*graph.Kind) *objectCache {
	c := &objectCache{
		wake:    make(chan struct{}, 1),
		objects: map[*graph.Kind]map[graph.Name]*item{},
		changed: map[graph.Ref]*item{},
		wanted:  map[graph.Ref]bool{},
	}
	for _, kind := range all {
		c.objects[kind] = map[graph.Name]*item{}
	}
	c.objects[kinds.ForeignPolicy.Kind] = map[graph.Name]*item{}
	return c
}

// get returns an object, or nil.
func (c *objectCache) get(ref graph.Ref) metav1.Object {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := c.objects[ref.Kind][ref.Name]; i != nil {
		return i.object
	}
	return nil
}

// resourceVersion returns the resource version of a cached object or stub, or "" if there is neither.
func (c *objectCache) resourceVersion(ref graph.Ref) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := c.objects[ref.Kind][ref.Name]; i != nil {
		return i.version
	}
	return ""
}

// decodeOnce is decode, but returns the cached item if it has the same version.
func (c *objectCache) decodeOnce(kind *graph.Kind, u *unstructured.Unstructured) *item {
	c.mu.Lock()
	i := c.objects[kind][graph.NameOf(u)]
	c.mu.Unlock()
	if i != nil && i.object != nil && i.version == u.GetResourceVersion() &&
		i.object.GetUID() == u.GetUID() && resourceOf(kind, i.object) == resourceOf(kind, u) {
		return i
	}
	return decode(kind, u)
}

// names returns the names of the objects of a kind in a namespace.
func (c *objectCache) names(kind *graph.Kind, namespace string) (names []graph.Name) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.objects[kind] {
		if name.Namespace == namespace {
			names = append(names, name)
		}
	}
	return names
}

// set stores an object, or deletes it if i is nil.
func (c *objectCache) set(ref graph.Ref, i *item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setLocked(ref, i)
}

func (c *objectCache) setLocked(ref graph.Ref, i *item) {
	if i != nil && i.object != nil {
		c.changed[ref] = i
	} else if c.isLoadedLocked(ref) { // the graph never sees a stub
		c.changed[ref] = nil
	}
	if i == nil {
		delete(c.objects[ref.Kind], ref.Name)
	} else {
		c.objects[ref.Kind][ref.Name] = i
	}
	c.fetchLocked(ref)
	c.signal()
}

func (c *objectCache) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// replace atomically replaces the objects of a kind in a namespace, or in all if it is empty.
func (c *objectCache) replace(kind *graph.Kind, namespace string, items map[graph.Name]*item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.objects[kind] {
		if items[name] == nil && (namespace == "" || name.Namespace == namespace) {
			c.setLocked(graph.Ref{Kind: kind, Name: name}, nil)
		}
	}
	for name, i := range items {
		if c.objects[kind][name] != i {
			c.setLocked(graph.Ref{Kind: kind, Name: name}, i)
		}
	}
}

// takeChanges returns the objects that changed since the last call, with nil for deleted ones.
func (c *objectCache) takeChanges() map[graph.Ref]*item {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.changed) == 0 {
		return nil
	}
	changed := c.changed
	c.changed = map[graph.Ref]*item{}
	return changed
}
