package catalog_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// expensivePlugin returns a plugin that is expensive to validate.
func expensivePlugin(more schema.Object) schema.Object {
	o := schema.Object{"name": "pre-function", "config": schema.Object{"access": []any{"return 1"}}}
	maps.Copy(o, more)
	return o
}

// TestDeferredValidation checks that other writes, even to the same entity, proceed during an expensive
// validation.
func TestDeferredValidation(t *testing.T) {
	for _, test := range []struct {
		name string
		// write triggers the expensive validation.
		// meanwhile is a concurrent write that runs during the first validation.
		write     func(w *fixture, service, plugin schema.Object) error
		meanwhile func(w *fixture, service, plugin schema.Object)
		err       string
		// wantChecks is the expected number of validations.
		// after checks the final state.
		wantChecks int64
		after      func(t *testing.T, w *fixture, plugin schema.Object)
	}{
		{
			name: "insert",
			write: func(w *fixture, service, _ schema.Object) error {
				_, err := w.Insert(t.Context(), w.def("plugins"), expensivePlugin(schema.Object{"service": ref(service)}))
				return err
			},
			wantChecks: 1,
		},
		{
			name: "insert for what is deleted",
			write: func(w *fixture, service, _ schema.Object) error {
				_, err := w.Insert(t.Context(), w.def("plugins"), expensivePlugin(schema.Object{"service": ref(service)}))
				return err
			},
			meanwhile: func(w *fixture, service, _ schema.Object) {
				if _, err := w.Delete(t.Context(), w.def("services"), catalog.Key{ID: service["id"].(string)}, catalog.Scope{}); err != nil {
					t.Error(err)
				}
			},
			err: "does not reference an existing 'services' entity", wantChecks: 1,
		},
		{
			name: "update of what is changed",
			write: func(w *fixture, _, plugin schema.Object) error {
				_, err := w.Update(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{}, schema.Object{"enabled": false})
				return err
			},
			meanwhile: func(w *fixture, _, plugin schema.Object) {
				w.check = nil
				if _, err := w.Update(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{},
					schema.Object{"tags": []any{"new"}}); err != nil {
					t.Error(err)
				}
			},
			wantChecks: 1, // plus one uncounted validation
			after: func(t *testing.T, w *fixture, plugin schema.Object) {
				o, err := w.Get(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{})
				if tags, _ := o["tags"].([]any); err != nil || o["enabled"] != false || len(tags) != 1 {
					t.Errorf("one of two changes is lost: %v, %v", o, err)
				}
			},
		},
		{
			name: "upsert of what is deleted",
			write: func(w *fixture, _, plugin schema.Object) error {
				out, err := w.Upsert(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{}, expensivePlugin(nil))
				if out.Before != nil {
					t.Error("it was there before")
				}
				return err
			},
			meanwhile: func(w *fixture, _, plugin schema.Object) {
				w.check = nil
				if _, err := w.Delete(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{}); err != nil {
					t.Error(err)
				}
			},
			wantChecks: 1,
		},
		{
			name: "document",
			write: func(w *fixture, _, _ schema.Object) error {
				_, err := w.Replace(t.Context(), map[string][]schema.Object{
					"plugins":  {expensivePlugin(nil), expensivePlugin(schema.Object{"instance_name": "other", "service": "s"})},
					"services": {{"name": "s", "host": "h"}},
				})
				return err
			},
			wantChecks: 2,
		},
		{
			name: "document that is refused",
			write: func(w *fixture, _, _ schema.Object) error {
				_, err := w.Replace(t.Context(), map[string][]schema.Object{
					"plugins":  {expensivePlugin(schema.Object{"instance_name": "unloadable"})},
					"services": {{"name": "s"}},
				})
				if refused, ok := errors.AsType[*bulk.ReplaceError](err); !ok || len(refused.Failures) != 2 {
					t.Errorf("got %v, want two failures", err)
				}
				return err
			},
			err: "can't be loaded",
		},
		{
			name: "lists of changes",
			write: func(w *fixture, _, _ schema.Object) error {
				insert := func(o schema.Object) []catalog.Change {
					return []catalog.Change{{Op: catalog.InsertChange, Def: w.def("plugins"), In: o}}
				}
				_, refused := w.ApplyEach(t.Context(), [][]catalog.Change{
					insert(expensivePlugin(nil)),
					insert(expensivePlugin(schema.Object{"instance_name": "unloadable"})),
					insert(schema.Object{"name": "cors"}),
				})
				if refused[0] != nil || refused[2] != nil {
					t.Errorf("good ones are refused: %v", refused)
				}
				return refused[1]
			},
			err: "can't be loaded", wantChecks: 3, // the valid lists are retried without the invalid one
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newFixture(t)
			service := w.insert("services", schema.Object{"name": "s", "host": "h"})
			plugin := w.insert("plugins", expensivePlugin(schema.Object{"service": ref(w.insert("services", schema.Object{"name": "t", "host": "h"}))}))

			var asked atomic.Int64
			w.check = func(schema.Object) error {
				if asked.Add(1) == 1 {
					// This would block forever if the transaction were still open.
					w.insert("consumers", schema.Object{"username": "meanwhile"})
					if test.meanwhile != nil {
						test.meanwhile(w, service, plugin)
					}
				}
				return nil
			}

			err := test.write(w, service, plugin)
			if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
				t.Errorf("got %v, want %q", err, test.err)
			}
			if n := asked.Load(); n != test.wantChecks {
				t.Errorf("asked %d times, want %d", n, test.wantChecks)
			}
			if test.after != nil {
				test.after(t, w, plugin)
			}
		})
	}
}

