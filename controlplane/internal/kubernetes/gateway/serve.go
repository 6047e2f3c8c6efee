package gateway

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/foreignpolicy"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func translateGateway(v *graph.View, object *gatewayv1.Gateway) {
	ref := kinds.Gateway.Ref(object)
	g := resolveGateway.Call(v, ref.Name)
	if g == nil || !g.class.served {
		if g != nil && g.class.missing {
			retractUnmanaged(v, object)
		}
		return
	}
	cmp.Or(g.refused, g.clientCertificateProblem).warn(v, ref)
	foreignpolicy.Warn(v, ref, object)
	kong.WarnUnread(v, ref, object.Annotations)
	ports := gatewayPorts.Call(v, ref.Name)
	served := serve(v, ref, g, g.listeners, ports)
	exposed := expose(v, object, g, ports)

	acceptance := served.acceptance()
	if g.refused != nil {
		acceptance = condition(accepted, g.refused)
	}
	conditions := []metav1.Condition{acceptance, condition(resolvedRefs, cmp.Or(g.clientCertificateProblem, served.unresolved))}
	if allowsInvalidClients(object) {
		conditions = append(conditions, trueBecause(insecureFrontend,
			newProblem(gatewayv1.GatewayReasonConfigurationChanged, "clients without a valid certificate are accepted")))
	}
	notProgrammed := cmp.Or(served.stopped, served.exhausted)
	if acceptance.Status == metav1.ConditionFalse {
		notProgrammed = cmp.Or(notProgrammed, newProblem(gatewayv1.GatewayReasonInvalid, "%s", acceptance.Message))
	}
	var sets int32
	for _, listeners := range g.sets {
		if g.refused == nil && slices.ContainsFunc(listeners, func(l *listener) bool { return l.invalid() == nil }) {
			sets++
		}
	}
	v.KeepStatusIf(leavesStatus(v.Config(), g.class.controller))
	kinds.Gateway.SetStatus(v, object, func(o *gatewayv1.Gateway, p graph.Progress) {
		setConditions(&o.Status.Conditions, object.Generation,
			append(slices.Clip(conditions), condition(programmed, cmp.Or(notProgrammed, exposed.unreachable, pending(p))))...)
		o.Status.Addresses = exposed.addresses
		o.Status.AttachedListenerSets = &sets
		o.Status.Listeners = served.statuses(o.Status.Listeners, object.Generation, p)
	})
}

func allowsInvalidClients(object *gatewayv1.Gateway) bool {
	if object.Spec.TLS == nil || object.Spec.TLS.Frontend == nil {
		return false
	}
	insecure := func(c gatewayv1.TLSConfig) bool {
		return c.Validation != nil && c.Validation.Mode == gatewayv1.AllowInsecureFallback
	}
	frontend := object.Spec.TLS.Frontend
	return insecure(frontend.Default) || slices.ContainsFunc(frontend.PerPort, func(c gatewayv1.TLSPortConfig) bool { return insecure(c.TLS) })
}

func translateListenerSet(v *graph.View, object *gatewayv1.ListenerSet) {
	ref := kinds.ListenerSet.Ref(object)
	parent := parentGateway(object)
	g := resolveGateway.Call(v, parent)
	if g == nil || !g.class.served {
		return
	}

	foreignpolicy.Warn(v, ref, object)
	kong.WarnUnread(v, ref, object.Annotations)
	listeners, allowed := g.sets[ref.Name]
	served := serve(v, ref, g, listeners, gatewayPorts.Call(v, parent))
	acceptance := served.acceptance()

	var refused *problem
	switch {
	case !allowed:
		cause := kinds.Gateway.Blamef(parent, "spec.allowedListeners of Gateway %s does not allow this ListenerSet", parent)
		refused = newProblem(gatewayv1.ListenerSetReasonNotAllowed, "%v", cause)
	case g.refused != nil:
		cause := kinds.Gateway.Blamef(parent, "Gateway %s is not accepted", parent)
		refused = newProblem(gatewayv1.ListenerSetReasonParentNotAccepted, "%v", cause)
	case acceptance.Status == metav1.ConditionFalse:
		refused = &problem{reason: acceptance.Reason, message: acceptance.Message}
	}
	if refused != nil {
		refused.warn(v, ref)
		acceptance = condition(accepted, refused)
	}

	v.KeepStatusIf(leavesStatus(v.Config(), g.class.controller))
	kinds.ListenerSet.SetStatus(v, object, func(o *gatewayv1.ListenerSet, p graph.Progress) {
		setConditions(&o.Status.Conditions, object.Generation, acceptance, condition(programmed, cmp.Or(refused, served.stopped, served.exhausted, pending(p))))
		updateEntries(o, func(list []gatewayv1.ListenerStatus) []gatewayv1.ListenerStatus {
			return served.statuses(list, object.Generation, p)
		})
	})
}

// servedListeners is the outcome for the listeners of one Gateway or ListenerSet.
type servedListeners struct {
	listeners []listener
	// stopped tells why none is served, exhausted which one has no port, and unresolved which one has a
	// reference that is not valid.
	stopped, exhausted, unresolved *problem
}

