package gateway

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// socket is a port of a Gateway. TCP and UDP can use the same number.
type socket struct {
	port int32
	udp  bool
}

func (s socket) String() string {
	if s.udp {
		return fmt.Sprintf("%d-udp", s.port)
	}
	return strconv.Itoa(int(s.port))
}

func (s socket) protocol() corev1.Protocol {
	if s.udp {
		return corev1.ProtocolUDP
	}
	return corev1.ProtocolTCP
}

func (s socket) compare(other socket) int {
	return cmp.Or(cmp.Compare(s.port, other.port), cmp.Compare(s.protocol(), other.protocol()))
}

// portMap maps the ports of a Gateway to ports of the data planes.
type portMap map[socket]int32

// gatewayPorts returns a Gateway's ports. It is a unit so that other Gateways do not rerun with allPorts.
var gatewayPorts = graph.NewFunc("gateway-ports", nil, func(v *graph.View, name graph.Name) portMap {
	return allPorts.Call(v, struct{}{})[name]
})

// wantedPorts returns the sorted ports that a Gateway needs. They include those of listeners that are
// not valid, so that a missing Secret does not change a load balancer. The result is nil if the Gateway
// gets no Service.
var wantedPorts = graph.NewFunc("gateway-wanted-ports", nil, func(v *graph.View, name graph.Name) []socket {
	g := resolveGateway.Call(v, name)
	if g == nil || !g.class.served || g.class.unmanaged {
		return nil
	}
	ports := []socket{}
	for _, listeners := range append(slices.Collect(maps.Values(g.sets)), g.listeners) {
		for _, l := range listeners {
			if l.protocol != "" {
				ports = append(ports, l.socket())
			}
		}
	}
	slices.SortFunc(ports, socket.compare)
	return slices.Compact(ports)
})

// allPorts allocates the ports of all Gateways. The only record of an allocation is the target port in
// the Gateway's Service, so it survives restarts, and a port is taken for as long as any Service leads
// to it or recently did. A Gateway lacks a port if the range is exhausted.
var allPorts = graph.NewFunc("gateway-port-allocation", nil, func(v *graph.View, _ struct{}) map[graph.Name]portMap {
	config := v.Config()
	pool := portPool{first: int32(config.FirstGatewayPort), last: int32(config.LastGatewayPort), taken: map[int32]bool{}}
	if template := proxyService(v); template != nil {
		for _, port := range template.Spec.Ports {
			pool.take(port.TargetPort.IntVal)
		}
	}
	for _, reserved := range kinds.AdminListeners.List(v) {
		for _, port := range reserved.Spec.Ports {
			pool.take(port.Port)
		}
	}
	services := gatewayServices.List(v, config.ProxyService.Namespace)
	slices.SortFunc(services, func(a, b *corev1.Service) int { return graph.CompareAge(a, b) })
	recorded := map[string]portMap{}
	for _, service := range append(services, kinds.FormerService.List(v)...) {
		if recorded[service.Name] == nil {
			recorded[service.Name] = portMap{}
		}
		for _, port := range service.Spec.Ports {
			key := socket{port.Port, port.Protocol == corev1.ProtocolUDP}
			wasFree := pool.take(port.TargetPort.IntVal)
			if wasFree && recorded[service.Name][key] == 0 {
				recorded[service.Name][key] = port.TargetPort.IntVal
			}
		}
	}
	gateways := kinds.Gateway.List(v)
	slices.SortFunc(gateways, func(a, b *gatewayv1.Gateway) int { return graph.CompareAge(a, b) })
	allocated := map[graph.Name]portMap{}
	for _, object := range gateways {
		name := graph.NameOf(object)
		ports := portMap{}
		previous := recorded[serviceName(config, name)]
		wanted := wantedPorts.Call(v, name)
		for _, port := range wanted {
			if target := previous[port]; target != 0 {
				ports[port] = target
			} else {
				target = pool.allocate(fmt.Sprintf("%s:%s", name, port))
				if target != 0 {
					ports[port] = target
				}
			}
		}
		// A Service needs a port, and deleting it would lose the Gateway's address.
		if wanted != nil && len(ports) == 0 && previous != nil {
			ports = previous
		}
		allocated[name] = ports
	}
	return allocated
})

// portPool is the range kubernetes_gateway_ports.
type portPool struct {
	first, last int32
	taken       map[int32]bool
}

// take reserves a port, and reports whether it was in the range and free.
func (p portPool) take(port int32) bool {
	if port < p.first || port > p.last || p.taken[port] {
		return false
	}
	p.taken[port] = true
	return true
}

// allocate reserves a free port, or returns 0. It uses linear probing from a hash of key: after a
// restart, the lowest free port would often be one that was just freed and still gets traffic.
func (p portPool) allocate(key string) int32 {
	size := p.last - p.first + 1
	sum := sha256.Sum256([]byte(key))
	if int(size) <= len(p.taken) {
		return 0
	}
	for offset := binary.BigEndian.Uint32(sum[:]) % uint32(size); ; offset = (offset + 1) % uint32(size) {
		if port := p.first + int32(offset); p.take(port) {
			return port
		}
	}
}
