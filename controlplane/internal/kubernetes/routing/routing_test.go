package routing_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/gateway"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress"
)

func TestIngressesAndHTTPRoutesRankByPath(t *testing.T) {
	result := graphtest.Translate(t, slices.Concat(gateway.Translators, ingress.Translators), `
kind: GatewayClass
metadata: {name: shared, annotations: {konghq.com/gatewayclass-unmanaged: "true"}}
spec: {controllerName: sluice-gateway.github.io/controller}
---
kind: Gateway
metadata: {name: web}
spec: {gatewayClassName: shared, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
kind: HTTPRoute
metadata: {name: admin}
spec: {parentRefs: [{name: web}], hostnames: [a.example], rules: [{matches: [{path: {value: /admin}, method: GET}]}]}
---
kind: Ingress
metadata: {name: site, annotations: {kubernetes.io/ingress.class: sluice}}
spec:
  rules:
  - host: a.example
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: site, port: {number: 80}}}}
      - {path: /admin/help, pathType: Prefix, backend: {service: {name: site, port: {number: 80}}}}
`)

	routes := slices.DeleteFunc(result.Entities, func(e graph.Entity) bool { return e.Kind != "routes" })
	slices.SortFunc(routes, func(a, b graph.Entity) int {
		return cmp.Compare(b.Fields["priority"].(int64), a.Fields["priority"].(int64))
	})

	want := []string{`"/admin/help"`, `"/admin"`, `"/"`}
	if !slices.EqualFunc(routes, want, func(e graph.Entity, path string) bool { return strings.Contains(e.Fields["expression"].(string), path) }) {
		t.Errorf("got %v, want the order %v", routes, want)
	}
}
