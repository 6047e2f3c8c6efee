package sandbox

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/scripts/e2e/kube"
)

// staticRange holds the addresses that a Service may request with spec.loadBalancerIP.
const staticRange = "10.98.0.0/16"

// startServiceProxy does the work of kube-proxy and of a cloud load balancer.
func (s *Sandbox) startServiceProxy(ctx context.Context) {
	listeners := map[string]map[frontend]io.Closer{}
	watch(ctx, s, "/api/v1/services", func(service *corev1.Service, deleted bool) {
		key := service.Namespace + "/" + service.Name
		s.services.setService(key, service, deleted)
		var wanted []frontend
		if !deleted {
			wanted = frontends(service)
		}
		listeners[key] = s.updateListeners(ctx, key, listeners[key], wanted)

		ip := loadBalancerIP(service)
		assigned := slices.ContainsFunc(service.Status.LoadBalancer.Ingress, func(i corev1.LoadBalancerIngress) bool { return i.IP == ip })
		if !deleted && ip != "" && !assigned {
			status := "status: {loadBalancer: {ingress: [{ip: " + ip + "}]}}"
			err := s.Do(ctx, http.MethodPatch, "/api/v1/namespaces/"+service.Namespace+"/services/"+service.Name+"/status", status, nil)
			s.warn(ctx, "cannot assign a load balancer IP", err)
		}
	})
	watch(ctx, s, "/apis/discovery.k8s.io/v1/endpointslices", s.services.setSlice)
}

// warn logs an error unless the object was deleted or the sandbox is closing.
func (s *Sandbox) warn(ctx context.Context, message string, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, kube.ErrNotFound) {
		s.log.Warn(message, "error", err)
	}
}

// loadBalancerIP returns 10.97.x.y for a LoadBalancer Service with the cluster IP 10.96.x.y, or the
// address in staticRange that it requests. It returns "" if the Service gets none.
func loadBalancerIP(service *corev1.Service) string {
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return ""
	}
	if service.Spec.LoadBalancerIP == "" {
		return strings.Replace(service.Spec.ClusterIP, "10.96.", "10.97.", 1)
	}
	if ip, err := netip.ParseAddr(service.Spec.LoadBalancerIP); err == nil && netip.MustParsePrefix(staticRange).Contains(ip) {
		return ip.String()
	}
	return ""
}

// frontend is an address at which a port of a Service is reachable.
type frontend struct {
	address, portName string
	udp               bool
}

func frontends(service *corev1.Service) (all []frontend) {
	for _, ip := range []string{service.Spec.ClusterIP, loadBalancerIP(service)} {
		for _, port := range service.Spec.Ports {
			if net.ParseIP(ip) != nil && ip != kube.APIServerIP && port.Protocol != corev1.ProtocolSCTP {
				all = append(all, frontend{net.JoinHostPort(ip, strconv.Itoa(int(port.Port))), port.Name, port.Protocol == corev1.ProtocolUDP})
			}
		}
	}
	return all
}

// updateListeners closes and opens listeners so that a Service has the wanted ones.
func (s *Sandbox) updateListeners(ctx context.Context, service string, open map[frontend]io.Closer, wanted []frontend) map[frontend]io.Closer {
	kept := map[frontend]io.Closer{}
	for f, listener := range open {
		if slices.Contains(wanted, f) {
			kept[f] = listener
		} else {
			_ = listener.Close()
		}
	}

	for _, f := range wanted {
		if kept[f] != nil {
			continue
		}
		listener, err := s.open(ctx, f, func() string { return s.services.pick(service, f.portName) })
		if err != nil {
			s.warn(ctx, "cannot serve a Service", err)
			continue
		}
		kept[f] = listener
	}
	return kept
}

func (s *Sandbox) open(ctx context.Context, f frontend, target func() string) (io.Closer, error) {
	if f.udp {
		return forwardUDP(ctx, f.address, target)
	}
	return s.forward(ctx, f.address, target)
}

// Expose makes a server on the node's loopback interface reachable from pods, until ctx is done. It
// returns the address for them.
func (s *Sandbox) Expose(ctx context.Context, address string) (string, error) {
	listener, err := s.forward(ctx, nodeIP+":0", func() string { return address })
	if err != nil {
		return "", err
	}
	return listener.Addr().String(), nil
}

// forward relays each connection at address to the address that target returns.
func (s *Sandbox) forward(ctx context.Context, address string, target func() string) (net.Listener, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		defer stop()
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(client.(*net.TCPConn), target())
		}
	}()
	return listener, nil
}

// relay copies both ways until both sides have closed. It passes on half-closes and resets.
func relay(client *net.TCPConn, target string) {
	defer func() { _ = client.Close() }()
	conn, err := net.Dial("tcp", target)
	if err != nil {
		_ = client.SetLinger(0)
		return
	}

	server := conn.(*net.TCPConn)
	defer func() { _ = server.Close() }()

	pump := func(to, from *net.TCPConn) {
		if _, err := io.Copy(to, from); err != nil {
			_ = to.SetLinger(0)
			_ = to.Close()
		}
		_ = to.CloseWrite()
	}

	var upload sync.WaitGroup
	upload.Go(func() { pump(server, client) })
	pump(client, server)
	upload.Wait()
}
