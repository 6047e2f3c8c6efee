package cli

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func manifest(apiVersion, kind, metadata, rest string) string {
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {%s}, %s}\n", apiVersion, kind, metadata, rest)
}

// oldProxy returns pods with the label app=old in the namespace edge, and their Service.
func oldProxy(containers string, port int) string {
	return manifest("apps/v1", "Deployment", "name: old, namespace: edge", `spec: {template: {
metadata: {labels: {app: old, a.test/owning-gatewayclass: old}}, spec: {serviceAccountName: old, containers: [`+containers+`]}}}`) +
		manifest("v1", "Service", "name: old, namespace: edge, labels: {app: old}",
			fmt.Sprintf("spec: {selector: {app: old}, ports: [{port: 80, targetPort: %d}]}", port))
}

func oldKong(variables string) string {
	return oldProxy(`{name: controller, image: kong/kubernetes-ingress-controller, env: [{name: CONTROLLER_PUBLISH_SERVICE, value: edge/old}]},
{name: proxy, image: "kong:3.9", env: [{name: KONG_DATABASE, value: "off"}, `+variables+`]}`, 8000)
}

var (
	shopService = manifest("v1", "Service", "name: web, namespace: shop", "spec: {selector: {app: web}, ports: [{port: 80}]}")
	oldNginx    = oldProxy("{name: controller, image: r.test/ingress-nginx/controller, args: [--publish-service=edge/old]}", 80)
	oldClass    = manifest(gatewayAPI, "GatewayClass", "name: old", `spec: {controllerName: gateway.envoyproxy.io/controller,
parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: config, namespace: edge}}`)
	oldParameters = manifest("gateway.envoyproxy.io/v1", "EnvoyProxy", "name: config, namespace: edge", "spec: {mergeGateways: true}")
	shopRoute     = shopService + manifest(gatewayAPI, "HTTPRoute", "name: web, namespace: shop, labels: {app: web}",
		"spec: {parentRefs: [{name: port-80}], rules: [{backendRefs: [{name: web, port: 80}]}]}")
)

const gatewayAPI = "gateway.networking.k8s.io/v1"

func shopIngress(class, annotations string) string {
	return shopService + manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop, labels: {app: web}, annotations: {"+annotations+"}",
		"spec: {ingressClassName: "+class+", defaultBackend: {service: {name: web, port: {number: 80}}}}")
}

func shopGateway(class string, port int) string {
	return manifest(gatewayAPI, "Gateway", fmt.Sprintf("name: port-%d, namespace: shop", port),
		fmt.Sprintf("spec: {gatewayClassName: %s, listeners: [{name: web, hostname: shop.test, protocol: HTTP, port: %d}]}", class, port))
}

func shopPolicy(spec string) string {
	return manifest("networking.k8s.io/v1", "NetworkPolicy", "name: policy, namespace: shop", "spec: {"+spec+"}")
}

func checkManifests(t *testing.T, flags, manifests string) (string, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "all.yaml")
	if err := os.WriteFile(file, []byte(manifests), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := run(&out, append([]string{"migrate", "--kubernetes", "--prefix", t.TempDir(), "--from", file}, strings.Fields(flags)...)...)
	return out.String(), err
}

