package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// tenant returns the objects of a namespace, with an endpoint and a key.
func tenant(namespace, address, key string) string {
	return fmt.Sprintf(`
{kind: Ingress, metadata: {name: web, namespace: %[1]s}, spec: {ingressClassName: sluice, rules: [{host: %[1]s.test, http: {paths: [
  {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}
---
{kind: Service, metadata: {name: web, namespace: %[1]s}, spec: {ports: [{port: 80}]}}
---
{kind: EndpointSlice, metadata: {name: web, namespace: %[1]s, labels: {kubernetes.io/service-name: web}}, addressType: IPv4, ports: [{port: 80}], endpoints: [{addresses: [%[2]s]}]}
---
{kind: KongPlugin, metadata: {name: limit, namespace: %[1]s}, plugin: rate-limiting, config: {minute: 1}}
---
{kind: KongConsumer, username: %[1]s, credentials: [key], metadata: {name: user, namespace: %[1]s, annotations: {kubernetes.io/ingress.class: sluice, konghq.com/plugins: limit}}}
---
{kind: Secret, metadata: {name: key, namespace: %[1]s, labels: {konghq.com/credential: key-auth}}, stringData: {key: %[3]s}}
---`, namespace, address, key)
}

// restartWith starts a new writer with the objects that are not in a missing list.
func (f *writerFixture) restartWith(manifests string, missing missingLists) {
	f.restart()
	for _, o := range graphtest.Parse(f.t, manifests) {
		if !missing.has(o.Ref.Kind, o.Ref.Name.Namespace) {
			f.graph.Set(o.Ref, o.Object)
		}
	}
}

func (f *writerFixture) values(kind, field string) string {
	var values []string
	for _, e := range f.list(kind) {
		values = append(values, fmt.Sprint(e[field]))
	}
	return strings.Join(slices.Sorted(slices.Values(values)), " ")
}

func TestWritesWhileAListIsMissing(t *testing.T) {
	before := tenant("a", "10.0.0.1", "a1") + tenant("b", "10.0.1.1", "b1")
	after := tenant("a", "10.0.0.2", "a2") + tenant("b", "10.0.1.2", "b2") + tenant("new", "10.0.2.2", "c2")
	const oldTargets, newTargets, mixedTargets = "10.0.0.1:80 10.0.1.1:80", "10.0.0.2:80 10.0.1.2:80", "10.0.0.2:80 10.0.1.1:80"

	withoutB := missingLists{}
	for _, kind := range slices.DeleteFunc(slices.Clone(kinds.All), func(k *graph.Kind) bool { return k.ClusterScoped }) {
		withoutB[kind] = []string{"b"}
	}

	f := newWriterFixture(t)
	for _, c := range []struct {
		name, after   string
		missing       missingLists
		targets, keys string
	}{
		{"a namespace", after, withoutB, mixedTargets, "a2 b1"},
		{"a deleted namespace beside it", "", withoutB, oldTargets, "b1"},
		{"a key that the namespace has", tenant("a", "10.0.0.2", "b1"), withoutB, mixedTargets, "b1"},
		{"Secrets", after, missingLists{kinds.Secret.Kind: {""}}, newTargets, "a1 b1"},
		{"KongPlugins", after, missingLists{kinds.KongPlugin.Kind: {"b"}}, newTargets, "a2 b1"},
		{"KongConsumers", after, missingLists{kinds.KongConsumer.Kind: {""}}, newTargets, "a1 b1"},
		{"global plugins", after, missingLists{kinds.KongClusterPlugin.Kind: {""}}, newTargets, "a2 b2"},
		{"EndpointSlices", after, missingLists{kinds.EndpointSlice.Kind: {""}}, oldTargets, "a2 b2"},
		{"Services", after, missingLists{kinds.Service.Kind: {"b"}}, mixedTargets, "a2 b2"},
		{"Ingresses", after, missingLists{kinds.Ingress.Kind: {""}}, oldTargets, "a2 b2"},
	} {
		f.restartWith(before, nil)
		_, err := f.write(t.Context())
		f.must(err)

		others := func() string {
			return f.values("routes", "id") + f.values("plugins", "id") + f.values("upstreams", "id")
		}
		want := others()

		f.restartWith(c.after, c.missing)
		_, err = (&partialWriter{writer: f.writer, compared: map[catalog.Ref]digest{}}).write(t.Context(), c.missing)
		f.must(err)
		if targets, keys := f.values("targets", "target"), f.values("keyauth_credentials", "key"); targets != c.targets || keys != c.keys || others() != want {
			t.Errorf("without %s: got %s and %s, want %s and %s, and no other change", c.name, targets, keys, c.targets, c.keys)
		}
	}
}

func TestPasswordChangesWhileAListIsMissing(t *testing.T) {
	manifests := func(password string) string {
		return strings.NewReplacer("key-auth", "basic-auth", "{key: x}", "{username: u, password: "+password+"}").Replace(tenant("a", "10.0.0.1", "x"))
	}
	f, missing := newWriterFixture(t), missingLists{kinds.HTTPRoute.Kind: {""}}
	f.restartWith(manifests("first"), nil)
	_, err := f.write(t.Context())
	f.must(err)
	hash := f.values("basicauth_credentials", "password")
	for _, password := range []string{"first", "second"} {
		f.restartWith(manifests(password), missing)
		_, err = (&partialWriter{writer: f.writer, compared: map[catalog.Ref]digest{}}).write(t.Context(), missing)
		f.must(err)
		if got := f.values("basicauth_credentials", "password"); got == "" || (got == hash) != (password == "first") {
			t.Errorf("password %s: the hash went from %q to %q", password, hash, got)
		}
	}
}
