package gateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/foreignpolicy"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// route translates a route of any kind to one routes entity for each match and placement.
type route struct {
	v      *graph.View
	ref    graph.Ref
	object metav1.Object
	// backendProtocol is grpc, tcp, udp, or empty for HTTP.
	backendProtocol string

	attachments []attachment
	groups      kong.RouteGroups
	// annotated and conditions are what annotations add to every entity.
	annotated  schema.Object
	conditions routing.Conditions
	// unresolved is the first reference that is not valid.
	unresolved *problem
}

func (r *route) isStream() bool { return isPlainStream(r.backendProtocol) }

// translate adds the route's entities, and returns the function that updates its status.
func (r *route) translate(common gatewayv1.CommonRouteSpec, hostnames []gatewayv1.Hostname, specs []ruleSpec) func(*gatewayv1.RouteStatus) {
	invalidAnnotation := r.readAnnotations()
	if len(hostnames) > 0 {
		hostnames = slices.Clip(hostnames)
		for _, alias := range r.conditions.Aliases {
			hostnames = append(hostnames, gatewayv1.Hostname(alias))
		}
	}

	r.attachments = attach(r.v, r.ref, common.ParentRefs, hostnames)
	if !slices.ContainsFunc(r.attachments, func(a attachment) bool { return a.parent.class.served }) {
		return r.status(nil, nil)
	}

	foreignpolicy.Warn(r.v, r.ref, r.object)
	kong.WarnUnread(r.v, r.ref, r.object.GetAnnotations())
	broken := cmp.Or(r.v.Rejection(), invalidAnnotation)
	if common.UseDefaultGateways == gatewayv1.GatewayDefaultScopeAll {
		broken = errors.New("spec.useDefaultGateways is not supported")
	}

	placements := place(r.attachments, hostnames)
	var dropped []string
	var usable bool
	for i, spec := range specs {
		rule := r.newRule(i, spec, broken)
		if len(placements) == 0 {
			r.resolveTargets(rule, nil) // for ResolvedRefs
		}
		for j, p := range placements {
			r.addRule(rule, j, p)
		}
		if rule.invalid != nil {
			dropped = append(dropped, fmt.Sprintf("spec.rules[%d]: %v", i, rule.invalid))
		}
		usable = usable || rule.invalid == nil
	}

	switch {
	case broken != nil:
		return r.status(newProblem(gatewayv1.RouteReasonUnsupportedValue, "%v", broken), nil)
	case dropped == nil:
		return r.status(nil, nil)
	case !usable:
		return r.status(newProblem(gatewayv1.RouteReasonUnsupportedValue, "%s", strings.Join(dropped, "; ")), nil)
	}
	return r.status(nil, newProblem(gatewayv1.RouteReasonUnsupportedValue, "Dropped Rule %s", strings.Join(dropped, "; ")))
}

// readAnnotations reads Kong's route annotations.
func (r *route) readAnnotations() error {
	r.annotated = schema.Object{}
	invalid := kong.ApplyRouteAnnotations(r.object.GetAnnotations(), r.annotated)
	if r.isStream() && (r.annotated["methods"] != nil || r.annotated["headers"] != nil) {
		return fmt.Errorf("annotations cannot make a %s match methods or headers", r.ref.Kind.Name)
	}
	if protocols, _ := r.annotated["protocols"].([]any); r.backendProtocol == "grpc" && slices.Equal(protocols, []any{"https"}) {
		r.annotated["protocols"] = []any{"grpcs"}
	}
	var err error
	r.conditions, err = routing.TakeConditions(r.annotated)
	return cmp.Or(invalid, err)
}