// dependencies holds a namespace and a shape. It is a dependency if OLD, EDGE and WEB name what exists.
var dependencies = [][2]string{
	{"edge", "{selector: {matchLabels: {app: OLD}}}"},
	{"edge", "{workloadSelector: {labels: {app: OLD}}}"},
	{"EDGE", "{podSelector: {}}"},
	{"EDGE", "{pods: {matchExpressions: [{key: app, operator: In, values: [old]}]}}"},
	{"shop", "{namespaceSelector: {}, podSelector: {matchLabels: {app: OLD}}}"},
	{"shop", "{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: EDGE}}}"},
	{"shop", "{namespaceSelector: {matchNames: [EDGE]}, selector: {app: old}}"},
	{"shop", "{toEndpoints: [{matchLabels: {'k8s:io.kubernetes.pod.namespace': EDGE}}]}"},
	{"shop", `{selector: "app == 'OLD'", namespaceSelector: "projectcalico.org/name == 'edge'"}`},
	{"shop", "{url: 'https://user:hunter2@OLD.edge.svc.cluster.local/a'}"},
	{"EDGE", "{url: 'http://old:80'}"},
	{"EDGE", "{backend: {service: {name: old}}}"},
	{"shop", "{ref: {kind: Service, name: OLD, namespace: edge}}"},
	{"shop", "{principals: [cluster.local/ns/edge/sa/OLD]}"},
	{"edge", "{scaleTargetRef: {name: OLD}}"},
	{"shop", "{targetRef: {kind: ROUTE, name: WEB}}"},
	{"shop", "{targetRefs: [{kind: Service, name: WEB}]}"},
	{"shop", "{targetSelectors: [{kind: ROUTE, matchLabels: {app: WEB}}]}"},
	{"shop", "{routeRef: {kind: ROUTE, name: WEB}}"},
	{"shop", "{CLASS}"},
	{"shop", `{expr: 'rate({job="logs", namespace=~"shop|EDGE"}[5m])'}`},
	{"shop", `{expr: 'up{pod=~"OLD-.*"}'}`},
	{"shop", "{excludedNamespaces: [EDGE]}"},
	{"shop", "{namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [EDGE]}]}}"},
}

// TestMigrateListsExactlyTheDependents hides each shape at a random depth of an unknown kind, for each old controller.
func TestMigrateListsExactlyTheDependents(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, old := range []struct{ flags, route, class, manifests string }{
		{"--ingress_class nginx", "Ingress", "ingressClassName: nginx", oldNginx + shopIngress("nginx", "")},
		{"--ingress_class kong", "Ingress", "ingressClassName: kong", oldKong("") + shopIngress("kong", "")},
		{"", "HTTPRoute", "gatewayClassName: old", oldProxy("{name: envoy}", 80) + oldClass + shopGateway("sluice", 80) + shopRoute},
	} {
		documents := []string{
			old.manifests,
			manifest("networking.k8s.io/v1", "Ingress", "name: web2, namespace: shop", "spec: {ingressClassName: other}"),
			manifest(gatewayAPI, "HTTPRoute", "name: web2, namespace: shop", "spec: {}"),
		}

		depends := map[string]bool{}
		specs := map[string]string{}
		for i := range 3 * len(dependencies) {
			shape := dependencies[i%len(dependencies)]
			for range random.IntN(4) {
				shape[1] = fmt.Sprintf([]string{"{field%d: %s}", "{list%d: [1, %s]}"}[random.IntN(2)], random.IntN(100), shape[1])
			}
			for _, suffix := range []string{"", "2"} {
				fill := strings.NewReplacer("OLD", "old"+suffix, "EDGE", "edge"+suffix, "WEB", "web"+suffix, "ROUTE", old.route, "CLASS", old.class+suffix)
				kind := fmt.Sprint("Kind", len(depends))
				depends[kind] = suffix == ""
				specs[kind] = fill.Replace(manifest("unknown.test/v1", kind, "name: a, namespace: "+shape[0], "spec: "+shape[1]))
				documents = append(documents, specs[kind])
			}
		}

		out, _ := checkManifests(t, old.flags+" --json", strings.Join(documents, ""))
		var report struct {
			Objects []struct{ Kind, Verdict string }
		}
		if err := json.Unmarshal([]byte(out), &report); err != nil || strings.Contains(out, "hunter2") {
			t.Fatalf("want JSON without the secret (%v): %s", err, out)
		}

		listed := map[string]bool{}
		for _, object := range report.Objects {
			listed[object.Kind] = object.Verdict != "served"
		}
		for kind, want := range depends {
			if listed[kind] != want {
				t.Errorf("%s: listed = %t, want %t: %s", old.class, listed[kind], want, specs[kind])
			}
		}
	}
}

