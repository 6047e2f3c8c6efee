package catalog_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func refToNumber(n int) schema.Object { return schema.Object{"id": numberedID(n)} }

func managedDelete(kind string, n int) catalog.ManagedWrite {
	return catalog.ManagedWrite{Ref: catalog.Ref{Kind: kind, ID: numberedID(n)}}
}

// managedPut returns the controller's write of the entity with a number.
func (w *fixture) managedPut(kind string, n int, in schema.Object) catalog.ManagedWrite {
	w.t.Helper()
	in = maps.Clone(in)
	in["id"] = numberedID(n)
	in["tags"] = []any{managed.Marker, "k8s-kind:Service"}
	o, err := w.Prepare(w.def(kind), in, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return catalog.ManagedWrite{Ref: catalog.Ref{Kind: kind, ID: numberedID(n)}, Entity: o}
}

// wantManagedRejections applies the writes, and checks the numbers of the rejected entities.
func (w *fixture) wantManagedRejections(what string, numbers []int, writes ...catalog.ManagedWrite) {
	w.t.Helper()
	before := w.revision()
	_, rejected, err := w.WriteManaged(w.t.Context(), store.Info{}, writes)
	same := slices.EqualFunc(rejected, numbers, func(r catalog.Rejection, n int) bool { return r.ID == numberedID(n) })
	if err != nil || !same {
		w.t.Errorf("%s: got the rejections %v, %v, want those of %v", what, rejected, err, numbers)
	}
	if len(rejected) > 0 && w.revision() != before {
		w.t.Errorf("%s: got revision %d after a rejection, want %d", what, w.revision(), before)
	}
}

func TestControllersUniqueValuesMoveButAreNotTaken(t *testing.T) {
	w := newFixture(t)
	consumer := func(n int, username, customID string) catalog.ManagedWrite {
		return w.managedPut("consumers", n, schema.Object{"username": username, "custom_id": customID})
	}
	w.wantManagedRejections("creation", nil, consumer(1, "ann", "a"), consumer(2, "bob", "b"))
	w.wantManagedRejections("a name in use", []int{3}, consumer(3, "ann", "c"), consumer(1, "ann", "new"))
	w.wantManagedRejections("a name in use during a swap", []int{3}, consumer(3, "ann", "c"), consumer(1, "ann", "b"), consumer(2, "bob", "a"))
	w.wantManagedRejections("two new claims", []int{3}, consumer(4, "eve", "d"), consumer(3, "eve", "c"))
	w.wantManagedRejections("a swap", nil, consumer(1, "bob", "a"), consumer(2, "ann", "b"))
	w.wantManagedRejections("a deleted name", nil, consumer(3, "ann", "c"), managedDelete("consumers", 2))
	for name, n := range map[string]int{"bob": 1, "ann": 3} {
		got, err := w.Find(t.Context(), w.def("consumers"), "username", name)
		if got["id"] != numberedID(n) {
			t.Errorf("Find(%s) = %v, %v, want consumer %d", name, got, err, n)
		}
	}
}

func TestControllerLeavesNoDanglingReference(t *testing.T) {
	w := newFixture(t)
	w.workspace("other").insert("services", schema.Object{"id": numberedID(9), "host": "h"})
	routeTo := func(service int) catalog.ManagedWrite {
		return w.managedPut("routes", 2, schema.Object{"paths": []any{"/"}, "service": refToNumber(service)})
	}
	w.wantManagedRejections("a missing service", []int{2}, managedDelete("routes", 8), routeTo(1))
	w.wantManagedRejections("another workspace's service", []int{2}, routeTo(9))
	w.wantManagedRejections("a route before its service", nil, routeTo(1), w.managedPut("services", 1, schema.Object{"host": "h"}))
	w.wantManagedRejections("a missing consumer after a valid route", []int{3},
		routeTo(1), w.managedPut("acls", 3, schema.Object{"group": "g", "consumer": refToNumber(8)}))
	w.wantManagedRejections("deleting only the service", []int{2}, managedDelete("services", 1))
	w.wantManagedRejections("deleting both", nil, managedDelete("services", 1), managedDelete("routes", 2))
}

func TestAttachedEntitiesDoNotDelayTheControllersDeletion(t *testing.T) {
	w := newFixture(t)
	cert, key := newKeyPair(t)
	w.wantManagedRejections("creation", nil,
		w.managedPut("services", 1, schema.Object{"host": "h"}),
		w.managedPut("consumers", 2, schema.Object{"username": "ann"}),
		w.managedPut("certificates", 3, schema.Object{"cert": cert, "key": key}),
		w.managedPut("listeners", 4, schema.Object{"name": "gateway", "port": 444, "protocol": "https", "certificates": []any{numberedID(3)}}))
	w.insert("routes", schema.Object{"name": "r", "paths": []any{"/"}, "service": refToNumber(1)})
	w.insert("plugins", schema.Object{"name": "key-auth", "service": refToNumber(1)})
	w.insert("keyauth_credentials", schema.Object{"key": "k", "consumer": refToNumber(2)})
	w.insert("listeners", schema.Object{"name": "own", "port": 443, "protocol": "https", "certificates": []any{numberedID(3)}})

	w.wantManagedRejections("its own listener's certificate", []int{4}, managedDelete("certificates", 3))
	w.wantManagedRejections("deletion", nil,
		managedDelete("services", 1), managedDelete("consumers", 2), managedDelete("certificates", 3), managedDelete("listeners", 4))
	for kind, want := range map[string]int{"plugins": 0, "keyauth_credentials": 0, "listeners": 1} {
		if got := w.count(kind); got != want {
			t.Errorf("got %d %s, want %d", got, kind, want)
		}
	}
	route, err := w.Find(t.Context(), w.def("routes"), "name", "r")
	if err != nil || route["service"] != nil {
		t.Errorf("got %v, %v, want the route without a service", route, err)
	}
}

func TestControllerListsOnlyItsOwnEntities(t *testing.T) {
	w := newFixture(t)
	own := w.managedPut("services", 1, schema.Object{"host": "h"})
	w.wantManagedRejections("creation", nil, own)
	w.insert("services", schema.Object{"host": "h", "tags": []any{managed.Marker}})
	var got []catalog.Ref
	err := w.store.View(t.Context(), func(tx store.Tx) (err error) {
		got, err = w.ListManaged(tx)
		return err
	})
	if want := []catalog.Ref{own.Ref}; err != nil || !slices.Equal(got, want) {
		t.Errorf("ListManaged = %v, %v, want %v", got, err, want)
	}
}
