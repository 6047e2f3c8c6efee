package ingress_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress"
)

func TestStreams(t *testing.T) {
	defer func(c graph.Config) { graphtest.Config = c }(graphtest.Config)
	graphtest.Config.TCPServices = graph.Name{Namespace: "default", Name: "tcp"}
	graphtest.Config.UDPServices = graph.Name{Namespace: "default", Name: "udp"}
	t.Chdir("testdata/streams")
	graphtest.Golden(t, ingress.StreamTranslators)
}

func TestKongPathsShareLimitsByBackend(t *testing.T) {
	result := graphtest.Translate(t, ingress.Translators, `
{kind: Service, metadata: {name: api}, spec: {ports: [{port: 80}, {port: 81}]}}
---
{kind: KongPlugin, metadata: {name: limit}, plugin: rate-limiting, config: {hour: 3}}
---
kind: Ingress
metadata: {name: api, annotations: {konghq.com/plugins: limit}}
spec:
  ingressClassName: sluice
  rules:
  - http:
      paths:
      - {path: /~alice, pathType: Prefix, backend: {service: {name: api, port: {number: 80}}}}
      - {path: "/~/v[0-9]+", pathType: Prefix, backend: {service: {name: api, port: {number: 80}}}}
      - {path: /other, pathType: Prefix, backend: {service: {name: api, port: {number: 81}}}}
`)

	var scopes []any
	for _, e := range result.Entities {
		if e.Kind == "plugins" {
			scopes = append(scopes, e.Fields["counter_scope"])
		}
	}
	if len(scopes) != 3 || slices.Contains(scopes, nil) || scopes[0] != scopes[1] || scopes[0] == scopes[2] {
		t.Errorf("counter scopes = %v, want only the first two equal", scopes)
	}

	for _, want := range []string{"^(?:/v[0-9]+)(?:/|$)", "/~alice/"} {
		if !strings.Contains(result.Text, want) {
			t.Errorf("no route has %s:\n%s", want, result.Text)
		}
	}
}
