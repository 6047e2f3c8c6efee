package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
)

const (
	scenarioService = "{kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}"
	scenarioClass   = "{kind: GatewayClass, metadata: {name: sluice}, spec: {controllerName: sluice-gateway.github.io/controller}}"
)

// scenario takes the translators and a store through states of a cluster.
type scenario struct {
	*writerFixture
	config  graph.Config
	current []graphtest.Object
}

func newScenario(t *testing.T, config graph.Config) *scenario {
	s := &scenario{writerFixture: newWriterFixture(t), config: config}
	s.restart()
	return s
}

func (s *scenario) restart() {
	g := graph.New(graph.Options{
		Config: s.config, Translators: translators(), Validate: s.validator.ValidateServed, Stored: storedIn(s.store),
	})
	s.writer = newWriter(g, s.store, s.validator)
	for _, o := range s.current {
		g.Set(o.Ref, o.Object)
	}
}

// replace makes the manifests the cluster's only objects.
func (s *scenario) replace(manifests ...string) {
	s.t.Helper()
	next := graphtest.Parse(s.t, strings.Join(manifests, "\n---\n"))
	stays := map[graph.Ref]bool{}
	for _, o := range next {
		stays[o.Ref] = true
		s.graph.Set(o.Ref, o.Object)
	}
	for _, o := range s.current {
		if !stays[o.Ref] {
			s.graph.Set(o.Ref, nil)
		}
	}
	s.current = next
}

// served writes, and returns the stored entities that affect traffic.
func (s *scenario) served() string {
	s.t.Helper()
	_, err := s.write(s.t.Context())
	s.must(err)
	var text strings.Builder
	for kind := range strings.FieldsSeq("routes services plugins consumers certificates snis listeners") {
		fmt.Fprintln(&text, s.list(kind))
	}
	return text.String()
}

// check looks for texts in the entities and Events. Those that start with "!" must be absent.
func (s *scenario) check(texts ...string) {
	s.t.Helper()
	var got strings.Builder
	got.WriteString(s.served())
	for u := range s.graph.Units() {
		for _, e := range EventsOf(u) {
			fmt.Fprintln(&got, e.Object, e.Reason, e.Message)
		}
	}
	for _, text := range texts {
		if part, absent := strings.CutPrefix(text, "!"); strings.Contains(got.String(), part) == absent {
			s.t.Errorf("want %q, got:\n%s", text, &got)
		}
	}
}

// checkUnchanged compares the entities with earlier ones, also after a restart.
func (s *scenario) checkUnchanged(want string) {
	s.t.Helper()
	for restarts := range 2 {
		if got := s.served(); got != want {
			s.t.Errorf("after %d restarts, got:\n%s\nwant:\n%s", restarts, got, want)
		}
		s.restart()
	}
}

func scenarioIngress(name, host, annotations, spec string) string {
	annotations = strings.ReplaceAll(annotations, "nginx/", "nginx.ingress.kubernetes.io/")
	return fmt.Sprintf(`{kind: Ingress, metadata: {name: %s, annotations: {%s}}, spec: {ingressClassName: sluice, rules: [{host: %q, http: {paths: [
  {path: /%[1]s, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}], %[4]s}}`, name, annotations, host, spec)
}
