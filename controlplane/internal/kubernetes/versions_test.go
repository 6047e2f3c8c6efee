package kubernetes

import (
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"k8s.io/client-go/rest"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

func TestOldClusterAndOldRole(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Query().Has("watch"), !strings.HasSuffix(r.URL.Path, "/backendtlspolicies"):
			w.WriteHeader(http.StatusForbidden)
		case strings.Contains(r.URL.Path, "/v1alpha2/"):
			_, _ = io.WriteString(w, `{"apiVersion":"gateway.networking.k8s.io/v1alpha2","kind":"BackendTLSPolicyList","items":[{"metadata":{"name":"p"},
				"spec":{"targetRef":{"group":"core","kind":"Service","name":"api"},"tls":{"hostname":"api.example.com"}}}]}`)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()

	api, err := clientsFor(&rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}

	objects := newObjectCache(kinds.All)
	for kind, want := range map[*graph.Kind]bool{kinds.BackendTLSPolicy.Kind: true, kinds.TCPRoute.Kind: true, kinds.KongPlugin.Kind: false} {
		w := &watcher{kind: kind, clients: api, cache: objects, log: hclog.NewNullLogger()}
		err := w.attempt(t.Context())
		if w.listed.Load() != want {
			t.Fatalf("%s: listed = %t, want %t; error: %v", kind.Name, !want, want, err)
		}
	}

	p := objects.get(graph.Ref{Kind: kinds.BackendTLSPolicy.Kind, Name: graph.Name{Name: "p"}}).(*gatewayv1.BackendTLSPolicy)
	if p.Spec.TargetRefs[0].Group != "" || p.Spec.Validation.Hostname != "api.example.com" {
		t.Errorf("spec = %+v, want the core group and the hostname", p.Spec)
	}
	if got := resourceOf(kinds.BackendTLSPolicy.Kind, p).Version; got != "v1alpha2" {
		t.Errorf("the status is written to %s, want v1alpha2", got)
	}
}

func TestTrialLeavesKongsStatuses(t *testing.T) {
	const manifests = `
{kind: GatewayClass, metadata: {name: kong, annotations: {konghq.com/gatewayclass-unmanaged: "true"}}, spec: {controllerName: konghq.com/kic-gateway-controller}}
---
{kind: Gateway, metadata: {name: kong}, spec: {gatewayClassName: kong, listeners: [{name: http, port: 80, protocol: HTTP}]}, status: {addresses: [{value: 192.0.2.1}]}}
---
kind: HTTPRoute
metadata: {name: web, annotations: {konghq.com/plugins: auth}}
spec: {parentRefs: [{name: kong}]}
status: {parents: [{parentRef: {name: kong}, controllerName: konghq.com/kic-gateway-controller}]}
---
{kind: KongPlugin, metadata: {name: auth}, plugin: key-auth}
---
{kind: KongConsumer, metadata: {name: alice, annotations: {kubernetes.io/ingress.class: kong}}, username: alice}
`
	for proxy, wantChanged := range map[graph.Name]bool{{}: false, graphtest.Config.ProxyService: true} {
		config := graphtest.Config
		config.IngressClass = "kong"
		config.ProxyService = proxy
		g := graph.New(graph.Options{Config: config, Translators: translators(), Validate: graphtest.NewValidator(t).Validate})
		for _, o := range graphtest.Parse(t, manifests) {
			g.Set(o.Ref, o.Object)
		}

		for _, u := range g.Flush() {
			for _, s := range u.Output.Statuses {
				s.Update(g.Object(s.Object), graph.Progress{Programmed: true})
			}
		}

		for _, o := range graphtest.Parse(t, manifests) {
			if changed := !reflect.DeepEqual(g.Object(o.Ref), o.Object); changed != wantChanged {
				t.Errorf("proxy Service %q: %s changed = %t, want %t", proxy, o.Ref, changed, wantChanged)
			}
		}
	}
}
