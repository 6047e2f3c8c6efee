package e2e

import (
	"strings"
	"testing"
)

func TestKubernetesReportsForeignPolicies(t *testing.T) {
	t.Parallel()
	k := newKubeFixture(t)
	k.must(k.InstallGatewayAPI(t.Context(), "standard"))
	k.grant("secrets")

	for _, group := range []string{"allowed.test", "forbidden.test"} {
		k.apply(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: guards.%s}, spec: {group: %[1]s, scope: Namespaced,
names: {kind: Guard, plural: guards}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`, group)
		eventually(t, waitTimeout, func() error {
			return k.Apply(t.Context(),
				`{apiVersion: `+group+`/v1, kind: Guard, metadata: {name: auth, namespace: default}, spec: {targetRef: {kind: Gateway, name: edge},
targetRefs: [{group: "", kind: Service, name: web}], targetSelectors: [{kind: HTTPRoute, matchLabels: {guarded: "true"}}]}}`)
		})
	}

	k.apply(
		`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: guards}, rules: [{apiGroups: [allowed.test], resources: [guards], verbs: [list]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: guards},
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: guards}, subjects: [{kind: ServiceAccount, name: sluice, namespace: default}]}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: sluice}, spec: {controllerName: sluice-gateway.github.io/controller}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge}, spec: {gatewayClassName: sluice, listeners: [{name: http, port: 80, protocol: HTTP}]}}`,
	)
	for route, gateway := range map[string]string{"served": "edge", "elsewhere": "other"} {
		k.apply(`{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s, labels: {guarded: "true"}},
spec: {parentRefs: [{name: %s}], rules: [{backendRefs: [{name: web, port: %s}]}]}}`, route, gateway, k.port)
	}

	kubeconfig, err := k.ServiceAccountKubeconfig(t.Context(), "default", "sluice")
	k.must(err)
	c := newCluster(t, 0, "--kubernetes_controller=on", "--kubeconfig", kubeconfig, "--kubernetes_trusted_namespaces=default")

	const events = "/api/v1/events?fieldSelector=reason=IgnoredPolicy"
	for _, target := range []string{"edge", "served", "web"} {
		k.await(events+",involvedObject.name="+target, "Guard default/auth (allowed.test)")
	}
	c.awaitMetric("sluice_kubernetes_synced 1")
	if got := k.text(events); strings.Contains(got, "elsewhere") {
		t.Errorf("a route of another Gateway got an Event: %s", got)
	}
}
