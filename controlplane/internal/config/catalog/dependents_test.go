package catalog_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// dependentFields has the required fields of each kind that a plugin defines, besides its references.
var dependentFields = map[string]schema.Object{
	"acls":                                  {"group": "g"},
	"basicauth_credentials":                 {"username": "u", "password": "hunter2"},
	"consumer_group_plugins":                {"config": schema.Object{"limit": []any{1}, "window_size": []any{1}}},
	"degraphql_routes":                      {"uri": "/q", "query": "{ a }"},
	"graphql_ratelimiting_cost_decorations": {"type_path": "A.b"},
	"hmacauth_credentials":                  {"username": "u", "secret": "hunter2"},
	"jwt_secrets":                           {"secret": "hunter2"},
	"mtls_auth_credentials":                 {"subject_name": "s"},
	"oauth2_credentials":                    {"name": "app", "client_secret": "hunter2"},
	"oauth2_tokens":                         {"expires_in": 10},
}

// customKinds returns the kinds of a plugin that is not bundled. Their fields are not named after their targets.
func customKinds() []*entity.Def {
	def := func(name string, fields ...schema.Field) *entity.Def {
		return &entity.Def{Schema: &schema.Schema{Name: name, PrimaryKey: []string{"id"}, Workspaceable: true, Fields: append(fields, schema.ID())}}
	}
	return []*entity.Def{
		def("badges", schema.ForeignTo("consumers", "cascade").Named("owner"), schema.ForeignTo("services", "cascade").Named("valid_for")),
		def("stamps", schema.ForeignTo("badges", "cascade").Named("on")),
		def("key_notes", schema.ForeignTo("keyauth_credentials", "cascade").Named("key")),
	}
}

func pluginKinds() []*entity.Def { return slices.Concat(plugins.Bundled().Entities(), customKinds()) }

// enable reopens the catalog with only the given kinds of plugins.
func (w *fixture) enable(defs []*entity.Def, o catalog.Options) {
	w.t.Helper()
	w.kinds = entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema, Extra: defs})
	o.Now = func() time.Time { return w.clock }
	w.reopen(o)
}

// family is one entity of each kind that plugins' entities can refer to, and of each kind that can refer to one.
type family struct {
	workspace string
	ids       map[string]string
}

// addFamily fills a workspace. The key expires in an hour.
func (w *fixture) addFamily(workspace string) family {
	w.t.Helper()
	id, err := w.EnsureWorkspace(w.t.Context(), workspace)
	if err != nil {
		w.t.Fatal(err)
	}

	f := family{id, map[string]string{}}
	add := func(kind string, o schema.Object) {
		out, err := w.In(id).Insert(w.t.Context(), w.def(kind), o)
		if err != nil {
			w.t.Fatalf("insert %s: %v", kind, err)
		}
		f.ids[kind] = schema.GetString(out.Entity, "id")
	}

	add("consumers", schema.Object{"username": "ann", "tags": []any{"a"}})
	add("consumer_groups", schema.Object{"name": "gold", "tags": []any{"a"}})
	add("services", schema.Object{"name": "s", "host": "h", "tags": []any{"a"}})
	add("plugins", schema.Object{"name": "cors", "tags": []any{"a"}})

	for _, def := range pluginKinds() {
		o := schema.Object{}
		for _, field := range def.Schema.Fields {
			if field.Type == schema.Foreign && f.ids[field.Reference] != "" {
				o[field.Name] = schema.Object{"id": f.ids[field.Reference]}
			}
		}
		if len(o) == 0 {
			continue
		}

		maps.Copy(o, dependentFields[def.Kind()])
		if def.Kind() == "keyauth_credentials" {
			o["ttl"] = 3600
		}
		add(def.Kind(), o)
	}

	return f
}

