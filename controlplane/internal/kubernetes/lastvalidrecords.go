package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/lastvalid"
)

// saveLastValid writes the published records in the background, until stop is called.
func (c *Controller) saveLastValid(ctx context.Context) (stop func()) {
	if c.lastValid == nil {
		return func() {}
	}
	head, _ := c.o.Store.Position() // a store that fails ends the term
	ctx, cancel := context.WithCancel(ctx)
	var saving sync.WaitGroup
	saving.Go(func() { c.lastValid.Run(ctx, head.Generation) })
	return func() { cancel(); saving.Wait() }
}

// trackKeeping records whether a unit's output depends on the store for as long as an object is broken.
func (w *writer) trackKeeping(u *graph.Unit) {
	delete(w.keeping, u.Name)
	keepsEntity := slices.ContainsFunc(u.Output.Entities, func(e graph.Entity) bool { return e.Kept })
	if keepsEntity || u.Output.Wait.Unlimited {
		w.keeping[u.Name] = u
	}
}

// lastValidRecords returns what the next leader needs in order to repeat the latest write. Its cost depends
// only on the broken objects, unless a global plugin waits.
func (c *Controller) lastValidRecords() (records []lastvalid.Record) {
	for _, u := range c.writer.keeping {
		r := lastvalid.Record{Name: u.Name, Inputs: c.inputsOf(u), Waits: u.Output.Wait.Unlimited}
		r.Global = u.Source.Kind.ClusterScoped || u.Source.Name == c.config.DefaultCertificate
		for _, e := range u.Output.Entities {
			if e.Kept {
				r.Entities = append(r.Entities, lastvalid.Entity{Kind: e.Kind, ID: e.ID, Body: c.writer.stored(e.Kind, e.ID)})
			}
		}
		if r.Waits {
			r.Routes = c.writer.writtenRoutes()
		}
		records = append(records, r)
	}
	if r, differs := c.configMapRecord(); differs {
		records = append(records, r)
	}
	return records
}

// configMapRecord returns the ConfigMaps of ingress-nginx that are in force, and whether the cluster has others.
func (c *Controller) configMapRecord() (r lastvalid.Record, differs bool) {
	r = lastvalid.Record{Name: keptKey, Global: true, ConfigMaps: c.kept.stored.Load().Data}
	for _, key := range slices.Sorted(maps.Keys(r.ConfigMaps)) {
		namespace, name, isObject := strings.Cut(key, "/")
		if !isObject {
			continue
		}
		ref := graph.Ref{Kind: kinds.ConfigMap.Kind, Name: graph.Name{Namespace: namespace, Name: name}}
		object := c.graph.Object(ref)
		r.Inputs = append(r.Inputs, inputOf(ref, object))
		if m, _ := object.(*corev1.ConfigMap); m == nil || !maps.Equal(m.Data, r.ConfigMaps[key]) {
			differs = true
		}
	}
	return r, differs
}

// inputsOf returns the versions of a unit's object, and of the Secrets and ConfigMaps that it reads.
func (c *Controller) inputsOf(u *graph.Unit) []lastvalid.Input {
	inputs := []lastvalid.Input{inputOf(u.Source, c.graph.Object(u.Source))}
	u.Reads(func(read graph.Ref) bool {
		if read.Kind.OnDemand && read.Name.Name != "" {
			inputs = append(inputs, inputOf(read, c.graph.Object(read)))
		}
		return false
	})
	slices.SortFunc(inputs, func(a, b lastvalid.Input) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return slices.Compact(inputs)
}

// inputOf returns a version that no edit or recreation of an object repeats, and that its status does not change.
func inputOf(ref graph.Ref, object metav1.Object) lastvalid.Input {
	in := lastvalid.Input{Kind: ref.Kind.Name, Namespace: ref.Name.Namespace, Name: ref.Name.Name}
	switch {
	case object == nil:
	case ref.Kind.OnDemand: // these kinds have no generation
		in.Version = object.GetResourceVersion()
	default:
		in.Version = fmt.Sprintf("%s/%d", object.GetUID(), object.GetGeneration())
	}
	return in
}

// routeDigest identifies a version of a route and of its plugins. It is short, so that 90,000 fit into a Secret.
type routeDigest [8]byte

// routeDigests returns the digests of a unit's routes by their IDs.
func routeDigests(u *graph.Unit, digestOf func(graph.Entity) digest) map[string]routeDigest {
	parts := map[string][][]byte{}
	for _, e := range u.Output.Entities {
		id := referencedID(e.Fields["route"])
		if e.Kind == "routes" {
			id = e.ID
		}
		if id != "" {
			d := digestOf(e)
			parts[id] = append(parts[id], d[:])
		}
	}
	digests := make(map[string]routeDigest, len(parts))
	for id, list := range parts {
		sum := sha256.Sum256(joinSorted(list))
		digests[id] = routeDigest(sum[:])
	}
	return digests
}

// writtenRoutes returns the digests of all stored routes.
func (w *writer) writtenRoutes() []byte {
	var list [][]byte
	for name, written := range w.written {
		digestOf := func(e graph.Entity) digest { return written.entities[catalog.Ref{Kind: e.Kind, ID: e.ID}] }
		for _, d := range routeDigests(w.units[name], digestOf) {
			list = append(list, d[:])
		}
	}
	return joinSorted(list)
}

func joinSorted(list [][]byte) []byte {
	slices.SortFunc(list, bytes.Compare)
	return bytes.Join(list, nil)
}
