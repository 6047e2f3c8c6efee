package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

func newReviewer(t *testing.T) *Controller {
	t.Helper()
	v, st := graphtest.NewValidatorAndStore(t)
	c := &Controller{
		o:      Options{Catalog: v.Catalog, Kinds: v.Kinds, Store: st, Logger: hclog.NewNullLogger()},
		config: graphtest.Config,
		cache:  newObjectCache(kinds.All),
	}
	c.addWatchers([]string{"default"})
	for _, w := range c.watchers {
		w.listed.Store(true)
	}
	return c
}

func TestAdmission(t *testing.T) {
	t.Parallel()
	c := newReviewer(t)
	const listener = "spec: {gatewayClassName: sluice, listeners: [{name: a, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: later}]}}]}"
	object := func(kind, fields string) string {
		group := "gateway.networking.k8s.io"
		if strings.HasPrefix(kind, "Kong") {
			group = kinds.KongGroup
		}
		return fmt.Sprintf("{apiVersion: %s/v1, kind: %s, metadata: {name: x, namespace: default, annotations: {kubernetes.io/ingress.class: sluice}}, %s}",
			group, kind, fields)
	}

	for _, o := range graphtest.Parse(t, `{kind: GatewayClass, metadata: {name: sluice}, spec: {controllerName: sluice-gateway.github.io/controller}}
---
{kind: Secret, metadata: {name: s}, stringData: {k: '{"hunter2": 1}'}}
---
`+object("Gateway", listener)) {
		c.cache.set(o.Ref, &item{object: o.Object})
	}

	raw := func(manifest string) runtime.RawExtension {
		text, err := yaml.YAMLToJSON([]byte(manifest))
		if err != nil {
			t.Fatal(err)
		}
		return runtime.RawExtension{Raw: text}
	}

	typo := globalPlugin("plugin: key-auth, config: {typo: 1}")
	broken := shopIngress("konghq.com/plugins: later, nginx.ingress.kubernetes.io/whitelist-source-range: nonsense", "/a")
	for _, test := range []struct{ name, old, object, denial, warning string }{
		{name: "typo", object: typo, denial: "config.typo"},
		{name: "bad edit", old: globalPlugin("plugin: key-auth"), object: typo, denial: "config.typo"},
		{name: "unused plugin", object: object("KongPlugin", "plugin: crs"), denial: "crs"},
		{
			name:    "unused plugin without a class",
			object:  strings.Replace(object("KongPlugin", "plugin: crs"), "kubernetes.io/ingress.class", "a", 1),
			warning: "crs",
		},
		{name: "error after a missing plugin", object: broken, denial: "whitelist-source-range"},
		{
			name:   "bad regex",
			object: object("HTTPRoute", "spec: {parentRefs: [{name: x}], rules: [{matches: [{path: {type: RegularExpression, value: '/('}}]}]}"),
			denial: "spec.rules[0]",
		},
		{
			name:   "fault that mentions a kind",
			object: shopIngress("nginx.ingress.kubernetes.io/whitelist-source-range: Ingress", "/a"),
			denial: "whitelist-source-range",
		},
		{name: "partial repair", old: globalPlugin("plugin: crs"), object: typo, warning: "config.typo"},
		{name: "disabled", object: globalPlugin("plugin: crs, disabled: true"), warning: "crs"},
		{name: "ignored annotation", object: shopIngress("haproxy.org/x: z", "/a"), warning: "haproxy.org/x"},
		{name: "delete", old: typo},
		{name: "other class", object: strings.Replace(broken, "sluice", "other", 1)},
		{name: "other namespace", object: strings.Replace(broken, "default", "other", 1)},
		{name: "Secret is not read", object: object("KongPlugin", "plugin: cors, configFrom: {secretKeyRef: {name: s, key: k}}")},
		{name: "early Ingress", object: shopIngress("konghq.com/plugins: later", "/a")},
		{name: "early grant", object: shopIngress("konghq.com/plugins: 'other:later'", "/a")},
		{name: "early auth", object: shopIngress("nginx.ingress.kubernetes.io/auth-type: basic, nginx.ingress.kubernetes.io/auth-secret: later", "/a")},
		{name: "early canary", object: shopIngress("nginx.ingress.kubernetes.io/canary: 'true'", "/a")},
		{name: "early consumer", object: object("KongConsumer", "username: a, credentials: [later]")},
		{name: "early member", object: object("KongConsumer", "username: a, consumerGroups: [later]")},
		{name: "early CA", object: object("KongPlugin", "plugin: mtls-auth, config: {ca_certificates: [00000000-0000-4000-8000-000000000001]}")},
		{name: "early Gateway", object: object("Gateway", listener)},
		{
			name: "early client CA",
			object: object("Gateway", strings.Replace(listener, "{",
				"{tls: {frontend: {default: {validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: later}]}}}}, ", 1)),
		},
		{
			name: "early policy",
			object: object("BackendTLSPolicy",
				"spec: {targetRefs: [{group: '', kind: Service, name: web}], validation: {hostname: a.test, caCertificateRefs: [{group: '', kind: ConfigMap, name: later}]}}"),
		},
		{
			name:   "early route",
			object: object("HTTPRoute", "spec: {parentRefs: [{name: x, sectionName: later}], rules: [{backendRefs: [{name: later, port: 80}]}]}"),
		},
	} {
		r := c.admit(&admissionv1.AdmissionRequest{Object: raw(test.object), OldObject: raw(test.old)})
		if r.Allowed != (test.denial == "") || !strings.Contains(r.Result.String(), test.denial) {
			t.Errorf("%s: got %v, want the denial %q", test.name, r.Result, test.denial)
		}
		if got := strings.Join(r.Warnings, ";"); (got == "") != (test.warning == "") || !strings.Contains(got, test.warning) {
			t.Errorf("%s: got the warnings %q, want %q", test.name, got, test.warning)
		}
	}
}

