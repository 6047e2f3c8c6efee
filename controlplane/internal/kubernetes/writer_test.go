package kubernetes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/validation"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// testTranslator makes a route and a consumer from a ConfigMap. It ignores View.Rejection, so that the
// tests see what the controller does without a translator's help.
var testTranslator = graph.NewTranslator("test", kinds.ConfigMap, func(v *graph.View, m *corev1.ConfigMap) {
	if m.Data["panic"] != "" {
		panic("broken translator")
	}
	service := v.Add("", graph.Entity{Kind: "services", Fields: schema.Object{"host": "example.test"}})
	route := v.Add("", graph.Entity{
		Kind:   "routes",
		Fields: schema.Object{"name": m.Data["name"], "paths": []string{"/" + m.Name}, "service": graph.Reference(service)},
	})
	if password := m.Data["password"]; password != "" {
		consumer := v.Add("", graph.Entity{Kind: "consumers", Fields: schema.Object{"username": m.Name}})
		v.Add("", graph.Entity{
			Kind:   "basicauth_credentials",
			Fields: schema.Object{"username": m.Name, "password": password, "consumer": graph.Reference(consumer)},
		})
	}
	if config := m.Data["config"]; config != "" {
		fields, _ := schema.DecodeObject([]byte(config))
		v.Add("", graph.Entity{
			Kind: "plugins", Fields: schema.Object{"name": m.Data["plugin"], "config": fields, "route": graph.Reference(route)},
			Tenant: true, Sensitive: []string{"config"},
		})
	}
})

type writerFixture struct {
	*writer
	t       *testing.T
	objects map[string]*corev1.ConfigMap
}

func newWriterFixture(t *testing.T) *writerFixture {
	validator, st := graphtest.NewValidatorAndStore(t)
	f := &writerFixture{t: t, objects: map[string]*corev1.ConfigMap{}}
	f.start(st, validator)
	return f
}

func (f *writerFixture) start(st store.Store, v validation.Validator) {
	g := graph.New(graph.Options{
		Translators: append(translators(), testTranslator), Validate: v.Validate, Stored: storedIn(st), OnPanic: func(*graph.Unit, any, []byte) {},
		Config: graph.Config{IngressClass: "sluice", PluginRole: graphtest.Config.PluginRole},
	})
	for _, m := range f.objects {
		g.Set(kinds.ConfigMap.Ref(m), m)
	}
	f.writer = newWriter(g, st, v)
}

func (f *writerFixture) restart() { f.start(f.store, f.validator) }

// set stores an object with alternating keys and values, or deletes it if there are none.
func (f *writerFixture) set(name string, pairs ...string) {
	m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Data: map[string]string{}}
	for pair := range slices.Chunk(pairs, 2) {
		m.Data[pair[0]] = pair[1]
	}
	if f.objects[name] = m; len(pairs) > 0 {
		f.graph.Set(kinds.ConfigMap.Ref(m), m)
		return
	}
	delete(f.objects, name)
	f.graph.Set(kinds.ConfigMap.Ref(m), nil)
}

// expect writes as the controller does, and checks the number of new revisions and the routes. A route is
// described as "path name", or as "path closed" if it has no service.
func (f *writerFixture) expect(revisions uint64, routes ...string) {
	f.t.Helper()
	before, _ := f.store.Position()
	f.checkForeignChanges()
	for f.retryRejected(true); ; {
		if _, err := f.write(f.t.Context()); err != nil {
			f.t.Fatal(err)
		}
		if f.checkForeignChanges(); !f.retryRejected(true) && !f.verifyNext() && f.written != nil {
			break
		}
	}
	if after, _ := f.store.Position(); after.Revision-before.Revision != revisions {
		f.t.Errorf("wrote %d revisions, want %d", after.Revision-before.Revision, revisions)
	}
	var got []string
	for _, route := range f.list("routes") {
		if route["service"] == nil {
			route["name"] = "closed"
		}
		got = append(got, fmt.Sprint(route["paths"].([]any)[0], " ", route["name"]))
	}
	if diff := cmp.Diff(routes, slices.Sorted(slices.Values(got))); diff != "" {
		f.t.Errorf("routes (-want +got):\n%s", diff)
	}
}

func (f *writerFixture) def(kind string) *entity.Def { return f.validator.Kinds.ByKind(kind) }

func (f *writerFixture) list(kind string) []schema.Object {
	f.t.Helper()
	page, err := f.validator.Catalog.List(f.t.Context(), f.def(kind), catalog.ListOptions{})
	f.must(err)
	return page.Entities
}

