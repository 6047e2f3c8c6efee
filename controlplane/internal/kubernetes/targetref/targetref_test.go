package targetref

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"
)

func TestMatches(t *testing.T) {
	kind := schema.GroupKind{Group: "gateway.networking.k8s.io", Kind: "HTTPRoute"}
	route := &metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: map[string]string{"app": "web"}}
	for _, c := range []struct {
		namespace, spec string
		want            bool
	}{
		{"shop", "targetRef: {group: gateway.networking.k8s.io, kind: HTTPRoute, name: web, sectionName: a}", true},
		{"shop", "targetRef: {group: example.com, kind: HTTPRoute, name: web}", false},
		{"shop", "targetRefs: [{kind: Gateway, name: web}, {kind: HTTPRoute, name: api}]", false},
		{"shop", "targetRefs: [7, null, {kind: HTTPRoute, name: web}]", true},
		{"edge", "targetRef: {kind: HTTPRoute, name: web}", false},
		{"edge", "targetRef: {kind: HTTPRoute, name: web, namespace: shop}", true},
		{"shop", "targetSelectors: [{kind: HTTPRoute, matchLabels: {app: web}}]", true},
		{"shop", "targetSelectors: [{kind: HTTPRoute, matchLabels: {app: api}}]", false},
		{"shop", "targetSelectors: [{kind: HTTPRoute, matchExpressions: [{key: app, operator: DoesNotExist}]}]", false},
		{"shop", "targetSelectors: [{kind: HTTPRoute, matchExpressions: [{key: app, operator: Unknown}]}]", true},
		{"edge", "targetSelectors: [{kind: HTTPRoute}]", false},
		{"edge", "targetSelectors: [{kind: HTTPRoute, namespaces: {from: All}}]", true},
		{"shop", "targetRef: web", false},
	} {
		policy := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("spec: {"+c.spec+"}"), &policy.Object); err != nil {
			t.Fatal(err)
		}
		policy.SetNamespace(c.namespace)

		if got := slices.ContainsFunc(Of(policy), func(target Target) bool { return target.Matches(kind, route) }); got != c.want {
			t.Errorf("%s in %s: matches = %v, want %v", c.spec, c.namespace, got, c.want)
		}
	}
}