func faultsOf(t *testing.T, c *Controller, manifest string) string {
	t.Helper()
	text, err := yaml.YAMLToJSON([]byte(strings.ReplaceAll(manifest, "nginx/", "nginx.ingress.kubernetes.io/")))
	if err != nil {
		t.Fatal(err)
	}
	faults, _ := c.review(text)
	return strings.Join(faults, "; ")
}

func TestReferenceNeitherHidesNorCausesFault(t *testing.T) {
	t.Parallel()
	c := newReviewer(t)
	for _, reference := range []string{
		"a: b", "konghq.com/plugins: 'other:later'", "nginx/auth-type: basic, nginx/auth-secret: later",
		"nginx/auth-type: basic, nginx/auth-secret: other/later", "nginx/auth-tls-secret: default/later", "nginx/custom-headers: later",
		"nginx/backend-protocol: HTTPS, nginx/proxy-ssl-verify: 'on', nginx/proxy-ssl-secret: default/later",
		"nginx/auth-url: 'http://sso.default.svc.cluster.local', nginx/auth-proxy-set-headers: later",
	} {
		if got := faultsOf(t, c, shopIngress(reference, "/a")); got != "" {
			t.Errorf("%s: got %q, want no fault", reference, got)
		}
		for _, name := range []string{"configuration-snippet", "server-snippet", "whitelist-source-range", "permanent-redirect"} {
			if got := faultsOf(t, c, shopIngress(reference+", nginx/"+name+": nonsense $on;", "/a")); !strings.Contains(got, name) {
				t.Errorf("%s: got %q, want a fault in %s", reference, got, name)
			}
		}
	}
}

func TestAdmissionOfNginxConfigMap(t *testing.T) {
	t.Parallel()
	c := newReviewer(t)
	c.config.NginxConfigMap = graph.Name{Namespace: "default", Name: "nginx"}
	for _, kept := range []kinds.ConfigMapData{nil, {"default/nginx": nil}} {
		c.kept.stored.Store(&kinds.ConfigMaps{Data: kept})
		for _, test := range []struct{ name, data, want string }{
			{"nginx", "block-cidrs: typo, proxy-set-headers: default/later", "typo"},
			{"nginx", "server-snippet: nonsense on;", "nonsense"},
			{"nginx", "proxy-set-headers: default/later, use-gzip: 'true'", ""},
			{"other", "block-cidrs: typo", ""},
		} {
			got := faultsOf(t, c, fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: default}, data: {%s}}", test.name, test.data))
			if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
				t.Errorf("%s {%s}: got %q, want %q", test.name, test.data, got, test.want)
			}
		}
	}
}

