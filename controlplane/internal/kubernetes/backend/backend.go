// Package backend translates a port of a Kubernetes Service to a service, an upstream and its targets.
// All routes that use the port with the same Options share these entities.
package backend

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/foreignpolicy"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	// ErrNotFound means that the Service or its port does not exist.
	ErrNotFound = errors.New("not found")
	// ErrUnsupportedProtocol means that the port's protocol or appProtocol cannot be proxied to.
	ErrUnsupportedProtocol = errors.New("unsupported protocol")
)

// Ref refers to a port of a Service, by number or by name.
type Ref struct {
	Service graph.Name
	Port    intstr.IntOrString
	Options Options
	// IngressNginx reads the Service as ingress-nginx does: Port may be a targetPort, and appProtocol is ignored.
	IngressNginx bool
}

// Options holds what a route sets for its backend. A field that is set overrides the Service's
// annotations and KongUpstreamPolicy.
type Options struct {
	// Protocol is http, https, grpc, grpcs, tcp, tls or udp. Leave it empty for an HTTP route, so that the
	// Service decides. With grpc and tcp, the Service can still ask for TLS.
	Protocol string
	// Passthrough forwards a stream unchanged, whatever TLS the Service asks for.
	Passthrough bool
	// ConnectTimeout, ReadTimeout and WriteTimeout are in milliseconds.
	ConnectTimeout, ReadTimeout, WriteTimeout int
	// Tries is the number of retries plus one.
	Tries int
	// ClientCertificate is the ID of the certificate to present if the backend uses TLS.
	ClientCertificate string
	TLS               TLSOptions
	Upstream          UpstreamOptions

	ignoreAppProtocol bool
}

// UpstreamOptions holds the Options that need an upstream of their own.
type UpstreamOptions struct {
	// Fields is a JSON object with fields of the upstream, such as hash_on or host_header.
	Fields string
	// ServiceUpstream sends requests to the Service's DNS name instead of its endpoints.
	ServiceUpstream bool
}

// port is a resolved port of a Service.
type port struct {
	service graph.Name
	number  int32
	udp     bool
}

func (p port) source() graph.Ref { return graph.Ref{Kind: kinds.Service.Kind, Name: p.service} }

// get returns the Service and its port. It fails only in a unit that is about to lose its callers.
func (p port) get(v *graph.View) (*corev1.Service, corev1.ServicePort, error) {
	return findPort(v, p.service, intstr.FromInt32(p.number), p.udp)
}

type serviceKey struct {
	port
	options Options
}

// String names the unit. It omits unset options, so that adding an option changes no entity ID.
func (k serviceKey) String() string {
	return fmt.Sprintf("%s.%s.%d%s", k.service.Namespace, k.service.Name, k.number, variant(k.options))
}

type result struct {
	id string
	// upstreamID is set only in the result of an upstream.
	upstreamID string
	err        error
}

// Resolve returns the ID of the service for a Service port. Its errors wrap ErrNotFound or
// ErrUnsupportedProtocol, unless the catalog refuses the entities. If the Service's annotations,
// plugins or policies are invalid, Resolve succeeds with a service that responds with 500.
func Resolve(v *graph.View, ref Ref) (serviceID string, err error) {
	r := resolve.Call(v, ref)
	return r.id, r.err
}

// resolve is memoized, so that a change of the Service reruns a route only if the result changes.
var resolve = graph.NewFunc("backend", nil, func(v *graph.View, ref Ref) result {
	p, err := ref.find(v)
	if err != nil {
		return result{err: err}
	}
	ref.Options.ignoreAppProtocol = ref.IngressNginx && appProtocolMatters(v, p, ref.Options)
	return service.Call(v, serviceKey{p, ref.Options})
})

func (r Ref) find(v *graph.View) (port, error) {
	if r.IngressNginx {
		r.Port = r.nginxPort(v)
	}
	udp := r.Options.Protocol == "udp"
	_, p, err := findPort(v, r.Service, r.Port, udp)
	return port{r.Service, p.Port, udp}, err
}

