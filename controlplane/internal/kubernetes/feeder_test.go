package kubernetes

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

func TestChangesWaitForTheirSecrets(t *testing.T) {
	t.Parallel()
	const (
		fromSecret = "plugin: key-auth, configFrom: {secretKeyRef: {namespace: default, name: s, key: key}}"
		plugin     = "{kind: KongPlugin, metadata: {name: auth}, " + fromSecret + "}"
		secret     = "{kind: Secret, metadata: {name: s}, stringData: {key: '{}'}}"
		key        = "{kind: Secret, metadata: {name: k, labels: {konghq.com/credential: key-auth}}, stringData: {key: k}}"
		consumer   = "{kind: KongConsumer, metadata: {name: c, annotations: {kubernetes.io/ingress.class: sluice}}, username: c, credentials: [k]}"
		service    = "{kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}"
		and        = "\n---\n"
	)

	type step struct{ action, want string }
	open := step{shopIngress("", "/a"), "/a=open"}
	refer := step{shopIngress("konghq.com/plugins: auth", "/b") + and + plugin, "/a=open"}
	fetch := step{"fetch", "/b=key-auth"}
	other := strings.Replace(shopIngress("", "/c"), "shop", "other", 1)
	oldGlobal := strings.Replace(globalPlugin("plugin: basic-auth"), "all", "old", 1)

	for name, steps := range map[string][]step{
		"unrelated route":      {{refer.action + and + other, "/a=open /c=open"}, {"fetch", "/b=key-auth /c=open"}},
		"revocation":           {refer, {consumer + and + key, "/a=open key"}, {"delete " + key, "/a=open"}},
		"deleted during fetch": {refer, {"delete " + secret, "/b=500"}, {"fetch", "/b=500"}, {secret, "/b=key-auth"}},
		"change is withdrawn":  {refer, open, {"fetch", "/a=open"}},
		"eviction":             {refer, fetch, {"evict", "/b=key-auth"}, open, {"evict", "/a=open"}, refer, fetch},
		"new leader":           {refer, {"lead", "/a=open"}, fetch},
		"global plugin is replaced": {
			{oldGlobal, "/a=basic-auth"},
			{globalPlugin(fromSecret) + and + other, "/a=basic-auth"},
			{"delete " + oldGlobal, "/a=basic-auth"},
			{"fetch", "/a=key-auth /c=key-auth"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWriterFixture(t)
			w.graph.AllowWaits()
			cache := newObjectCache(kinds.All)
			cache.fetch = func(graph.Ref) {}
			f := newFeeder(w.graph, cache)
			w.unloaded = f.unloaded

			impatient, cancel := context.WithCancel(t.Context())
			cancel()
			for i, s := range append([]step{{service + and + secret, ""}, open}, steps...) {
				var wantErr error
				switch s.action {
				case "fetch":
					o := graphtest.Parse(t, secret)[0]
					cache.fill(o.Ref.Kind, &item{object: o.Object, name: o.Ref.Name})
				case "evict":
					f.evict()
				case "lead":
					f.feedAll()
					wantErr = errUnloaded
				default:
					deliver(t, cache, s.action)
				}

				f.feed(impatient)
				_, err := w.write(t.Context())
				if got := w.served(); got != s.want || !errors.Is(err, wantErr) {
					t.Fatalf("step %d: got %q, %v, want %q, %v", i, got, err, s.want, wantErr)
				}
			}
		})
	}
}

// deliver changes the cache as watchers do.
func deliver(t *testing.T, cache *objectCache, action string) {
	manifests, deleted := strings.CutPrefix(action, "delete ")
	for _, o := range graphtest.Parse(t, manifests) {
		i := cache.stubFor(o.Ref.Kind, o.Object)
		if deleted {
			i = nil
		} else if i == nil {
			i = &item{object: o.Object}
		}
		cache.set(o.Ref, i)
	}
}