func TestAdmissionWarnsOfARemovedMap(t *testing.T) {
	t.Parallel()
	c := newReviewer(t)
	c.config.NginxConfigMap = graph.Name{Namespace: "default", Name: "nginx"}
	c.kept.stored.Store(&kinds.ConfigMaps{Data: kinds.ConfigMapData{"default/nginx": {"http-snippet": "map $host $bot { default 0; }"}}})
	faults, warnings := c.review([]byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"nginx","namespace":"default"}}`))
	if faults != nil || !strings.Contains(fmt.Sprint(warnings), "map bot") {
		t.Errorf("got the faults %q and the warnings %q, want only a warning about the map", faults, warnings)
	}
}

// With and without the default class, an invalid object is refused exactly if this controller would serve it.
func TestAdmissionRefusesOnlyWhatIsServed(t *testing.T) {
	t.Parallel()
	const (
		ours, theirs = "kubernetes.io/ingress.class: sluice", "kubernetes.io/ingress.class: kong"
		naming       = "konghq.com/plugins: x"
		badPlugin    = "plugin: only-in-kong"
	)

	object := func(kind, annotations, fields string) string {
		metadata := "name: x, namespace: default"
		if kind == "KongClusterPlugin" || kind == "KongVault" {
			metadata = "name: x"
		}
		return fmt.Sprintf("{apiVersion: %s/v1, kind: %s, metadata: {%s, annotations: {%s}}, %s}", kinds.KongGroup, kind, metadata, annotations, fields)
	}
	gateway := func(class string) string {
		return "{kind: Gateway, metadata: {name: edge}, spec: {gatewayClassName: " + class + ", listeners: [{name: a, port: 80, protocol: HTTP}]}}\n---\n" +
			"{kind: HTTPRoute, metadata: {name: r}, spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 80}], filters: [" +
			"{type: ExtensionRef, extensionRef: {group: configuration.konghq.com, kind: KongPlugin, name: x}}]}]}}"
	}
	namedService := strings.Replace(scenarioService, "name: web", "name: web, annotations: {"+naming+"}", 1)
	foreignIngress := func(annotations string) string {
		return strings.Replace(shopIngress(annotations, "/a"), "sluice", "kong", 1)
	}
	classless := object("KongPlugin", "", badPlugin)

	type review struct {
		cluster []string
		object  string
		refused bool
	}
	reviews := []review{
		{nil, classless, false},
		{[]string{shopIngress(naming, "/a")}, classless, true},
		{[]string{foreignIngress(naming)}, classless, false},
		{[]string{shopIngress("", "/a"), namedService}, classless, true},
		{[]string{foreignIngress(""), namedService}, classless, false},
		{[]string{gateway("sluice")}, classless, true},
		{[]string{gateway("kong")}, classless, false},
		{[]string{object("KongConsumer", ours+", "+naming, "username: a")}, classless, true},
		{[]string{object("KongConsumer", theirs+", "+naming, "username: a")}, classless, false},
	}

	for _, invalid := range [][2]string{
		{"KongPlugin", badPlugin},
		{"KongPlugin", "plugin: cors, protocols: 1"},
		{"KongClusterPlugin", badPlugin},
		{"KongConsumer", "username: a, spec: {controlPlaneRef: {type: konnectID}}"},
		{"KongConsumerGroup", "spec: {controlPlaneRef: {type: konnectID}}"},
		{"KongVault", "spec: {backend: only-in-kong, prefix: a}"},
	} {
		reviews = append(reviews, review{nil, object(invalid[0], ours, invalid[1]), true}, review{nil, object(invalid[0], theirs, invalid[1]), false})
	}

	for _, isDefault := range []string{"false", "true"} {
		class := strings.Replace(defaultClass, "true", isDefault, 1)
		c := newReviewer(t)
		c.addGraph()
		var current []graphtest.Object
		for _, test := range reviews { // one controller sees them all, so it must also forget
			for _, o := range current {
				c.cache.set(o.Ref, nil)
			}
			current = graphtest.Parse(t, strings.Join(append([]string{class, scenarioClass, scenarioService}, test.cluster...), "\n---\n"))
			for _, o := range current {
				c.cache.set(o.Ref, &item{object: o.Object})
			}

			c.feeder.feedAll()
			if faults := faultsOf(t, c, test.object); (faults != "") != test.refused {
				t.Errorf("default class %s, cluster %s: %s has the faults %q, want refused = %t", isDefault, test.cluster, test.object, faults, test.refused)
			}
		}
	}
}