func findPort(v *graph.View, name graph.Name, want intstr.IntOrString, udp bool) (*corev1.Service, corev1.ServicePort, error) {
	s := kinds.Service.Get(v, name.Namespace, name.Name)
	if s == nil {
		return nil, corev1.ServicePort{}, kinds.Service.Blamef(name, "the Service %s was %w", name, ErrNotFound)
	}

	err := kinds.Service.Blamef(name, "port %s of Service %s was %w", want.String(), name, ErrNotFound)
	for _, p := range s.Spec.Ports {
		if want != intstr.FromInt32(p.Port) && want != intstr.FromString(p.Name) {
			continue
		}
		if p.Protocol != corev1.ProtocolSCTP && (p.Protocol == corev1.ProtocolUDP) == udp {
			return s, p, nil
		}
		err = kinds.Service.Blamef(name, "port %s of Service %s: %w %s", want.String(), name, ErrUnsupportedProtocol, cmp.Or(p.Protocol, corev1.ProtocolTCP))
	}

	if s.Spec.Type == corev1.ServiceTypeExternalName && want.IntVal > 0 && errors.Is(err, ErrNotFound) {
		return s, corev1.ServicePort{Port: want.IntVal}, nil // such a Service need not list its ports
	}
	return nil, corev1.ServicePort{}, err
}

var service = graph.NewFunc("service", serviceKey.source, func(v *graph.View, k serviceKey) result {
	s, p, err := k.get(v)
	if err != nil {
		return result{err: err}
	}
	protocol, err := chooseProtocol(s, p, k.options)
	if err != nil {
		return result{err: err}
	}
	foreignpolicy.Warn(v, k.source(), s)
	kong.WarnUnread(v, k.source(), s.Annotations)
	plugins, pluginErr := kong.Plugins(v, k.source(), s.Annotations)
	fields, err := serviceFields(v, k, s, p, protocol)
	e := graph.Entity{Kind: "services", Fields: fields}
	if err = cmp.Or(v.Rejection(), err, pluginErr); err == nil {
		err = kong.NameAnnotations(v.Validate(e), s.Annotations)
	}
	if err != nil {
		v.Warn(k.source(), "Invalid", "requests to port %d are refused: %v", k.number, err)
		return result{id: addRefusingService(v, k, protocol)}
	}
	id := v.Add("", e)
	plugins.Attach(v, "", "service", id)
	return result{id: id}
})

func serviceFields(v *graph.View, k serviceKey, s *corev1.Service, p corev1.ServicePort, protocol protocol) (schema.Object, error) {
	host := upstream.Call(v, upstreamKey{k.port, k.options.Upstream})
	fields := schema.Object{"name": k.String(), "host": host.id, "port": int64(k.number)}
	if err := cmp.Or(host.err, kong.ApplyServiceAnnotations(s.Annotations, fields)); err != nil {
		return nil, err
	}

	o := k.options
	for field, milliseconds := range map[string]int{"connect_timeout": o.ConnectTimeout, "read_timeout": o.ReadTimeout, "write_timeout": o.WriteTimeout} {
		if milliseconds != 0 {
			fields[field] = int64(milliseconds)
		}
	}

	if o.Tries != 0 {
		fields["retries"] = int64(o.Tries - 1)
	}
	if protocol.family != "http" && fields["path"] == "/" { // Kong's default
		delete(fields, "path")
	}
	return fields, applyProtocol(v, s, p, o, protocol, fields)
}

// addRefusingService adds a service that no request gets through. It keeps the ID, so that routes do
// not change, and has no name if the catalog refused that. Its host is an upstream without targets,
// which also closes streams.
func addRefusingService(v *graph.View, k serviceKey, p protocol) string {
	host := fmt.Sprintf("%.8x.invalid", sha256.Sum256([]byte(k.String())))
	v.Add("", graph.Entity{Kind: "upstreams", Fields: schema.Object{"name": host}})
	fields := schema.Object{"host": host, "protocol": p.family}
	if v.Rejection() == nil {
		fields["name"] = k.String()
	}
	id := v.Add("", graph.Entity{Kind: "services", Fields: fields})
	if p.family != "tcp" && p.family != "udp" {
		kong.DenyService(v, "", id, http.StatusInternalServerError)
	}
	return id
}

// variant returns the suffix that tells apart the names of entities with different options. It is
// empty for the zero value.
func variant(options any) string {
	var set strings.Builder
	value := reflect.ValueOf(options)
	for i := range value.NumField() {
		if field := value.Field(i); !field.IsZero() {
			fmt.Fprintf(&set, "%s=%#v;", value.Type().Field(i).Name, field)
		}
	}
	if set.Len() == 0 {
		return ""
	}
	return fmt.Sprintf(".%.6x", sha256.Sum256([]byte(set.String())))
}
