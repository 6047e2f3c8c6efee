package oldcontroller

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// service is a Service that leads clients to the controller.
type service struct {
	object *unstructured.Unstructured
	spec   corev1.ServiceSpec
	report *Report
}

// ownService describes a Service that no client uses.
const ownService = "it leads only to the old controller's webhook or metrics"

// findServices returns the controller's Services, the published one first.
func (in *Installation) findServices() (services []service) {
	c := in.controller
	for _, u := range in.servicesOf(c.object) {
		s := service{object: u}
		err := convert(u.Object["spec"], &s.spec)
		if in.Reports[u] != nil {
			continue
		}
		s.spec.Type = cmp.Or(s.spec.Type, corev1.ServiceTypeClusterIP)
		if slices.ContainsFunc(s.spec.Ports, func(p corev1.ServicePort) bool { return !c.isOwnPort(c.containerPort(p)) }) {
			s.report = in.reportDecoded(u, err)
			services = append(services, s)
		} else {
			in.report(u).Harmless = []string{ownService}
		}
	}

	rank := func(s service) int {
		if nameOf(s.object) == c.flags["publish-service"] {
			return -1
		}
		return slices.Index([]corev1.ServiceType{corev1.ServiceTypeLoadBalancer, corev1.ServiceTypeNodePort, corev1.ServiceTypeClusterIP}, s.spec.Type)
	}
	slices.SortStableFunc(services, func(a, b service) int { return rank(a) - rank(b) })
	return services
}

func (in *Installation) readServices() {
	services := in.findServices()
	in.reportStatus(services)
	if in.o.InPlace {
		in.keepServices(services)
		return
	}
	if len(services) == 0 {
		in.Values.set("proxy.type", corev1.ServiceTypeClusterIP)
		return
	}

	in.readService(services[0], "proxy.")
	in.readMainPorts(services[0])
	for i, s := range services[1:] {
		if !slices.ContainsFunc(s.spec.Ports, func(p corev1.ServicePort) bool { return in.target(in.controller.containerPort(p), p.Protocol) != "" }) {
			s.report.warn(fixByHand, "it is not carried over, because none of its ports leads to the proxy")
			continue
		}
		// The chart leaves 17 characters for the suffix.
		suffix := strings.TrimPrefix(s.object.GetName(), services[0].object.GetName()+"-")
		if len(suffix) > 17 || suffix == "udp" || in.Values.get("proxy.extraServices."+suffix) != nil {
			suffix = fmt.Sprint("extra-", i+1)
		}
		in.readService(s, "proxy.extraServices."+suffix+".")
		in.readExtraPorts(s, "proxy.extraServices."+suffix+".ports")
	}
}

// reportStatus reports if the Ingresses would get another kind of address than they have.
func (in *Installation) reportStatus(services []service) {
	const fix = "set controller.statusAddresses if external-dns or another tool reads the address"
	r := in.report(in.controller.object)
	switch published := in.controller.flags["publish-service"]; {
	case in.Settings.IsSet("kubernetes_status_addresses"), in.Takeover.get("controller.publishStatus") == false:
	case published == "":
		r.warn(fix, "Ingresses get the address of Sluice's Service, and not those of the nodes")
	case len(services) == 0 || nameOf(services[0].object) != published:
		r.warn(fix, "--publish-service: Service %s was not found, or does not lead to the controller", published)
	}
}

// exclusive matches the annotations that claim an address, a DNS name or one particular load balancer.
var exclusive = regexp.MustCompile(`(?i)^external-dns\.|[/.-](ips?|ipv[46]|address(es)?|hostname|eip-allocations|ip-ids)$|loadbalancerips?$|` +
	`load-?balancer-name$|(pip-prefix|port)-id$|(pip|dns-label|pls)-name|hetzner\.cloud/name$|google\.com/neg$`)

// balancerID matches the annotations that identify a load balancer, which may be deleted with its Service.
var balancerID = regexp.MustCompile(`(load-?balancer|nodebalancer|elb)[-.]id$`)

// isExclusive reports whether only one Service can have an annotation. An annotation with a boolean value is never exclusive.
func isExclusive(key, value string) bool {
	return exclusive.MatchString(key) && !isOneOf(value, "true false")
}

// probesController reports whether the load balancer's health check asks for an endpoint that only the old controller has.
func (in *Installation) probesController(annotations map[string]string) bool {
	path := in.Settings.String("kubernetes_nginx_health_path")
	for key, value := range annotations {
		isOldPath := strings.HasPrefix(value, "/status") || (strings.Contains(value, "/healthz") && path == "")
		if strings.Contains(key, "health") && (isOldPath || value == fmt.Sprint(in.healthPort())) {
			return true
		}
	}
	return false
}

// readService carries over all of a Service but its ports, to the values that start with a prefix.
func (in *Installation) readService(s service, prefix string) {
	r := s.report
	probed := in.probesController(s.object.GetAnnotations())
	shared := map[string]string{}
	claimed := map[string]string{}
	for key, value := range sorted(withoutBookkeeping(s.object.GetAnnotations())) {
		switch {
		case probed && strings.Contains(key, "health"):
			r.warn("use a TCP check, or externalTrafficPolicy Local",
				"annotation %s is not carried over: Sluice lacks the old controller's health endpoint", key)
		case balancerID.MatchString(key):
			r.warn("to reuse it, follow your provider's steps for moving a load balancer to another Service",
				"annotation %s is not carried over, so Sluice gets a new load balancer", key)
		case isExclusive(key, value):
			claimed[key] = value
		default:
			shared[key] = value
		}
	}

	if len(shared) > 0 {
		in.setValue(r, "annotations", prefix+"annotations", shared)
	}
	if len(claimed) > 0 {
		in.setValueLater(r, "annotations that claim an address or a name", prefix+"annotations", claimed)
	}
	if labels := withoutBookkeeping(s.object.GetLabels()); len(labels) > 0 {
		in.setValue(r, "labels", prefix+"labels", labels)
	}

	in.setValue(r, "type", prefix+"type", s.spec.Type)
	in.Values.set(prefix+"externalTrafficPolicy", corev1.ServiceExternalTrafficPolicyCluster)
	for field, value := range fieldsOf(s.object, "spec") {
		switch {
		case isOneOf(field, "type selector ports"), isOneOf(fmt.Sprint(field, "=", value), serviceDefaults):
		case isOneOf(field, "clusterIP clusterIPs"):
			if field == "clusterIP" && in.o.FromFiles {
				r.warn("point its clients at Sluice's Service", "the fixed clusterIP is not carried over")
			}
		case field == "healthCheckNodePort", strings.HasPrefix(field, "loadBalancer") && s.spec.Type != corev1.ServiceTypeLoadBalancer:
			r.Harmless = append(r.Harmless, field)
		case isOneOf(field, "loadBalancerIP externalIPs"):
			in.setValueLater(r, field, prefix+field, value)
		case isOneOf(field, "externalTrafficPolicy loadBalancerClass loadBalancerSourceRanges ipFamilies ipFamilyPolicy"):
			in.setValue(r, field, prefix+field, value)
		default:
			in.setValue(r, field, prefix+"extraSpec."+field, value)
		}
	}
}

// serviceDefaults lists what an API server fills in.
const serviceDefaults = "sessionAffinity=None internalTrafficPolicy=Cluster allocateLoadBalancerNodePorts=true ipFamilyPolicy=SingleStack"