func (f *writerFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func TestOnlyTheDifferenceIsWritten(t *testing.T) {
	f := newWriterFixture(t)
	f.set("a", "name", "one", "password", "secret")
	f.set("b", "name", "two")
	f.expect(1, "/a one", "/b two")
	f.set("b", "name", "two", "unread", "x")
	f.expect(0, "/a one", "/b two")

	upgraded, err := f.validator.Catalog.Upgrade(t.Context())
	if f.checkForeignChanges(); upgraded != 1 || err != nil || f.written == nil {
		t.Errorf("upgraded %d passwords (%v); full comparison: %v", upgraded, err, f.written == nil)
	}
	f.restart()
	f.expect(0, "/a one", "/b two")

	f.set("a", "name", "one", "password", "changed")
	f.restart()
	f.expect(1, "/a one", "/b two")

	f.set("a", "name", "two", "password", "changed")
	f.set("b", "name", "one")
	f.expect(1, "/a two", "/b one")

	f.set("a")
	f.restart()
	f.expect(1, "/b one")
	if left := f.list("basicauth_credentials"); len(left) > 0 {
		t.Errorf("the credential of a deleted object remains: %v", left)
	}
}

func TestRejectedUnitFailsClosedAndRecovers(t *testing.T) {
	f := newWriterFixture(t)
	f.set("a", "name", "one", "password", "secret")
	f.set("b", "name", "two")
	f.expect(1, "/a one", "/b two")

	f.set("a", "name", "two", "password", "changed")
	f.set("c", "name", "three")
	f.expect(1, "/a closed", "/b two", "/c three")
	if left := f.list("basicauth_credentials"); len(left) > 0 {
		t.Errorf("the old password still works: %v", left)
	}
	f.restart()
	f.expect(0, "/a closed", "/b two", "/c three")

	f.set("b")
	f.expect(2, "/a two", "/c three")
}

func TestPanicFailsClosed(t *testing.T) {
	for _, restart := range []bool{false, true} {
		f := newWriterFixture(t)
		f.set("a", "name", "one")
		f.expect(1, "/a one")
		f.set("a", "panic", "yes")
		if f.set("b", "name", "two"); restart {
			f.restart()
		}
		f.expect(1, "/a closed", "/b two")
		f.set("a", "panic", "again")
		f.expect(0, "/a closed", "/b two")
		f.set("a", "name", "one")
		f.expect(1, "/a one", "/b two")
	}
}

func TestTenantLimitsAndSecrets(t *testing.T) {
	for _, test := range []struct{ plugin, config, want string }{
		{"file-log", `{"path":"/tmp/hunter2"}`, "kubernetes_trusted_namespaces"},
		{"rate-limiting", `{"minute":1,"redis":{"password":"{vault://env/hunter2}"}}`, "refers to a vault"},
		{"ip-restriction", `{"allow":["hunter2"]}`, "withheld"},
	} {
		f := newWriterFixture(t)
		f.set("a", "name", "one", "plugin", test.plugin, "config", test.config)
		f.expect(1, "/a closed")
		if got := fmt.Sprint(f.units["test shop/a"].Problem()); !strings.Contains(got, test.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q, want %q and no secret", test.plugin, got, test.want)
		}
	}
	f := newWriterFixture(t)
	f.set("a", "name", "one", "plugin", "request-termination", "config", `{"message":"hunter2","status_code":418}`)
	f.expect(1, "/a one")
	masked, _ := audit.Mask(f.validator.Kinds, "plugins", f.list("plugins")[0])
	if got := fmt.Sprint(masked["config"]); strings.Contains(got, "hunter2") || strings.Contains(got, "418") {
		t.Errorf("the history would show %s", got)
	}
}

func TestOtherWritersAreRefused(t *testing.T) {
	f := newWriterFixture(t)
	f.set("a", "name", "one", "password", "secret")
	f.expect(1, "/a one")

	ctx, c := t.Context(), f.validator.Catalog
	route, consumer := f.list("routes")[0]["id"].(string), f.list("consumers")[0]["id"].(string)
	errorOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"update":    errorOf(c.Update(ctx, f.def("routes"), catalog.Key{ID: route}, catalog.Scope{}, schema.Object{"tags": nil})),
		"upsert":    errorOf(c.Upsert(ctx, f.def("routes"), catalog.Key{Value: "one"}, catalog.Scope{}, schema.Object{"paths": []any{"/x"}})),
		"delete":    errorOf(c.Delete(ctx, f.def("consumers"), catalog.Key{ID: consumer}, catalog.Scope{})),
		"attach":    errorOf(c.Insert(ctx, f.def("plugins"), schema.Object{"name": "cors", "route": graph.Reference(route)})),
		"replace":   errorOf(c.Replace(ctx, map[string][]schema.Object{"consumers": {{"id": consumer, "username": "other"}}})),
		"same name": errorOf(c.Replace(ctx, map[string][]schema.Object{"consumers": {{"username": "a"}}})),
		"merge": errorOf(c.Declare(ctx, bulk.Declaration{Workspace: "default", Merge: true, Entities: bulk.Objects(map[string][]schema.Object{
			"keyauth_credentials": {{"key": "k", "consumer": graph.Reference(consumer)}},
		})})),
	} {
		if refused, ok := errors.AsType[*catalog.ManagedError](err); !ok || refused.Source.String() != "ConfigMap shop/a" {
			t.Errorf("%s: got %v, want an error that names ConfigMap shop/a", name, err)
		}
	}

	if _, err := c.Insert(ctx, f.def("consumers"), schema.Object{
		"username": "b",
		"tags":     []any{"managed-by-sluice-controller", "k8s-kind:Ingress"},
	}); err == nil {
		t.Error("the marker tag was accepted")
	}

	// Kong's controller replaces the configuration, with the same source tags.
	for _, name := range []string{"b", "c"} {
		f.must(errorOf(c.Replace(ctx, map[string][]schema.Object{
			"consumers": {{"username": name, "tags": []any{"k8s-kind:KongConsumer", "k8s-name:" + name}}},
		})))
	}

	f.restart()
	if f.expect(0, "/a one"); len(f.list("consumers")) != 2 {
		t.Errorf("got %v, want the consumers a and c", f.list("consumers"))
	}
}

