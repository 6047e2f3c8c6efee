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
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// function is a plugin that takes long to judge.
func function(more schema.Object) schema.Object {
	o := schema.Object{"name": "pre-function", "config": schema.Object{"access": []any{"return 1"}}}
	maps.Copy(o, more)
	return o
}

// TestSlowJudgement has writes go on, and change what is written, while something is judged.
func TestSlowJudgement(t *testing.T) {
	for _, test := range []struct {
		name string
		// write is what takes long; meanwhile is done while it is judged for the first time.
		write     func(w *world, service, plugin schema.Object) error
		meanwhile func(w *world, service, plugin schema.Object)
		err       string
		// asked is how often, and after looks at what there is then.
		asked int64
		after func(t *testing.T, w *world, plugin schema.Object)
	}{
		{
			name: "insert",
			write: func(w *world, service, _ schema.Object) error {
				_, err := w.Insert(t.Context(), w.def("plugins"), function(schema.Object{"service": ref(service)}))
				return err
			},
			asked: 1,
		},
		{
			name: "insert for what is deleted",
			write: func(w *world, service, _ schema.Object) error {
				_, err := w.Insert(t.Context(), w.def("plugins"), function(schema.Object{"service": ref(service)}))
				return err
			},
			meanwhile: func(w *world, service, _ schema.Object) {
				if _, err := w.Delete(t.Context(), w.def("services"), catalog.Key{ID: service["id"].(string)}, catalog.Scope{}); err != nil {
					t.Error(err)
				}
			},
			err: "does not reference an existing 'services' entity", asked: 1,
		},
		{
			name: "update of what is changed",
			write: func(w *world, _, plugin schema.Object) error {
				_, err := w.Update(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{}, schema.Object{"enabled": false})
				return err
			},
			meanwhile: func(w *world, _, plugin schema.Object) {
				w.check = nil
				if _, err := w.Update(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{}, schema.Object{"tags": []any{"new"}}); err != nil {
					t.Error(err)
				}
			},
			asked: 1, // and once more without being counted
			after: func(t *testing.T, w *world, plugin schema.Object) {
				o, err := w.Get(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{})
				if tags, _ := o["tags"].([]any); err != nil || o["enabled"] != false || len(tags) != 1 {
					t.Errorf("one of two changes is lost: %v, %v", o, err)
				}
			},
		},
		{
			name: "upsert of what is deleted",
			write: func(w *world, _, plugin schema.Object) error {
				out, err := w.Upsert(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{}, function(nil))
				if out.Before != nil {
					t.Error("it was there before")
				}
				return err
			},
			meanwhile: func(w *world, _, plugin schema.Object) {
				w.check = nil
				if _, err := w.Delete(t.Context(), w.def("plugins"), catalog.Key{ID: plugin["id"].(string)}, catalog.Scope{}); err != nil {
					t.Error(err)
				}
			},
			asked: 1,
		},
		{
			name: "document",
			write: func(w *world, _, _ schema.Object) error {
				_, err := w.Replace(t.Context(), map[string][]schema.Object{"plugins": {function(nil), function(schema.Object{"instance_name": "other", "service": "s"})}, "services": {{"name": "s", "host": "h"}}})
				return err
			},
			asked: 2,
		},
		{
			name: "document that is refused",
			write: func(w *world, _, _ schema.Object) error {
				_, err := w.Replace(t.Context(), map[string][]schema.Object{"plugins": {function(schema.Object{"instance_name": "unloadable"})}, "services": {{"name": "s"}}})
				if refused, ok := errors.AsType[*catalog.ReplaceError](err); !ok || len(refused.Failures) != 2 {
					t.Errorf("got %v, want two failures", err)
				}
				return err
			},
			err: "can't be loaded",
		},
		{
			name: "lists of changes",
			write: func(w *world, _, _ schema.Object) error {
				insert := func(o schema.Object) []catalog.Change {
					return []catalog.Change{{Op: catalog.InsertChange, Def: w.def("plugins"), In: o}}
				}
				_, refused := w.ApplyEach(t.Context(), [][]catalog.Change{insert(function(nil)), insert(function(schema.Object{"instance_name": "unloadable"})), insert(schema.Object{"name": "cors"})})
				if refused[0] != nil || refused[2] != nil {
					t.Errorf("good ones are refused: %v", refused)
				}
				return refused[1]
			},
			err: "can't be loaded", asked: 3, // the good lists are done again without the bad one
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			service := w.insert("services", schema.Object{"name": "s", "host": "h"})
			plugin := w.insert("plugins", function(schema.Object{"service": ref(w.insert("services", schema.Object{"name": "t", "host": "h"}))}))
			var asked atomic.Int64
			w.check = func(schema.Object) error {
				if asked.Add(1) == 1 {
					// This would wait for ever if the transaction were open.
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
			if n := asked.Load(); n != test.asked {
				t.Errorf("asked %d times, want %d", n, test.asked)
			}
			if test.after != nil {
				test.after(t, w, plugin)
			}
		})
	}
}

// TestJudgementOfNobody holds that a write whose client has gone leaves nothing.
func TestJudgementOfNobody(t *testing.T) {
	w := newWorld(t)
	ctx, cancel := context.WithCancel(t.Context())
	w.check = func(schema.Object) error {
		cancel()
		return nil
	}
	before := w.revision()
	if _, err := w.Insert(ctx, w.def("plugins"), function(nil)); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if w.revision() != before {
		t.Error("it was written")
	}
}

// TestRestoredJudgement brings back what takes long to judge.
func TestRestoredJudgement(t *testing.T) {
	w := newWorld(t)
	old := w.insert("plugins", function(nil))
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
	restored := []catalog.Restored{{Kind: "plugins", ID: old["id"].(string), Body: body}}
	if _, n, err := w.Restore(t.Context(), "back", func(store.Tx) ([]catalog.Restored, error) { return restored, nil }); n != 1 || err != nil {
		t.Errorf("restored %d, %v", n, err)
	}
}

// TestPanickingJudgement holds that a panic reaches who writes, and ends nobody else.
func TestPanickingJudgement(t *testing.T) {
	for name, plugin := range map[string]schema.Object{"outside of the transaction": function(nil), "in it": {"name": "cors"}} {
		w := newWorld(t)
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

// TestManyJudgements holds that as much is judged at a time as there are processors for: a hash of a
// password takes memory, too.
func TestManyJudgements(t *testing.T) {
	w := newWorld(t)
	var now, most atomic.Int64
	w.check = func(schema.Object) error {
		n := now.Add(1)
		defer now.Add(-1)
		old := most.Load()
		for n > old && !most.CompareAndSwap(old, n) {
			old = most.Load()
		}
		time.Sleep(time.Millisecond) // so that others come
		return nil
	}
	var writes sync.WaitGroup
	for i := range 100 {
		writes.Go(func() {
			if _, err := w.Insert(t.Context(), w.def("plugins"), function(schema.Object{"instance_name": fmt.Sprint(i), "service": ref(w.insert("services", schema.Object{"host": "h"}))})); err != nil {
				t.Error(err)
			}
		})
	}
	writes.Wait()
	if limit := int64(runtime.GOMAXPROCS(0) + 1); most.Load() > limit {
		t.Errorf("%d at a time, want %d at most", most.Load(), limit)
	}
}
