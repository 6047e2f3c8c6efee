package gateway

import (
	"fmt"
	"maps"
	"slices"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
)

// parentKey identifies a Gateway or a ListenerSet.
type parentKey struct {
	name        graph.Name
	listenerSet bool
}

func (k parentKey) ref() graph.Ref {
	if k.listenerSet {
		return graph.Ref{Kind: kinds.ListenerSet.Kind, Name: k.name}
	}
	return graph.Ref{Kind: kinds.Gateway.Kind, Name: k.name}
}

// parent is what routes need to know about a Gateway or ListenerSet. It leaves out what changes often,
// such as server certificates and addresses, because every attached route reruns when it changes.
type parent struct {
	class             class
	gateway           graph.Name
	sections          []section
	clientCertificate string
}

// resolveParent returns nil if the parent does not exist.
var resolveParent = graph.NewFunc("resolve-parent", nil, func(v *graph.View, key parentKey) *parent {
	name := key.name
	if key.listenerSet {
		set := kinds.ListenerSet.Get(v, name.Namespace, name.Name)
		if set == nil {
			return nil
		}
		name = parentGateway(set)
	}
	g := resolveGateway.Call(v, name)
	if g == nil {
		return nil
	}
	p := &parent{class: g.class, gateway: name, clientCertificate: g.clientCertificate}
	listeners := g.listeners
	if key.listenerSet {
		listeners = g.sets[key.name]
	}
	for _, l := range listeners {
		s := l.section
		s.closed = g.class.unmanaged && (g.refused != nil || l.invalid() != nil)
		p.sections = append(p.sections, s)
	}
	return p
})

// attachment is the outcome of one parentRef of a route.
type attachment struct {
	ref    gatewayv1.ParentReference
	key    parentKey
	parent *parent
	// sections are the listeners that accept the route. If there are none, refused tells why.
	sections []section
	refused  *problem
}

// attach resolves the parentRefs of a route. It leaves out parents that do not exist.
func attach(v *graph.View, route graph.Ref, refs []gatewayv1.ParentReference, hostnames []gatewayv1.Hostname) []attachment {
	var list []attachment
	for _, ref := range refs {
		kind := ptr.Deref(ref.Kind, "Gateway")
		isParentKind := kind == "Gateway" || kind == "ListenerSet"
		if ptr.Deref(ref.Group, gatewayv1.GroupName) != gatewayv1.GroupName || !isParentKind {
			continue
		}
		a := attachment{ref: ref, key: parentKey{referencedName(route.Name.Namespace, ref.Namespace, ref.Name), kind == "ListenerSet"}}
		a.parent = resolveParent.Call(v, a.key)
		if a.parent != nil {
			a.selectSections(v, route, hostnames)
			list = append(list, a)
		}
	}
	return list
}

func (a *attachment) selectSections(v *graph.View, route graph.Ref, hostnames []gatewayv1.Hostname) {
	var named, allowed bool
	for _, s := range a.parent.sections {
		if ptr.Deref(a.ref.SectionName, s.name) != s.name || ptr.Deref(a.ref.Port, s.port) != s.port {
			continue
		}
		named = true
		if !slices.Contains(s.kinds, gatewayv1.Kind(route.Kind.Name)) || !s.namespaces.allows(v, route.Name.Namespace) {
			continue
		}
		allowed = true
		if len(intersect(s.hostname, hostnames)) > 0 {
			a.sections = append(a.sections, s)
		}
	}

	switch {
	case !named:
		a.refused = newProblem(gatewayv1.RouteReasonNoMatchingParent, "%s has no listener that matches sectionName and port", a.key.name)
	case !allowed:
		a.refused = newProblem(gatewayv1.RouteReasonNotAllowedByListeners,
			"no listener of %s allows kind %s from namespace %s", a.key.name, route.Kind.Name, route.Name.Namespace)
	case len(a.sections) == 0:
		a.refused = newProblem(gatewayv1.RouteReasonNoMatchingListenerHostname, "no listener of %s matches spec.hostnames", a.key.name)
	}

	if a.refused != nil {
		a.refused = a.refused.blaming(a.key.ref())
	}
}

// intersect returns the hostnames for which a listener serves a route.
func intersect(listener string, route []gatewayv1.Hostname) []string {
	if len(route) == 0 {
		return []string{listener}
	}
	var common []string
	for _, hostname := range route {
		if covers(listener, string(hostname)) {
			common = append(common, string(hostname))
		} else if covers(string(hostname), listener) {
			common = append(common, listener)
		}
	}
	slices.Sort(common)
	return slices.Compact(common)
}

// placement is a set of listeners and hostnames that one routes entity can serve.
type placement struct {
	// hostnames all have the given rank. They are empty if the listeners' own hostnames suffice.
	hostnames []string
	rank      int
	// listeners is empty for unmanaged Gateways.
	listeners []string
	// ports holds an expression for each TCP or UDP listener of an unmanaged Gateway.
	ports []string
	// protocols holds the protocols of the listeners.
	protocols         []string
	clientCertificate string
	// closed is section.closed, which is the same for all of the listeners.
	closed bool
}

// place groups the listeners and hostnames of a route into as few placements as it can.
func place(attachments []attachment, hostnames []gatewayv1.Hostname) []*placement {
	var list []*placement
	for _, a := range attachments {
		for _, s := range a.sections {
			if s.closed && s.displaced {
				continue
			}
			byRank := map[int][]string{}
			for _, hostname := range intersect(s.hostname, hostnames) {
				byRank[routing.HostRank(hostname)] = append(byRank[routing.HostRank(hostname)], hostname)
			}
			for _, rank := range slices.Backward(slices.Sorted(maps.Keys(byRank))) {
				list = addPlacement(list, a.parent, s, rank, byRank[rank])
			}
		}
	}
	return list
}

func addPlacement(list []*placement, to *parent, s section, rank int, hostnames []string) []*placement {
	matchedByListener := hostnames[0] == s.hostname && !to.class.unmanaged
	if hostnames[0] == "" || matchedByListener {
		hostnames = nil
	}

	i := slices.IndexFunc(list, func(p *placement) bool {
		return p.rank == rank && p.closed == s.closed && slices.Equal(p.hostnames, hostnames) && p.clientCertificate == to.clientCertificate &&
			(len(p.listeners) == 0) == to.class.unmanaged && (p.protocols[0] == "tls_passthrough") == (s.protocol == "tls_passthrough")
	})
	if i < 0 {
		i = len(list)
		list = append(list, &placement{hostnames: hostnames, rank: rank, clientCertificate: to.clientCertificate, closed: s.closed})
	}

	p := list[i]
	if to.class.unmanaged && isPlainStream(s.protocol) {
		p.ports = append(p.ports, fmt.Sprintf("net.dst.port == %d", s.port))
	}

	p.protocols = append(p.protocols, s.protocol)
	if !to.class.unmanaged && !slices.Contains(p.listeners, s.entity) {
		p.listeners = append(p.listeners, s.entity)
	}
	return list
}
