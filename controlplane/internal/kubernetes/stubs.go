package kubernetes

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
)

// isPinned reports whether an object is kept although no unit asks for it by name. CAs are found by their
// content. Credentials come in thousands, and replacing one must never wait for a fetch.
func (c *objectCache) isPinned(kind *graph.Kind, o metav1.Object) bool {
	if kind == kinds.ConfigMap.Kind && slices.Contains(c.named, graph.NameOf(o)) {
		return true
	}
	labels := o.GetLabels()
	return labels[kong.Prefix+"ca-cert"] == "true" || labels[kong.Prefix+"credential"] != ""
}

// stubFor returns a stub for an object, or nil if its content is needed.
func (c *objectCache) stubFor(kind *graph.Kind, o metav1.Object) *item {
	if !kind.OnDemand || c.isPinned(kind, o) {
		return nil
	}
	ref := graph.Ref{Kind: kind, Name: graph.NameOf(o)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wanted[ref] || c.isLoadedLocked(ref) {
		return nil
	}
	return &item{name: ref.Name, version: o.GetResourceVersion()}
}

func (c *objectCache) isLoadedLocked(ref graph.Ref) bool {
	i := c.objects[ref.Kind][ref.Name]
	return i != nil && i.object != nil
}

func (c *objectCache) needsFetchLocked(ref graph.Ref) bool {
	i := c.objects[ref.Kind][ref.Name]
	return i != nil && i.object == nil && c.wanted[ref]
}

func (c *objectCache) fetchLocked(ref graph.Ref) {
	if c.needsFetchLocked(ref) {
		c.fetch(ref)
	}
}

// needsFetch reports whether an object is a wanted stub. A Ref without a name stands for any in its namespace.
func (c *objectCache) needsFetch(ref graph.Ref) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ref.Name.Name != "" {
		return c.needsFetchLocked(ref)
	}
	for wanted := range c.wanted {
		if wanted.Kind == ref.Kind && wanted.Name.Namespace == ref.Name.Namespace && c.needsFetchLocked(wanted) {
			return true
		}
	}
	return false
}

// want makes the cache load an object, now or when it is created.
func (c *objectCache) want(ref graph.Ref) (exists, firstTime bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	firstTime = !c.wanted[ref]
	if firstTime {
		c.wanted[ref] = true
		c.fetchLocked(ref)
	}
	return c.objects[ref.Kind][ref.Name] != nil, firstTime
}

// fill replaces a stub with the same version of its object. Only the watch brings other versions, so a
// slow fetch cannot undo a change or a deletion.
func (c *objectCache) fill(kind *graph.Kind, i *item) {
	ref := graph.Ref{Kind: kind, Name: i.name}
	c.mu.Lock()
	defer c.mu.Unlock()
	if i.object != nil && c.needsFetchLocked(ref) && c.objects[kind][i.name].version == i.version {
		c.setLocked(ref, i)
	}
}

// evict turns the objects that are no longer read into stubs.
func (c *objectCache) evict(isRead func(graph.Ref) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.wanted, func(ref graph.Ref, _ bool) bool { return !isRead(ref) })
	for kind, items := range c.objects {
		if !kind.OnDemand {
			continue
		}
		for name, i := range items {
			ref := graph.Ref{Kind: kind, Name: name}
			if i.object != nil && !isRead(ref) && !c.isPinned(kind, i.object) {
				c.setLocked(ref, &item{name: name, version: i.version})
			}
		}
	}
}