// serve adds the entities of the listeners of owner.
func serve(v *graph.View, owner graph.Ref, g *gateway, listeners []*listener, ports portMap) *servedListeners {
	s := &servedListeners{}
	if g.refused != nil {
		s.stopped = newProblem(gatewayv1.GatewayReasonInvalid, "%s", g.refused.message)
	} else if err := v.Rejection(); err != nil {
		s.stopped = newProblem(gatewayv1.GatewayReasonInvalid, "%v", err)
		s.stopped.warn(v, owner)
	}

	template := serviceTemplate(v, g.name)
	proxyProtocol := template != nil && template.Annotations[proxyProtocolAnnotation] == "true"
	for _, shared := range listeners {
		l := *shared
		if l.invalid() == nil && !g.class.unmanaged && ports[l.socket()] == 0 {
			l.refused = newProblem(gatewayv1.ListenerReasonPortUnavailable, "all ports of kubernetes_gateway_ports are in use")
			s.exhausted = newProblem(gatewayv1.GatewayReasonNoResources, "listener %s: %s", l.name, l.refused.message)
		}
		if l.unresolved != nil && s.unresolved == nil {
			s.unresolved = newProblem(gatewayv1.GatewayReasonListenersNotResolved, "listener %s: %s", l.name, l.unresolved.message)
		}
		cmp.Or(l.conflict, l.unresolved, l.refused).in("listener %s", l.name).warn(v, owner)
		s.listeners = append(s.listeners, l)

		switch valid := s.stopped == nil && l.invalid() == nil; {
		case valid && g.class.unmanaged:
			serveUnmanaged(v, owner, &l, proxyService(v))
		case valid:
			v.Add(string(l.name), listenerEntity(&l, ports[l.socket()], proxyProtocol))
		case g.refused == nil && l.placeholder != "" && ports[l.socket()] != 0:
			// No route refers to this name, so the placeholder closes TLS connections and responds to HTTP with 404.
			placeholder := &listener{section: section{entity: l.entity + "_invalid", port: l.port, protocol: l.placeholder, hostname: l.hostname}}
			if e := listenerEntity(placeholder, ports[l.socket()], proxyProtocol); v.Validate(e) == nil {
				v.Add(string(l.name), e)
			}
		}
	}
	return s
}

func listenerEntity(l *listener, port int32, proxyProtocol bool) graph.Entity {
	fields := schema.Object{"name": l.entity, "port": int64(port), "public_port": int64(l.port), "protocol": l.protocol}
	setText(fields, "hostname", l.hostname)
	setText(fields, "verify_client", l.verifyClient)
	setList(fields, "certificates", l.certificates)
	setList(fields, "ca_certificates", l.caCertificates)
	if proxyProtocol && l.protocol != "udp" {
		fields["proxy_protocol"] = true
	}
	return graph.Entity{Kind: "listeners", Fields: fields}
}

// acceptance returns the Accepted condition, which is true if a listener is valid.
func (s *servedListeners) acceptance() metav1.Condition {
	var invalid []string
	for _, l := range s.listeners {
		if l.invalid() != nil {
			invalid = append(invalid, string(l.name))
		}
	}
	if len(invalid) == 0 {
		return condition(accepted, nil)
	}
	p := newProblem(gatewayv1.GatewayReasonListenersNotValid, "these listeners are not valid: %s", strings.Join(invalid, ", "))
	if len(invalid) < len(s.listeners) {
		return trueBecause(accepted, p)
	}
	return condition(accepted, p)
}

// statuses returns the statuses of the listeners, with the route counts and transition times of current.
func (s *servedListeners) statuses(current []gatewayv1.ListenerStatus, generation int64, p graph.Progress) []gatewayv1.ListenerStatus {
	var list []gatewayv1.ListenerStatus
	for _, l := range s.listeners {
		status := *listenerStatus(&current, l.name)
		status.SupportedKinds = nil
		for _, kind := range l.kinds {
			status.SupportedKinds = append(status.SupportedKinds, gatewayv1.RouteGroupKind{Group: new(gatewayv1.Group(gatewayv1.GroupName)), Kind: kind})
		}

		conflict := condition(conflicted, &problem{reason: string(gatewayv1.ListenerReasonNoConflicts)})
		if l.conflict != nil {
			conflict = trueBecause(conflicted, l.conflict)
		}

		conditions := []metav1.Condition{
			condition(accepted, cmp.Or(l.conflict, l.refused)), condition(resolvedRefs, l.unresolved), conflict,
			condition(programmed, cmp.Or(l.invalid(), s.stopped, pending(p))),
		}

		if l.overlaps {
			conditions = append(conditions, trueBecause(overlappingTLS,
				newProblem(gatewayv1.ListenerReasonOverlappingHostnames, "a client that reuses a connection for another listener's hostname gets 421")))
		}
		setConditions(&status.Conditions, generation, conditions...)
		list = append(list, status)
	}

	return list
}