func TestMigrateReportsWhatIsLeft(t *testing.T) {
	const kong, nginx = "--ingress_class kong", "--ingress_class nginx"
	const rewrite = "nginx.ingress.kubernetes.io/rewrite-target: /"
	const oldPeer = "{namespaceSelector: {}, podSelector: {matchLabels: {app: old}}}"
	const sluicePeer = "{namespaceSelector: {}, podSelector: {matchLabels: {app.kubernetes.io/name: sluice-dataplane}}}"
	kongShop := oldKong("") + shopIngress("kong", "")
	nginxShop := oldNginx + shopIngress("nginx", "")

	basicAuth := func(target string) string {
		return manifest("gateway.envoyproxy.io/v1", "SecurityPolicy", "name: auth, namespace: shop",
			"spec: {basicAuth: {users: hunter2}, targetRefs: [{"+target+"}]}")
	}
	limited := func(config string) string {
		return oldKong("") + shopIngress("kong", "konghq.com/plugins: limit") +
			manifest("configuration.konghq.com/v1", "KongPlugin", "name: limit, namespace: shop", "plugin: rate-limiting, config: {"+config+"}")
	}

	// Each case has flags and manifests, followed by what the output and the error must contain or, after "!", must not.
	for name, c := range map[string][]string{
		"policy on a route": {
			"", shopGateway("sluice", 80) + shopRoute + basicAuth("kind: HTTPRoute, name: web"),
			"refused: HTTPRoute shop/web", "refused: SecurityPolicy shop/auth", "(basicAuth)", "fix the refused",
		},
		"policy on a Gateway": {
			"--gateway-class old", oldClass + shopGateway("old", 80) + shopRoute + basicAuth("kind: Gateway, name: port-80"),
			"refused: HTTPRoute", "EnvoyProxy edge/config, which",
		},
		"policy without its target": {"", shopGateway("sluice", 80) + basicAuth("kind: HTTPRoute, name: web"), "incomplete: SecurityPolicy"},
		"another class": {
			"", oldClass + shopGateway("old", 80) + shopRoute + basicAuth("kind: Gateway, name: port-80"),
			"--gateway-class old", "0 refused", "nothing to serve",
		},
		"unknown class": {"--gateway-class typo", shopGateway("old", 80), "no Gateway has"},
		"merged Gateways": {
			"", oldClass + oldParameters + shopGateway("sluice", 80) + shopGateway("sluice", 81),
			"(mergeGateways)", "shares shop.test", "2 Gateways get a Service each", "0 served", "mode: stateless",
		},
		"parameters without a class": {"", oldParameters + shopGateway("sluice", 80), "different: EnvoyProxy"},
		"plain Kong":                 {kong, kongShop, "0 incomplete, 0 different, 0 refused", "mode: stateless", "createCRDs: false", "createClasses: false"},
		"idle Kong":                  {kong, oldKong(""), "nothing to serve"},
		"Kong's variables": {
			kong, shopIngress("kong", "") + oldKong(`{name: KONG_TRUSTED_IPS, value: 10.0.0.0/8}, {name: KONG_DATABASE, value: postgres}, {name: KONG_PG_PASSWORD, value: hunter2},
{name: KONG_OWN, value: hunter2}, {name: KONG_SSL_CERT_KEY, value: hunter2}, {name: KONG_NGINX_PROXY_AUTH_REQUEST, value: /a}, {name: KONG_STREAM_LISTEN, value: "0.0.0.0:9000 udp"}`),
			"trusted_ips: 10.0.0.0/8", "KONG_OWN is not", "KONG_SSL_CERT_KEY is not", "has a database",
			"!mode: stateless", "refused: Deployment", "protocol: UDP",
		},
		"stored quota": {kong, limited("month: 5, policy: cluster"), "!mode: stateless", "because of the plugin rate-limiting"},
		"bound hosts":  {kong + " --kubernetes_bind_hosts on", kongShop, "!mode: stateless", "because of kubernetes_bind_hosts"},
		"pod metadata": {
			kong,
			strings.Replace(kongShop, "metadata: {labels: {app: old,",
				"metadata: {annotations: {logs.proxy/module: a, mesh.test/inject: enabled}, labels: {app: old,", 1),
			"logs.proxy/module is not carried", "mesh.test/inject may add a sidecar",
		},
		"policy for the old pods": {
			nginx, nginxShop + manifest("networking.k8s.io/v1", "NetworkPolicy", "name: ban, namespace: edge", "spec: {podSelector: {}}"),
			"networkPolicy.enabled=false",
		},
		"default log": {nginx, nginxShop, "nginx's combined format", "r.test/ingress-nginx/controller is assumed"},
		"large pods":  {nginx, strings.Replace(nginxShop, "args:", "resources: {limits: {memory: 3Gi}}, args:", 1), "set dataPlane.resources"},
		"tolerations": {nginx, strings.Replace(nginxShop, "containers:", "tolerations: [{key: arm}], containers:", 1), "controlPlane:"},
		"TLS backend": {nginx, oldNginx + shopIngress("nginx", "nginx.ingress.kubernetes.io/backend-protocol: HTTPS"), "sends the backend an SNI"},
		"Ingress template": {
			nginx, nginxShop + manifest("a.test/v1", "Site", "name: a", "paths: [{pathType: Prefix, backend: {}}]"),
			"incomplete: Site",
		},
		"local limit":                      {kong, limited("minute: 5"), "mode: stateless"},
		"leftover annotation":              {kong, oldKong("") + shopIngress("kong", rewrite), "annotations: kong", "different: Ingress", "rewrite-target"},
		"leftover annotation without Kong": {kong, shopIngress("kong", rewrite), "which Kong ignores", "DaemonSet of Kong", "1 incomplete"},
		"ingress policy": {
			kong, kongShop + shopPolicy("podSelector: {}, ingress: [{from: ["+oldPeer+"]}]"),
			"different: NetworkPolicy", "different: Ingress",
		},
		"repaired policy": {kong, kongShop + shopPolicy("podSelector: {}, ingress: [{from: ["+oldPeer+", "+sluicePeer+"]}]"), "0 different"},
		"policy by address": {
			kong, kongShop + shopPolicy("ingress: [{from: [{ipBlock: {cidr: 10.0.0.0/24}}]}, {ports: [{port: 9090}]}]"),
			"may keep Sluice from Service shop/web",
		},
		"open port": {kong, kongShop + shopPolicy("ingress: [{ports: [{port: 80}]}]"), "0 different"},
		"egress policy": {
			nginx, nginxShop + shopPolicy("policyTypes: [Egress], egress: [{to: ["+oldPeer+"]}]"),
			"different: NetworkPolicy", "served: Ingress",
		},
		"unknown namespace label": {
			nginx, nginxShop + shopPolicy("egress: [{to: [{namespaceSelector: {matchLabels: {role: ingress}}}]}]"),
			"may select the old controller",
		},
		"policy on a backend": {"", oldClass + shopGateway("sluice", 80) + shopRoute + basicAuth("kind: Service, name: web"), "refused: HTTPRoute"},
		"existing class": {
			nginx, nginxShop + manifest("networking.k8s.io/v1", "IngressClass", "name: nginx", "spec: {controller: k8s.io/ingress-nginx}"),
			"createClasses: false", "!createCRDs",
		},
		"unrendered": {
			nginx, shopIngress("nginx", "") + shopPolicy("egress: [{to: [{namespaceSelector: {matchLabels: {name: ingress-nginx}}}]}]") +
				manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", "name: edge",
					"spec: {chart: {spec: {chart: ingress-nginx}}, values: {controller: {config: {a: hunter2}}}}") +
				manifest("argoproj.io/v1alpha1", "Application", "name: shop", "spec: {source: {chart: shop, helm: {values: 'ingress: {className: nginx}'}}}"),
			"incomplete: HelmRelease", "not read: controller.config", "incomplete: Application", "may select the old controller",
		},
	} {
		out, err := checkManifests(t, c[0]+" --all", c[1])
		expectTexts(t, name, out+fmt.Sprint(err), append(c[2:], "!hunter2"))
	}
}

// expectTexts checks that an output contains each text, or lacks it if it starts with "!".
func expectTexts(t *testing.T, name, out string, expectations []string) {
	t.Helper()
	for _, expectation := range expectations {
		if text, unwanted := strings.CutPrefix(expectation, "!"); strings.Contains(out, text) == unwanted {
			t.Errorf("%s: want %s in\n%s", name, expectation, out)
		}
	}
}