// remaining returns the kinds of the family's entities that are still stored.
func (w *fixture) remaining(f family) (kinds []string) {
	w.t.Helper()
	err := w.store.View(w.t.Context(), func(tx store.Tx) error {
		for _, kind := range slices.Sorted(maps.Keys(f.ids)) {
			if _, err := tx.Get(kind, f.ids[kind]); err == nil {
				kinds = append(kinds, kind)
			}
		}
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return kinds
}

// problems returns what verify finds with all plugins installed.
func (w *fixture) problems() []string {
	w.t.Helper()
	all := entity.NewKinds(entity.Options{Extra: pluginKinds()})
	report, err := w.store.Verify(w.t.Context(), func(tx store.Tx, found func(string)) error {
		return catalog.VerifyEntities(tx, all, plugins.Bundled().Set, found)
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return report.Problems
}

func (w *fixture) rollBack(r history.Rollback) error {
	h, err := history.New(history.Options{
		Store: w.store, Kinds: catalog.StoredKinds(w.kinds, plugins.Bundled().Set),
		Mask: func(_ string, o schema.Object) (schema.Object, []string) { return o, nil },
	})
	if err != nil {
		return err
	}
	_, _, err = w.Restore(w.t.Context(), "rollback", func(tx store.Tx) ([]catalog.RestoreEntry, error) {
		undo, err := h.Undo(tx, r)
		return catalog.EntriesOf(undo.Changes), err
	})
	return err
}

// deletions returns each way to delete some of a family. before is a revision without the family.
func deletions() map[string]func(w *fixture, f family, before uint64) error {
	declare := func(w *fixture, sync *bulk.Sync, selection bulk.Selection) error {
		ctx := w.t.Context()
		if sync != nil {
			ctx = bulk.WithSync(ctx, sync)
		}
		_, err := w.Declare(ctx, bulk.Declaration{Workspace: "team", Entities: bulk.Objects(nil), Selection: selection})
		return err
	}

	ways := map[string]func(*fixture, family, uint64) error{
		"replace": func(w *fixture, _ family, _ uint64) error { return declare(w, nil, bulk.Selection{}) },
		"apply":   func(w *fixture, _ family, _ uint64) error { return declare(w, &bulk.Sync{}, bulk.Selection{}) },
		"apply with tags": func(w *fixture, _ family, _ uint64) error {
			return declare(w, &bulk.Sync{}, bulk.Selection{Tags: []string{"a"}})
		},
		"workspace": func(w *fixture, _ family, _ uint64) error {
			_, err := w.DeleteWorkspace(w.t.Context(), catalog.Key{Value: "team"}, true)
			return err
		},
		"rollback": func(w *fixture, _ family, before uint64) error { return w.rollBack(history.Rollback{Revision: before}) },
		"rollback of the workspace": func(w *fixture, f family, before uint64) error {
			return w.rollBack(history.Rollback{Revision: before, Workspace: &f.workspace})
		},
	}

	for _, kind := range []string{"consumers", "consumer_groups", "services", "plugins"} {
		ways["delete "+kind] = func(w *fixture, f family, _ uint64) error {
			_, err := w.In(f.workspace).Delete(w.t.Context(), w.def(kind), catalog.Key{ID: f.ids[kind]}, catalog.Scope{})
			return err
		}
		ways["delete all "+kind] = func(w *fixture, f family, _ uint64) error {
			_, err := w.In(f.workspace).DeleteAll(w.t.Context(), w.def(kind), catalog.Scope{})
			return err
		}
		ways["node deletes "+kind] = func(w *fixture, f family, _ uint64) error {
			_, err := w.Apply(w.t.Context(), []catalog.Change{{Op: catalog.DeleteChange, Def: w.def(kind), ID: f.ids[kind]}})
			return err
		}
		ways["controller deletes "+kind] = func(w *fixture, f family, _ uint64) error {
			_, _, err := w.WriteManaged(w.t.Context(), store.Info{}, []catalog.ManagedWrite{{Ref: catalog.Ref{Kind: kind, ID: f.ids[kind]}}})
			return err
		}
	}

	return ways
}

func TestDeletionIsTheSameWhetherOrNotPluginsAreEnabled(t *testing.T) {
	for name, remove := range deletions() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var want []string
			for i, enabled := range [][]*entity.Def{pluginKinds(), plugins.Bundled().Entities(), nil} {
				w := newFixture(t)
				w.enable(pluginKinds(), catalog.Options{})
				bystander := w.addFamily("default")
				if _, err := w.EnsureWorkspace(t.Context(), "team"); err != nil {
					t.Fatal(err)
				}
				before := w.revision()
				f := w.addFamily("team")

				w.enable(enabled, catalog.Options{})
				at := w.revision()
				if err := remove(w, f, before); err != nil || w.revision() != at+1 {
					t.Fatalf("with %d kinds: got %v and %d revisions, want one", len(enabled), err, w.revision()-at)
				}

				if i == 0 {
					want = w.remaining(f)
				}
				if diff := cmp.Diff(want, w.remaining(f)); diff != "" {
					t.Errorf("with %d kinds, remaining (-enabled +disabled):\n%s", len(enabled), diff)
				}
				if got := w.remaining(bystander); len(got) != len(bystander.ids) {
					t.Errorf("with %d kinds, another workspace has only %v", len(enabled), got)
				}
				if problems := w.problems(); len(problems) > 0 {
					t.Errorf("with %d kinds, verify finds %d problems, such as %s", len(enabled), len(problems), problems[0])
				}
			}
		})
	}
}

func TestExpiryReachesUninstalledPlugins(t *testing.T) {
	w := newFixture(t)
	w.enable(pluginKinds(), catalog.Options{})
	f := w.addFamily("default")
	w.enable(plugins.Bundled().Entities(), catalog.Options{})
	w.clock = w.clock.Add(2 * time.Hour)
	if err := w.Expire(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := w.remaining(f); slices.Contains(got, "key_notes") || !slices.Contains(got, "badges") {
		t.Errorf("got %v, want badges and no key_notes", got)
	}
}

func TestDormantEntitiesStayWithTheirParents(t *testing.T) {
	w := newFixture(t)
	w.enable(pluginKinds(), catalog.Options{})
	f := w.addFamily("default")
	w.enable(nil, catalog.Options{})
	before := w.revision()
	w.insert("upstreams", schema.Object{"id": f.ids["consumers"], "name": "namesake"})
	w.load(`{"consumers": [{"id": "` + f.ids["consumers"] + `", "username": "renamed"}], "consumer_groups": [{"name": "gold"}],
		"services": [{"name": "s", "host": "h"}], "plugins": [{"name": "cors"}]}`)
	if err := w.rollBack(history.Rollback{Revision: before}); err != nil {
		t.Fatal(err)
	}
	if got := w.remaining(f); len(got) != len(f.ids) {
		t.Errorf("got only %v, want all %d", got, len(f.ids))
	}
}

func TestRollbackRestoresTheEntitiesOfDisabledBundledPlugins(t *testing.T) {
	for _, isScoped := range []bool{false, true} {
		var want []string
		for i, enabled := range [][]*entity.Def{plugins.Bundled().Entities(), nil} {
			w := newFixture(t)
			w.enable(pluginKinds(), catalog.Options{})
			f := w.addFamily("team")
			w.enable(enabled, catalog.Options{})
			r := history.Rollback{Revision: w.revision()}
			if isScoped {
				r.Workspace = &f.workspace
			}
			if err := errors.Join(deletions()["apply"](w, f, 0), w.rollBack(r)); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				want = w.remaining(f)
			}
			if got := w.remaining(f); !slices.Equal(got, want) || !slices.Contains(got, "acls") || len(w.problems()) > 0 {
				t.Errorf("with %d kinds: got %v and the problems %q, want %v", len(enabled), got, w.problems(), want)
			}
		}
	}
}

// deleteAsReleased deletes entities without their dependents, as releases up to 0.7.0 did.
func (w *fixture) deleteAsReleased(f family, kinds ...string) {
	w.t.Helper()
	_, err := w.store.Update(w.t.Context(), store.Info{}, func(tx store.WriteTx) (err error) {
		for _, kind := range kinds {
			err = errors.Join(err, tx.Delete(kind, f.ids[kind]))
		}
		return err
	})
	if err != nil {
		w.t.Fatal(err)
	}
}

func TestRepairCompletesEarlierDeletions(t *testing.T) {
	for _, kind := range []string{"consumers", "consumer_groups", "services", "plugins"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			w.enable(pluginKinds(), catalog.Options{})
			bystander, model := w.addFamily("default"), w.addFamily("model")
			if err := deletions()["delete "+kind](w, model, 0); err != nil {
				t.Fatal(err)
			}

			for i, enabled := range [][]*entity.Def{pluginKinds(), plugins.Bundled().Entities(), nil} {
				w.enable(pluginKinds(), catalog.Options{})
				f := w.addFamily(fmt.Sprint("team", i))
				w.deleteAsReleased(f, kind)

				var log bytes.Buffer
				w.enable(enabled, catalog.Options{Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
				before := w.revision()
				if err := errors.Join(w.RepairOrphans(t.Context()), w.RepairOrphans(t.Context())); err != nil || w.revision() != before+1 {
					t.Fatalf("with %d kinds: got %v and %d revisions, want one", len(enabled), err, w.revision()-before)
				}

				if i > 0 {
					for _, def := range customKinds() {
						if !slices.Contains(w.remaining(f), def.Kind()) {
							t.Errorf("with %d kinds: the repair has deleted from the unknown kind %s", len(enabled), def.Kind())
						}
					}
					w.enable(pluginKinds(), catalog.Options{Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
					if err := w.RepairOrphans(t.Context()); err != nil {
						t.Fatal(err)
					}
				}

				remaining := w.remaining(f)
				if diff := cmp.Diff(w.remaining(model), remaining); diff != "" || len(w.problems()) > 0 || len(w.remaining(bystander)) != len(bystander.ids) {
					t.Errorf("with %d kinds: problems %q, remaining (-deleted +repaired):\n%s", len(enabled), w.problems(), diff)
				}
				for other, id := range f.ids {
					if isLogged := strings.Contains(log.String(), "kind="+other+" id="+id); other != kind && isLogged == slices.Contains(remaining, other) {
						t.Errorf("%s: logged is %t, want only the deleted entities in:\n%s", other, isLogged, &log)
					}
				}
				if strings.Contains(log.String(), "hunter2") {
					t.Errorf("the log has a secret:\n%s", &log)
				}

				if err := w.rollBack(history.Rollback{Revision: before}); err != nil || len(w.problems()) > 0 {
					t.Errorf("a rollback past the repair: got %v and the problems %q", err, w.problems())
				}
			}
		})
	}
}

func TestRepairObeysOnDeleteNull(t *testing.T) {
	w := newTeamsFixture(t, "null")
	b, err := w.Get(t.Context(), w.def("teams"), catalog.Key{Value: "b"}, catalog.Scope{})
	if err != nil {
		t.Fatal(err)
	}
	w.deleteAsReleased(family{ids: map[string]string{"teams": schema.GetString(b, "id")}}, "teams")
	for _, enabled := range [][]*entity.Def{nil, {w.def("teams")}} { // the first start lacks the plugin
		w.enable(enabled, catalog.Options{})
		if err := w.RepairOrphans(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	child, err := w.Get(t.Context(), w.def("teams"), catalog.Key{Value: "child"}, catalog.Scope{})
	if err != nil || child["parent"] != nil {
		t.Errorf("got %v, %v, want the team without a parent", child, err)
	}
}

func TestRepairLeavesTheStandingOfAStore(t *testing.T) {
	for _, c := range []struct {
		standing   store.Standing
		hasOrphans bool
		want       error
	}{{store.New, false, nil}, {store.Lost, false, nil}, {store.New, true, nil}, {store.Lost, true, store.ErrLost}} {
		w := newFixture(t)
		if c.hasOrphans {
			w.enable(pluginKinds(), catalog.Options{})
			w.deleteAsReleased(w.addFamily("default"), "consumers")
		}

		before, err := w.store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
			return store.SetIdentity(tx, store.Identity{Standing: c.standing})
		})
		if err != nil {
			t.Fatal(err)
		}

		if err := w.RepairOrphans(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}

		err = w.store.View(t.Context(), func(tx store.Tx) error {
			id, err := store.IdentityOf(tx)
			if isWritten := tx.Position() != before; id.Standing != c.standing || id.Goal != 0 || isWritten != (c.hasOrphans && c.want == nil) {
				t.Errorf("%+v: got %+v at revision %d, after %d", c, id, tx.Position().Revision, before.Revision)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRefusedRepairIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		w.enable(pluginKinds(), catalog.Options{})
		w.deleteAsReleased(w.addFamily("default"), "consumers")
		setStanding := func(standing store.Standing) error {
			_, err := w.store.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error {
				return store.SetIdentity(tx, store.Identity{Standing: standing})
			})
			return err
		}
		if err := errors.Join(setStanding(store.Lost), w.RepairOrphans(t.Context())); !errors.Is(err, store.ErrLost) {
			t.Fatalf("got %v, want %v", err, store.ErrLost)
		}
		go func() { _ = w.Run(t.Context()) }() // the end of the test stops it, and waits for it
		time.Sleep(time.Minute)
		if err := setStanding(store.InUse); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if problems := w.problems(); len(problems) > 0 {
			t.Errorf("got the problems %q, want none", problems)
		}
	})
}

func BenchmarkRepairOfACleanStore(b *testing.B) {
	const consumers = 100_000
	st, err := bolt.Open(b.Context(), bolt.Options{Path: filepath.Join(b.TempDir(), "db")})
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	c, err := catalog.New(b.Context(), catalog.Options{Store: st, Kinds: entity.NewKinds(entity.Options{Extra: pluginKinds()}), Plugins: plugins.Bundled().Set})
	if err != nil {
		b.Fatal(err)
	}
	entities := map[string][]schema.Object{}
	for i := range consumers {
		name := fmt.Sprint("c", i)
		entities["consumers"] = append(entities["consumers"], schema.Object{"username": name})
		entities["keyauth_credentials"] = append(entities["keyauth_credentials"], schema.Object{"key": name, "consumer": name})
	}
	if _, err := c.Replace(b.Context(), entities); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if err := c.RepairOrphans(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
}
