package oldcontroller

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// The names of the chart's container ports.
const (
	httpTarget     = "proxy"
	httpsTarget    = "proxy-tls"
	redirectTarget = "proxy-redirect"
)

// chartPorts lists the TCP ports that the chart's data planes use.
var chartPorts = []int32{8000, 8007, 8008, 8443}

// containerPort returns the port that a Service's port leads to, or 0 if the controller has no such name.
func (c *controller) containerPort(p corev1.ServicePort) int32 {
	if p.TargetPort.Type == intstr.Int {
		return cmp.Or(p.TargetPort.IntVal, p.Port)
	}
	for _, own := range c.container.Ports {
		if own.Name == p.TargetPort.StrVal {
			return own.ContainerPort
		}
	}
	return 0
}

// declaredPort returns the container's first entry for a port, or the zero value.
func (c *controller) declaredPort(number int32, protocol corev1.Protocol) corev1.ContainerPort {
	for _, own := range c.container.Ports {
		if own.ContainerPort == number && cmp.Or(own.Protocol, corev1.ProtocolTCP) == protocol {
			return own
		}
	}
	return corev1.ContainerPort{}
}

// isOwnPort reports whether a port is that of the controller's metrics or webhook.
func (c *controller) isOwnPort(port int32) bool {
	return port == c.port("healthz-port", 10254) || strings.HasSuffix(c.flags["validating-webhook"], fmt.Sprint(":", port))
}

// target returns the name of the chart's port that replaces one of the controller, or "".
func (in *Installation) target(port int32, protocol corev1.Protocol) string {
	switch s := in.stream(port, protocol); {
	case s != nil:
		return s.name()
	case port == 0, protocol == corev1.ProtocolUDP:
		return ""
	case port == in.controller.port("http-port", 80):
		return httpTarget
	case port == in.controller.port("https-port", 443):
		return httpsTarget
	case port == in.redirectPort:
		return redirectTarget
	}
	return ""
}

// hasServerBlock reports whether http-snippet listens on a port that the chart can open.
func (in *Installation) hasServerBlock(port int32) bool {
	listen := regexp.MustCompile(fmt.Sprintf(`\blisten\s+(\S+:)?%d\b`, port))
	return port >= 1024 && !slices.Contains(chartPorts, port) && listen.MatchString(in.config["http-snippet"])
}

// fixedNodePort returns the node port if clients may depend on it. That of a running load balancer was
// most likely allocated.
func (in *Installation) fixedNodePort(s service, p corev1.ServicePort) int32 {
	switch {
	case p.NodePort == 0, in.o.InPlace:
		return 0
	case s.spec.Type == corev1.ServiceTypeNodePort, s.spec.Type == corev1.ServiceTypeLoadBalancer && in.o.FromFiles:
		return p.NodePort
	}
	s.report.Harmless = append(s.report.Harmless, fmt.Sprintf("nodePort %d (the load balancer gets a new one)", p.NodePort))
	return 0
}

// allowPort lets the data planes listen on a port without root.
func (in *Installation) allowPort(port int32) {
	if port < 1024 {
		in.Values.set("dataPlane.podSecurityContext.sysctls", []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}})
	}
}

func (s service) reportPort(p corev1.ServicePort) {
	s.report.warn(fixByHand, "port %d, which leads to %s, is not carried over", p.Port, p.TargetPort.String())
}

// readMainPorts maps the ports of the main Service to the chart's ports http and https, and to streams.
func (in *Installation) readMainPorts(s service) {
	unused := []string{"http", "https"}
	for _, p := range s.spec.Ports {
		source := fmt.Sprint("port ", p.Port)
		port := in.controller.containerPort(p)
		if stream := in.stream(port, p.Protocol); stream != nil && !stream.published {
			stream.publish(p.Port, in.fixedNodePort(s, p))
			s.report.Carried = append(s.report.Carried, source+" -> proxy.streams")
			continue
		}

		target := in.target(port, p.Protocol)
		name := "http"
		if target == httpsTarget || p.Name == "https" || p.Port == 443 {
			name = "https"
		}

		redirects := name == "http" && target == "" && in.hasServerBlock(port)
		supported := redirects || target == httpTarget || target == httpsTarget
		switch {
		case !supported, !slices.Contains(unused, name):
			if !in.o.InPlace { // see keepService
				s.reportPort(p)
			}
			continue
		case redirects:
			in.redirectPort = port
			in.setValue(s.report, "the target of "+source, "proxy.redirectPort", port)
		case name == "https" && target == httpTarget:
			in.setValue(s.report, "the target of "+source, "proxy.httpsTarget", "http")
		}

		unused = slices.DeleteFunc(unused, func(other string) bool { return other == name })
		in.setValue(s.report, source, "proxy."+name+"Port", p.Port)
		if nodePort := in.fixedNodePort(s, p); nodePort != 0 {
			in.setValueLater(s.report, fmt.Sprint("nodePort ", nodePort), "proxy."+name+"NodePort", nodePort)
		}
	}

	for _, stream := range in.streams {
		switch {
		case !stream.published:
			unused = append(unused, stream.name())
		case stream.Protocol == corev1.ProtocolUDP:
			in.Values.set("proxy.separateUDP", false)
		}
	}
	if len(unused) > 0 {
		in.Values.set("proxy.omitPorts", unused)
	}
}

func (in *Installation) readExtraPorts(s service, path string) {
	var beside, later []corev1.ServicePort
	for _, p := range s.spec.Ports {
		target := in.target(in.controller.containerPort(p), p.Protocol)
		if target == "" {
			s.reportPort(p)
			continue
		}
		port := corev1.ServicePort{Name: p.Name, Port: p.Port, Protocol: p.Protocol, TargetPort: intstr.FromString(target)}
		beside = append(beside, port)
		port.NodePort = in.fixedNodePort(s, p)
		later = append(later, port)
	}
	in.setValue(s.report, "ports", path, beside)
	if !slices.Equal(beside, later) {
		in.setValueLater(s.report, "node ports", path, later)
	}
}