// addRule adds the entities of a rule for the placement with the given index.
func (r *route) addRule(rule *rule, index int, p *placement) {
	targets := r.resolveTargets(rule, p)
	for i, m := range rule.matches {
		if m.terms == nil {
			continue
		}
		// An invalid match refuses more requests than were meant, which is justified only if the rule restricts access.
		if m.invalid != nil && !rule.guarded {
			continue
		}

		// As in Kong's controller. The name ends in exactly two numbers, so dots in it are harmless.
		name := fmt.Sprintf("%s.%s.%s.%d.%d", strings.ToLower(r.ref.Kind.Name), r.ref.Name.Namespace, r.ref.Name.Name, rule.index, i)
		if index > 0 {
			name += fmt.Sprintf("_%d", index)
		}
		fields := r.matchFields(rule, m, p)
		if r.v.Rejection() == nil { // a duplicate name may have caused the rejection
			fields["name"] = name
		}

		if rule.denied || p.closed {
			id := r.v.Add(name, graph.Entity{Kind: "routes", Fields: fields})
			r.deny(name, id)
			continue
		}

		maps.Copy(fields, r.annotated)
		maps.Copy(fields, rule.timeouts)
		rule.filters.setOn(fields, m.prefix)
		id := targets.addRoute(r.v, name, fields, m.prefix)
		r.groups.Attach(r.v, rule.plugins, kongRoute(rule, m), name, id)
		addPlugin(r.v, name, id, "cors", rule.filters.cors)
		addPlugin(r.v, name, id, "retry", rule.retry)
	}
}

// kongRoute identifies the route that Kong's controller would give a match. It merges those that differ
// only in their paths.
func kongRoute(rule *rule, m match) string {
	terms := slices.DeleteFunc(slices.Clone(m.terms), func(term string) bool { return strings.Contains(term, "http.path ") })
	text, _ := json.Marshal([]any{terms, rule.BackendRefs, rule.Filters}) // they were decoded from JSON
	return string(text)
}

// deny makes a route refuse everything. Leaving it out would let a broader route serve its requests.
func (r *route) deny(key, id string) {
	if r.isStream() {
		r.v.Add(key+" 0", graph.Entity{Kind: "route_backends", Fields: schema.Object{"route": graph.Reference(id), "weight": int64(1)}})
	} else {
		kong.Deny(r.v, key, id, http.StatusInternalServerError)
	}
}

// matchFields returns the fields that decide which requests a routes entity gets.
func (r *route) matchFields(rule *rule, m match, p *placement) schema.Object {
	fields := schema.Object{"strip_path": false, "preserve_host": true}
	host := "http.host"
	switch plain := len(p.listeners) > 0 || slices.Contains(p.protocols, "http"); {
	case r.isStream() && len(p.listeners) == 0, isPlainStream(p.protocols[0]):
		fields = schema.Object{"protocols": []any{p.protocols[0]}}
		host = "tls.sni"
	case r.isStream():
		fields = schema.Object{"protocols": []any{"tls"}} // the listener decides on passthrough
		host = "tls.sni"
	case r.backendProtocol == "grpc" && plain:
		fields["protocols"] = []any{"grpc", "grpcs"}
	case r.backendProtocol == "grpc":
		fields["protocols"] = []any{"grpcs"}
	case plain:
		fields["protocols"] = []any{"http", "https"}
	default:
		fields["protocols"] = []any{"https"}
	}

	hosts := slices.Clone(p.ports) // a placement has ports or hostnames
	for _, hostname := range p.hostnames {
		hosts = append(hosts, routing.Hostname(host, hostname))
	}
	if hosts != nil {
		hosts = []string{routing.AnyOf(hosts...)}
	}
	fields["expression"] = strings.Join(slices.Concat(hosts, m.terms, r.conditions.Terms), " && ")

	m.precedence.Host = p.rank
	m.precedence.Conditions = r.conditions
	if m.precedence.Path == routing.RegexPath {
		m.precedence.Order = r.conditions.RegexPriority
	}
	fields["priority"] = m.precedence.Priority()
	fields["tie_break"] = fmt.Sprintf("%s%s%03d", m.tieBreak(), routing.TieBreak(r.object), rule.index)
	if p.closed {
		fields["tie_break"] = fmt.Sprint(fields["tie_break"], " closed") // the route's valid listeners win
	}

	setList(fields, "listeners", p.listeners)
	if len(p.listeners) == 0 && p.rank == 0 {
		fields["fallback"] = true // a route for all hosts must not hide those of the Admin API
	}
	return fields
}