// TestDeferredValidationCanceled checks that a write has no effect if its client disconnects.
func TestDeferredValidationCanceled(t *testing.T) {
	w := newFixture(t)
	ctx, cancel := context.WithCancel(t.Context())
	w.check = func(schema.Object) error {
		cancel()
		return nil
	}
	before := w.revision()
	if _, err := w.Insert(ctx, w.def("plugins"), expensivePlugin(nil)); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if w.revision() != before {
		t.Error("it was written")
	}
}

// TestDeferredValidationOnRestore restores an entity that is expensive to validate.
func TestDeferredValidationOnRestore(t *testing.T) {
	w := newFixture(t)
	old := w.insert("plugins", expensivePlugin(nil))
	var body []byte
	if err := w.store.View(t.Context(), func(tx store.Tx) error {
		b, err := tx.Get("plugins", old["id"].(string))
		body = append(body, b...)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Delete(t.Context(), w.def("plugins"), catalog.Key{ID: old["id"].(string)}, catalog.Scope{}); err != nil {
		t.Fatal(err)
	}
	w.check = func(schema.Object) error {
		w.insert("consumers", schema.Object{"username": "meanwhile"})
		return nil
	}
	restored := []catalog.RestoreEntry{{Kind: "plugins", ID: old["id"].(string), Body: body}}
	if _, n, err := w.Restore(t.Context(), "back", func(store.Tx) ([]catalog.RestoreEntry, error) { return restored, nil }); n != 1 || err != nil {
		t.Errorf("restored %d, %v", n, err)
	}
}

// TestValidationPanic checks that a panic reaches the writer and affects no other goroutine.
func TestValidationPanic(t *testing.T) {
	for name, plugin := range map[string]schema.Object{"outside of the transaction": expensivePlugin(nil), "in it": {"name": "cors"}} {
		w := newFixture(t)
		w.check = func(schema.Object) error { panic("a fault of a plugin") }
		other := maps.Clone(plugin)
		other["service"] = "s"
		func() {
			defer func() {
				if r := recover(); r == nil || !strings.Contains(fmt.Sprint(r), "a fault of a plugin") {
					t.Errorf("%s: got %v", name, r)
				}
			}()
			_, _ = w.Replace(t.Context(), map[string][]schema.Object{"plugins": {plugin, other}, "services": {{"name": "s", "host": "h"}}})
		}()
		w.check = nil
		w.insert("consumers", schema.Object{"username": "later"})
	}
}

// TestValidationConcurrencyLimit checks that concurrent validations are limited by the CPU count,
// because password hashing also uses memory.
func TestValidationConcurrencyLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		var now, peak atomic.Int64
		w.check = func(schema.Object) error {
			n := now.Add(1)
			defer now.Add(-1)
			old := peak.Load()
			for n > old && !peak.CompareAndSwap(old, n) {
				old = peak.Load()
			}
			time.Sleep(time.Millisecond) // let other validations start
			return nil
		}

		var writes sync.WaitGroup
		for i := range 100 {
			writes.Go(func() {
				if _, err := w.Insert(t.Context(), w.def("plugins"), expensivePlugin(schema.Object{
					"instance_name": fmt.Sprint(i),
					"service":       ref(w.insert("services", schema.Object{"host": "h"})),
				})); err != nil {
					t.Error(err)
				}
			})
		}
		writes.Wait()

		if limit := int64(runtime.GOMAXPROCS(0) + 1); peak.Load() > limit {
			t.Errorf("%d at a time, want %d at most", peak.Load(), limit)
		}
	})
}

func TestSimilarEntitiesDoNotShareAValidation(t *testing.T) {
	w := newFixture(t)
	document := bulk.Objects{}
	for i, name := range []string{"a", "b"} {
		service := schema.Object{"id": numberedID(i), "host": "h"}
		document["services"] = append(document["services"], service)
		document["plugins"] = append(document["plugins"], expensivePlugin(schema.Object{"instance_name": name, "service": ref(service)}))
	}
	if _, err := w.Replace(t.Context(), document); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(w.names("plugins", catalog.ListOptions{}), " "); got != "a b" {
		t.Errorf("got the plugins %q, want a b", got)
	}
}
