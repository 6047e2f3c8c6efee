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

// When a Kubernetes object becomes invalid, the controller keeps serving its last valid version, which then exists only
// in the store. This file builds the records that save such versions in a Secret, for a leader whose store is empty.

// saveLastValid saves the latest records to the Secret in the background, until stop is called.
func (c *Controller) saveLastValid(ctx context.Context) (stop func()) {
	if c.lastValid == nil {
		return func() {}
	}

	head, _ := c.o.Store.Position() // if the store has failed, the controller is about to stop leading
	ctx, cancel := context.WithCancel(ctx)
	var saving sync.WaitGroup
	saving.Go(func() { c.lastValid.Run(ctx, head.Generation) })

	return func() {
		cancel()
		saving.Wait()
	}
}

// trackKeeping updates the set of units that need a record: those that keep the stored version of an invalid object,
// and those that wait for a plugin without a timeout.
func (w *writer) trackKeeping(u *graph.Unit) {
	delete(w.keeping, u.Name)
	keepsEntity := slices.ContainsFunc(u.Output.Entities, func(e graph.Entity) bool { return e.Kept })
	if keepsEntity || u.Output.Wait.Unlimited {
		w.keeping[u.Name] = u
	}
}

// lastValidRecords returns the records from which the next leader can rebuild the current configuration. It reads only
// the invalid objects. The exception is a global plugin without a valid version, whose record lists every route.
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
	for name := range c.writer.blocked {
		if c.writer.keeping[name] == nil { // the next leader must not take its mistakes for served ones
			records = append(records, lastvalid.Record{Name: name})
		}
	}
	if r, differs := c.configMapRecord(); differs {
		records = append(records, r)
	}
	return records
}

// configMapRecord returns a record of the ingress-nginx ConfigMaps that the gateway uses. differs reports whether any of
// them has since been changed or deleted in the cluster.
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

// inputOf identifies the current version of an object, which is nil if it is missing. The version changes when the
// object is edited or recreated, but not when its status is updated.
func inputOf(ref graph.Ref, object metav1.Object) lastvalid.Input {
	in := lastvalid.Input{Kind: ref.Kind.Name, Namespace: ref.Name.Namespace, Name: ref.Name.Name}
	if object == nil {
		return in
	}

	if ref.Kind.OnDemand { // these kinds have no generation
		in.Version = object.GetResourceVersion()
	} else {
		in.Version = fmt.Sprintf("%s/%d", object.GetUID(), object.GetGeneration())
	}
	return in
}

// routeDigest is a hash of a route and its plugins. It has only 8 bytes, so that 90,000 fit into a Secret.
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

// writtenRoutes returns the digests of all stored routes, sorted and concatenated.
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
