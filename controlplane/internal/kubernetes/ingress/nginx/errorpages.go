package nginx

import (
	"net"
	"net/netip"
	"strconv"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
)

// errorPages reads default-backend, of which the first port is used, and custom-http-errors.
func (r *reader) errorPages(d *Directives) {
	name := r.text("default-backend")
	if name == "" {
		return
	}
	service := kinds.Service.Get(r.v, r.ing.Namespace, name)
	if service == nil || len(service.Spec.Ports) == 0 {
		r.ignore("default-backend", "Service "+name+" is missing or has no port")
		return
	}
	port := service.Spec.Ports[0].Port
	d.DefaultBackend = &networkingv1.IngressServiceBackend{Name: name, Port: networkingv1.ServiceBackendPort{Number: port}}
	var codes []any
	for _, item := range r.list("custom-http-errors", "") {
		code, err := strconv.ParseInt(item, 10, 64)
		if err != nil || code < 300 || code > 599 {
			r.ignore("custom-http-errors", "expected statuses from 300 to 599")
			return
		}
		codes = append(codes, code)
	}
	switch _, err := netip.ParseAddr(service.Spec.ClusterIP); {
	case codes == nil:
	case err != nil:
		r.ignore("custom-http-errors", "Service "+name+" has no cluster IP")
	case !r.v.Supports(directivesTerm):
		r.ignore("custom-http-errors", lacksPlugin)
	default:
		d.config["error_codes"] = codes
		d.config["error_url"] = "http://" + net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(int(port))) + "/"
	}
}
