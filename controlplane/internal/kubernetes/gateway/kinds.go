package gateway

import (
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
)

// ruleSpec is a rule of any kind of route. The rules of the other kinds are subsets of an HTTPRoute's,
// except for their matches.
type ruleSpec struct {
	gatewayv1.HTTPRouteRule
	matches []match
}

func translateHTTPRoute(v *graph.View, object *gatewayv1.HTTPRoute) {
	specs := object.Spec.Rules
	if len(specs) == 0 {
		specs = make([]gatewayv1.HTTPRouteRule, 1)
	}
	var rules []ruleSpec
	for _, spec := range specs {
		rules = append(rules, ruleSpec{spec, convertMatches(spec.Matches, httpMatch)})
	}
	r := route{v: v, ref: kinds.HTTPRoute.Ref(object), object: object}
	update := r.translate(object.Spec.CommonRouteSpec, object.Spec.Hostnames, rules)
	kinds.HTTPRoute.SetStatus(v, object, func(o *gatewayv1.HTTPRoute, _ graph.Progress) { update(&o.Status.RouteStatus) })
}

func translateGRPCRoute(v *graph.View, object *gatewayv1.GRPCRoute) {
	var rules []ruleSpec
	for _, spec := range object.Spec.Rules {
		rule := gatewayv1.HTTPRouteRule{Filters: convertFilters(spec.Filters), SessionPersistence: spec.SessionPersistence}
		for _, ref := range spec.BackendRefs {
			rule.BackendRefs = append(rule.BackendRefs, gatewayv1.HTTPBackendRef{BackendRef: ref.BackendRef, Filters: convertFilters(ref.Filters)})
		}
		rules = append(rules, ruleSpec{rule, convertMatches(spec.Matches, grpcMatch)})
	}
	r := route{v: v, ref: kinds.GRPCRoute.Ref(object), object: object, backendProtocol: "grpc"}
	update := r.translate(object.Spec.CommonRouteSpec, object.Spec.Hostnames, rules)
	kinds.GRPCRoute.SetStatus(v, object, func(o *gatewayv1.GRPCRoute, _ graph.Progress) { update(&o.Status.RouteStatus) })
}

func translateTLSRoute(v *graph.View, object *gatewayv1.TLSRoute) {
	var rules []ruleSpec
	for _, spec := range object.Spec.Rules {
		rules = append(rules, streamRule("tls", spec.BackendRefs))
	}
	r := route{v: v, ref: kinds.TLSRoute.Ref(object), object: object, backendProtocol: "tcp"}
	update := r.translate(object.Spec.CommonRouteSpec, object.Spec.Hostnames, rules)
	kinds.TLSRoute.SetStatus(v, object, func(o *gatewayv1.TLSRoute, _ graph.Progress) { update(&o.Status.RouteStatus) })
}

func translateTCPRoute(v *graph.View, object *gatewayv1.TCPRoute) {
	var rules []ruleSpec
	for _, spec := range object.Spec.Rules {
		rules = append(rules, streamRule("tcp", spec.BackendRefs))
	}
	r := route{v: v, ref: kinds.TCPRoute.Ref(object), object: object, backendProtocol: "tcp"}
	update := r.translate(object.Spec.CommonRouteSpec, nil, rules)
	kinds.TCPRoute.SetStatus(v, object, func(o *gatewayv1.TCPRoute, _ graph.Progress) { update(&o.Status.RouteStatus) })
}

func translateUDPRoute(v *graph.View, object *gatewayv1.UDPRoute) {
	var rules []ruleSpec
	for _, spec := range object.Spec.Rules {
		rules = append(rules, streamRule("udp", spec.BackendRefs))
	}
	r := route{v: v, ref: kinds.UDPRoute.Ref(object), object: object, backendProtocol: "udp"}
	update := r.translate(object.Spec.CommonRouteSpec, nil, rules)
	kinds.UDPRoute.SetStatus(v, object, func(o *gatewayv1.UDPRoute, _ graph.Progress) { update(&o.Status.RouteStatus) })
}

func streamRule(protocol string, backends []gatewayv1.BackendRef) ruleSpec {
	rule := ruleSpec{matches: []match{{terms: []string{routing.Predicate("net.protocol", "==", protocol)}}}}
	for _, ref := range backends {
		rule.BackendRefs = append(rule.BackendRefs, gatewayv1.HTTPBackendRef{BackendRef: ref})
	}
	return rule
}

// convertMatches converts the matches of a rule. A rule without matches has one that is empty.
func convertMatches[M any](specs []M, convert func(M) match) []match {
	if len(specs) == 0 {
		specs = make([]M, 1)
	}
	var matches []match
	for _, spec := range specs {
		matches = append(matches, convert(spec))
	}
	return matches
}

func convertFilters(specs []gatewayv1.GRPCRouteFilter) []gatewayv1.HTTPRouteFilter {
	var filters []gatewayv1.HTTPRouteFilter
	for _, f := range specs {
		filters = append(filters, gatewayv1.HTTPRouteFilter{
			Type:                   gatewayv1.HTTPRouteFilterType(f.Type),
			RequestHeaderModifier:  f.RequestHeaderModifier,
			ResponseHeaderModifier: f.ResponseHeaderModifier,
			RequestMirror:          f.RequestMirror,
			ExtensionRef:           f.ExtensionRef,
		})
	}
	return filters
}
