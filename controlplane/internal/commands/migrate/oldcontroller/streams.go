package oldcontroller

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// stream is an item of proxy.streams.
type stream struct {
	Port          int32           `json:"port"`
	ContainerPort int32           `json:"containerPort"`
	Protocol      corev1.Protocol `json:"protocol"`
	NodePort      int32           `json:"nodePort,omitempty"`
	ProxyProtocol bool            `json:"proxyProtocol,omitempty"`
	// published is set if the main Service has the port.
	published bool
}

func (s *stream) name() string { return fmt.Sprint(strings.ToLower(string(s.Protocol)), "-", s.Port) }

func (s *stream) publish(port, nodePort int32) {
	s.published = true
	s.Port = port
	s.NodePort = nodePort
}

// stream returns the stream on a port of the controller, or nil.
func (in *Installation) stream(port int32, protocol corev1.Protocol) *stream {
	for _, s := range in.streams {
		if s.ContainerPort == port && s.Protocol == cmp.Or(protocol, corev1.ProtocolTCP) {
			return s
		}
	}
	return nil
}

func (in *Installation) readStreams() {
	for setting, protocol := range sorted(map[string]corev1.Protocol{
		"kubernetes_tcp_services": corev1.ProtocolTCP,
		"kubernetes_udp_services": corev1.ProtocolUDP,
	}) {
		u, data := in.configMap(setting)
		for key, value := range sorted(data) {
			port, err := strconv.ParseUint(key, 10, 16)
			if err != nil || port == 0 {
				continue // the translator reports it
			}

			r := in.report(u)
			s := &stream{Port: int32(port), ContainerPort: int32(port), Protocol: protocol}
			isTCP := protocol == corev1.ProtocolTCP
			if isTCP && (slices.Contains(chartPorts, s.Port) || in.target(s.Port, protocol) != "") {
				r.warn("change the key, and keep the public port with proxy.streams", "key %s is not carried over, because the gateway uses that port", key)
				continue
			}

			parts := strings.Split(strings.TrimSpace(value), ":")
			s.ProxyProtocol = isTCP && len(parts) > 2 && strings.EqualFold(parts[2], "PROXY")
			if s.ProxyProtocol && isTrue(in.config["enable-real-ip"]) {
				in.configure(r, key, nodeSettings{"nginx_stream_set_real_ip_from": in.realIPRanges()})
			}

			in.streams = append(in.streams, s)
			r.Keys = append(r.Keys, key)
			r.Carried = append(r.Carried, "key "+key+" -> proxy.streams")
		}
	}
}

// addStreams sets proxy.streams, once the Services have told the public ports.
func (in *Installation) addStreams() {
	var beside []stream
	used := []int32{in.redirectPort}
	if in.o.InPlace {
		used = append(used, in.controller.port("http-port", 80), in.controller.port("https-port", 443))
	}

	for _, s := range in.streams {
		if s.NodePort != 0 {
			in.Takeover.set("proxy.streams", in.streams)
		}
		in.allowPort(s.ContainerPort)
		item := *s
		item.NodePort = 0
		beside = append(beside, item)
		used = append(used, s.ContainerPort)
	}

	if beside != nil {
		in.Values.set("proxy.streams", beside)
	}
	in.moveGatewayPorts(used)
}

// moveGatewayPorts chooses a free range for Gateways if one of the chart's default ranges has a used port.
func (in *Installation) moveGatewayPorts(used []int32) {
	isFree := func(first, last int32) bool {
		return !slices.ContainsFunc(used, func(port int32) bool { return port >= first && port <= last })
	}
	if isFree(10000, 29999) {
		return
	}
	for first := int32(11000); first < 30000; first += 1000 {
		if isFree(first, first+999) {
			in.Values.set("controller.gatewayPorts", fmt.Sprint(first, "-", first+999))
			return
		}
	}
}
