package ingress

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// StreamTranslators translate TCPIngresses, UDPIngresses and ingress-nginx's tcp-services and udp-services to
// routes on stream_listen.
var StreamTranslators = []*graph.Translator{
	graph.NewTranslator("tcpingress", kinds.TCPIngress, func(v *graph.View, o *kinds.StreamIngress) { translateStreamIngress(v, kinds.TCPIngress, "tcp", o) }),
	graph.NewTranslator("udpingress", kinds.UDPIngress, func(v *graph.View, o *kinds.StreamIngress) { translateStreamIngress(v, kinds.UDPIngress, "udp", o) }),
	graph.NewTranslator("stream-services", kinds.ConfigMap, translateStreamServices),
}

// streamSource is an object that defines stream routes.
type streamSource struct {
	ref    graph.Ref
	object metav1.Object
	// protocol is tcp or udp.
	protocol string
	// annotated, conditions and plugins come from Kong's annotations.
	annotated  schema.Object
	conditions routing.Conditions
	plugins    kong.PluginSet
	// err is the reason to refuse all streams.
	err  error
	seen map[string]bool
}

// streamClaims holds the tie_break of each route with a protocol and an expression.
var streamClaims graph.Fact[[2]string, string]

// add adds the route for a port and an optional server name. A route that is not valid closes its streams,
// so that no broader one serves them.
func (s *streamSource) add(v *graph.View, port int, host string, to backend.Ref) {
	terms := []string{fmt.Sprintf("net.dst.port == %d", port)}
	if host != "" {
		terms = append(terms, routing.Hostname("tls.sni", host))
	}
	expression := strings.Join(append(terms, s.conditions.Terms...), " && ")
	if won := s.claim(v, expression); !won {
		v.Warn(s.ref, "PortConflict", "port %d of %s is already served by an earlier rule or an older object", port, describeHost(host))
		return
	}

	closed := schema.Object{
		"expression": expression, "protocols": []any{"tcp", "tls"}, "tie_break": routing.TieBreak(s.object),
		"priority": routing.Precedence{Host: routing.HostRank(host), Conditions: s.conditions}.Priority(),
	}
	if s.protocol == "udp" {
		closed["protocols"] = []any{"udp"}
	}

	key := s.protocol + " " + expression
	e := graph.Entity{Kind: "routes", Fields: maps.Clone(closed)}
	maps.Copy(e.Fields, s.annotated)
	e.Fields["name"] = fmt.Sprintf("%s.%s.%s.%d_%s", s.protocol, s.ref.Name.Namespace, s.ref.Name.Name, port, strings.ReplaceAll(host, "*", "_"))
	protocols, _ := e.Fields["protocols"].([]any)

	to.Options.Protocol = s.protocol
	to.Options.Passthrough = slices.Contains(protocols, "tls_passthrough")
	service, err := backend.Resolve(v, to)
	e.Fields["service"] = graph.Reference(service)

	if err := cmp.Or(v.Rejection(), s.err, err, v.Validate(e)); err != nil {
		v.Warn(s.ref, "NotServed", "streams on port %d are refused: %v", port, err)
		id := v.Add(key, graph.Entity{Kind: "routes", Fields: closed})
		v.Add(key, graph.Entity{Kind: "route_backends", Fields: schema.Object{"route": graph.Reference(id), "weight": int64(1)}})
		return
	}
	id := v.Add(key, e)
	s.plugins.Attach(v, key, "route", id)
}

// claim reports whether this is the first rule with an expression, in the oldest object that has one.
func (s *streamSource) claim(v *graph.View, expression string) bool {
	if s.seen[expression] {
		return false
	}
	s.seen[expression] = true
	key := [2]string{s.protocol, expression}
	own := routing.TieBreak(s.object)
	streamClaims.Publish(v, key, own)
	return own == slices.Min(append(slices.Collect(maps.Keys(streamClaims.Values(v, key))), own))
}