func TestMarkerAloneLeavesAnEntityToItsUser(t *testing.T) {
	f := newWriterFixture(t)
	_, err := f.validator.Catalog.Insert(t.Context(), f.def("consumers"), schema.Object{"username": "b", "tags": []any{"managed-by-sluice-controller"}})
	f.must(err)
	f.restart()
	f.set("a", "name", "one", "password", "secret")
	f.expect(1, "/a one")
	_, err = f.validator.Catalog.Update(t.Context(), f.def("consumers"), catalog.Key{Value: "b"}, catalog.Scope{}, schema.Object{"custom_id": "c"})
	f.must(err)
}

func TestChangesWhileTheControllerWasOffAreRepaired(t *testing.T) {
	f := newWriterFixture(t)
	f.set("a", "name", "one", "password", "secret")
	f.expect(1, "/a one")
	off, err := catalog.New(t.Context(), catalog.Options{Plugins: plugins.Bundled().Set, Store: f.store, Kinds: f.validator.Kinds})
	f.must(err)
	_, err = off.Delete(t.Context(), f.def("routes"), catalog.Key{Value: "one"}, catalog.Scope{})
	f.must(err)
	f.expect(1, "/a one")

	_, err = off.Insert(t.Context(), f.def("routes"), schema.Object{"paths": []any{"/own"}, "service": graph.Reference(f.list("services")[0]["id"].(string))})
	f.must(err)
	_, err = off.Insert(t.Context(), f.def("keyauth_credentials"), schema.Object{"consumer": schema.Object{"username": "a"}})
	f.must(err)
	f.set("a")
	if f.expect(1, "/own closed"); len(f.list("keyauth_credentials")) > 0 {
		t.Error("the key of a deleted consumer remains")
	}
}

func TestInvalidGlobalPlugin(t *testing.T) {
	f := newWriterFixture(t)
	for _, step := range []struct {
		name, plugin, config string
		restart              bool
		revisions            uint64
		want                 string
	}{
		{name: "new and optional", plugin: "prometheus", config: `{"typo":1}`, want: "[]"},
		{name: "new and restricting", plugin: "key-auth", config: `{"typo":1}`, revisions: 1, want: "[request-termination]"},
		{name: "fixed", plugin: "key-auth", config: `{}`, revisions: 1, want: "[key-auth]"},
		{name: "broken again", plugin: "key-auth", config: `{"typo":1}`, want: "[key-auth]"},
		{name: "after a restart", plugin: "key-auth", config: `{"typo":1}`, restart: true, want: "[key-auth]"},
	} {
		if step.restart {
			f.restart()
		}

		p := &kinds.Plugin{Plugin: step.plugin, Config: []byte(step.config), ObjectMeta: metav1.ObjectMeta{
			Name: "p", Labels: map[string]string{"global": "true"}, Annotations: map[string]string{"kubernetes.io/ingress.class": "sluice"},
		}}
		f.graph.Set(kinds.KongClusterPlugin.Ref(p), p)
		f.expect(step.revisions)

		var got []any
		for _, plugin := range f.list("plugins") {
			got = append(got, plugin["name"])
		}
		if fmt.Sprint(got) != step.want {
			t.Errorf("%s: got the plugins %v, want %s", step.name, got, step.want)
		}
	}
}

func TestRewriteWithAGroupThatThePathLacks(t *testing.T) {
	f := newWriterFixture(t)
	f.restartWith(strings.Replace(tenant("a", "10.0.0.1", "key"), "{name: web, namespace: a}",
		"{name: web, namespace: a, annotations: {nginx.ingress.kubernetes.io/rewrite-target: /$2}}", 1), nil)
	_, err := f.write(t.Context())
	f.must(err)
	if got := f.values("routes", "filters"); !strings.Contains(got, "regex:(?i)^(?:/)()() ") {
		t.Errorf("got the filters %s, want a rewrite with two empty groups", got)
	}
}
