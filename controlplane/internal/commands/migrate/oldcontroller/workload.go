package oldcontroller

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// harmlessPodFields are those for which the chart has its own values.
const harmlessPodFields = `serviceAccount serviceAccountName automountServiceAccountToken securityContext imagePullSecrets restartPolicy
	schedulerName enableServiceLinks shareProcessNamespace dnsPolicy volumes hostname subdomain os`

func (in *Installation) readWorkload() {
	c := in.controller
	r := in.report(c.object)
	switch {
	case c.object.GetKind() == "DaemonSet":
		in.setValue(r, "kind", "dataPlane.kind", "DaemonSet")
	case c.replicas == nil:
		in.Values.set("dataPlane.replicas", int32(1))
	case *c.replicas > 0:
		in.setValue(r, "replicas", "dataPlane.replicas", *c.replicas)
	default:
		r.warn("set dataPlane.replicas", "it is scaled to zero")
	}

	for field, value := range fieldsOf(c.object, "spec") {
		if field == "minReadySeconds" && fmt.Sprint(value) != "0" {
			in.setValue(r, field, "dataPlane."+field, value)
		}
	}

	for field, value := range fieldsOf(c.object, "spec", "template", "spec") {
		switch {
		case value == false, isOneOf(field, "containers initContainers hostNetwork terminationGracePeriodSeconds"): // read below
		case field == "tolerations": // every node may have the taint
			in.setValue(r, field, "dataPlane."+field, value)
			in.Values.set("controlPlane."+field, value)
		case isOneOf(field, "nodeSelector priorityClassName dnsConfig hostAliases"):
			in.setValue(r, field, "dataPlane."+field, value)
		case field == "affinity":
			in.setValue(r, field, "dataPlane."+field, in.affinity(r))
		case field == "topologySpreadConstraints" && c.object.GetKind() != "DaemonSet":
			in.setValue(r, field, "dataPlane."+field, c.spread())
		case field == "dnsPolicy" && !strings.HasPrefix(string(c.pod.Spec.DNSPolicy), "ClusterFirst"):
			r.warn("set dns_resolver in dataPlane.settings if you rely on it", "dnsPolicy %v is not carried over", value)
		case field == "topologySpreadConstraints", isOneOf(field, harmlessPodFields):
			r.Harmless = append(r.Harmless, field)
		default:
			r.warn(fixByHand, "the pod's %s is not carried over", field)
		}
	}

	in.readPodMetadata(r)
	in.readGracePeriod(r)
	in.readHostPorts(r)
	c.reportContainers(r, in.product)
}

// reportResources reports a pod that has more CPU or memory than the chart gives a data plane.
// It must follow readAutoscaler.
func (in *Installation) reportResources() {
	const chartMemoryLimit = 1 << 30
	chartMilliCPU := int64(200)
	if in.Values.get("dataPlane.autoscaling.enabled") == true {
		chartMilliCPU = 500
	}
	own := in.controller.container.Resources
	memory := max(own.Requests.Memory().Value(), own.Limits.Memory().Value())
	if own.Requests.Cpu().MilliValue() > chartMilliCPU || memory > chartMemoryLimit {
		in.report(in.controller.object).warn("set dataPlane.resources for your load",
			"its resources are not carried over, and exceed the chart's request of %dm CPU or limit of 1Gi", chartMilliCPU)
	}
}

// affinity returns the pod's affinity, in which Sluice's pods avoid each other and not the old controller's.
func (in *Installation) affinity(r *Report) *corev1.Affinity {
	c := in.controller
	affinity := c.pod.Spec.Affinity
	if affinity == nil || affinity.PodAntiAffinity == nil {
		return affinity
	}

	dataPlanes := &metav1.LabelSelector{MatchLabels: map[string]string{"app.kubernetes.io/name": "sluice-dataplane"}}
	if in.o.InPlace {
		dataPlanes = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: inPlaceLabel, Operator: metav1.LabelSelectorOpExists}}}
	}

	retarget := func(term *corev1.PodAffinityTerm) {
		if matches(term.LabelSelector, c.pod.Labels) {
			term.LabelSelector = dataPlanes
			term.Namespaces = nil
		}
	}

	anti := affinity.PodAntiAffinity
	for i, term := range anti.RequiredDuringSchedulingIgnoredDuringExecution {
		if in.o.InPlace && matches(term.LabelSelector, c.pod.Labels) && !slices.Contains(term.MatchLabelKeys, "pod-template-hash") {
			r.warn("have one more free node than replicas, or make that anti-affinity preferred first",
				"its required anti-affinity keeps Sluice's pods away from the old ones by %s, because they get the same labels", term.TopologyKey)
		}
		retarget(&anti.RequiredDuringSchedulingIgnoredDuringExecution[i])
	}

	for i := range anti.PreferredDuringSchedulingIgnoredDuringExecution {
		retarget(&anti.PreferredDuringSchedulingIgnoredDuringExecution[i].PodAffinityTerm)
	}
	return affinity
}

// spread returns the pod's constraints without their selectors, for which the chart supplies its own.
func (c *controller) spread() []corev1.TopologySpreadConstraint {
	constraints := c.pod.Spec.TopologySpreadConstraints
	for i := range constraints {
		constraints[i].LabelSelector = nil
	}
	return constraints
}

func (in *Installation) readPodMetadata(r *Report) {
	pod := in.controller.pod
	if labels := withoutBookkeeping(pod.Labels); len(labels) > 0 && !in.o.InPlace { // see copyLabels
		in.setValue(r, "the pod's labels", "dataPlane.podLabels", labels)
	}
	if isTrue(pod.Annotations["prometheus.io/scrape"]) {
		r.warn("set serviceMonitor.enabled, or name the status port in dataPlane.podAnnotations", "the pod's prometheus.io annotations are not carried over")
	}

	in.reportInjection(in.controller.object, pod.Labels, pod.Annotations)
	annotations := withoutBookkeeping(pod.Annotations)
	for key := range sorted(maps.Clone(annotations)) {
		namesContainer := containsName(key, in.controller.container.Name)
		namesPorts := strings.HasSuffix(strings.ToLower(key), "ports") && annotations[key] != "" && !in.o.InPlace
		if namesContainer || namesPorts {
			r.warn("adapt it in dataPlane.podAnnotations: the container dataplane listens on 8000 and 8443, unless inPlace.ports is set",
				"the pod's annotation %s is not carried over", key)
			delete(annotations, key)
		}
	}

	if len(annotations) > 0 {
		in.setValue(r, "the pod's annotations", "dataPlane.podAnnotations", annotations)
	}
}

// reportInjection reports the labels and annotations that ask for a sidecar.
func (in *Installation) reportInjection(u *unstructured.Unstructured, all ...map[string]string) {
	for _, metadata := range all {
		for key, value := range sorted(metadata) {
			if strings.Contains(key, "inject") && isOneOf(value, "true enabled ingress") {
				in.report(u).warn("check that it works in pods without a service account token, which data planes lack",
					"%s may add a sidecar, which was not checked", key)
			}
		}
	}
}

// The chart's defaults, in seconds.
const (
	chartDrain    = 15
	chartShutdown = 30
	maxDrain      = 3600
)

// sleepInHook matches the wait of a preStop command.
var sleepInHook = regexp.MustCompile(`(?:\bsleep |--wait[= ])(\d+)`)

// shutdownDelay returns the seconds for which a stopping pod accepts connections, so that load balancers can remove it.
func (c *controller) shutdownDelay() int64 {
	flag, _ := strconv.ParseInt(c.flags["shutdown-grace-period"], 10, 32)
	hooks := c.container.Lifecycle
	switch {
	case hooks == nil, hooks.PreStop == nil:
	case hooks.PreStop.Sleep != nil:
		return flag + hooks.PreStop.Sleep.Seconds
	case hooks.PreStop.Exec != nil:
		if match := sleepInHook.FindStringSubmatch(strings.Join(hooks.PreStop.Exec.Command, " ")); match != nil {
			sleep, _ := strconv.ParseInt(match[1], 10, 32)
			return flag + sleep
		}
	}
	return flag
}

// readGracePeriod only ever lengthens the chart's periods.
func (in *Installation) readGracePeriod(r *Report) {
	drain := min(max(in.controller.shutdownDelay(), chartDrain), maxDrain)
	if in.controller.flags["shutdown-grace-period"] != "" {
		in.setValue(r, "--shutdown-grace-period", "dataPlane.drainSeconds", drain)
	} else if drain > chartDrain {
		in.setValue(r, "the preStop hook's wait", "dataPlane.drainSeconds", drain)
	}
	if period := in.controller.pod.Spec.TerminationGracePeriodSeconds; period != nil {
		in.setValue(r, "terminationGracePeriodSeconds", "dataPlane.terminationGracePeriodSeconds", max(*period, drain+chartShutdown))
	}
}

// readHostPorts carries over the ports on the node. The chart opens those of the Service there.
func (in *Installation) readHostPorts(r *Report) {
	c := in.controller
	ports := map[string]int32{}
	for _, p := range c.container.Ports {
		if target := in.target(p.ContainerPort, p.Protocol); p.HostPort != 0 && target != "" {
			ports[target] = p.HostPort
		}
		if p.HostIP != "" {
			r.warn("publish the address with proxy.externalIPs", "the node's ports are not carried over, because the chart cannot limit them to a hostIP")
			return
		}
	}

	switch {
	case len(ports) == 0 && !c.pod.Spec.HostNetwork:
		return
	case in.Values.get("proxy.loadBalancerSourceRanges") != nil:
		r.warn("choose one of the two", "the node's ports are not carried over, because they would bypass loadBalancerSourceRanges")
		return
	case c.pod.Spec.HostNetwork:
		ports = map[string]int32{httpTarget: c.port("http-port", 80), httpsTarget: c.port("https-port", 443)}
		in.setValueLater(r, "hostNetwork", "dataPlane.hostNetwork", true)
		// In the node's network a pod can set no sysctl, so ports below 1024 need root.
		in.Takeover.set("dataPlane.podSecurityContext", Values{"runAsUser": 0, "sysctls": []any{}})
		if in.product == ingressNginx && !isTrue(in.config["disable-ipv6"]) {
			in.Warnings = append(in.Warnings,
				"if clients reach the nodes over IPv6, set proxy.ipFamilyPolicy=PreferDualStack; otherwise Sluice listens only on IPv4")
		}
	default:
		in.setValueLater(r, "hostPort", "dataPlane.hostPorts", true)
	}

	for _, s := range in.streams {
		old := c.declaredPort(s.ContainerPort, s.Protocol).HostPort
		if c.pod.Spec.HostNetwork {
			old = s.ContainerPort
		}
		if old != s.Port {
			r.warn("change it in proxy.streams, or close it with a firewall",
				"Sluice opens the port %d on the node, which the old controller does not", s.Port)
		}
	}

	if in.o.InPlace {
		in.keepPortMaps(r, ports)
	}
	for target, path := range sorted(map[string]string{httpTarget: "proxy.httpPort", httpsTarget: "proxy.httpsPort"}) {
		switch published := in.Values.get(path); {
		case ports[target] == 0:
			r.warn("close it with a firewall if necessary", "Sluice also opens %s on the node", path)
		case published == nil, in.o.InPlace: // there the chart's Service has no clients
			in.Values.set(path, ports[target])
		case published != ports[target]:
			r.warn("set "+path+" to the one that clients use", "the node's port %d becomes %d, the port of the Service", ports[target], published)
		}
	}
}

// keepPortMaps keeps the Service's ports in X-Forwarded-Port, where the chart would take those on the node.
func (in *Installation) keepPortMaps(r *Report, nodePorts map[string]int32) {
	published := func(path string, standard int32) int32 {
		port, _ := in.Values.get(path).(int32)
		return cmp.Or(port, standard)
	}
	http := published("proxy.httpPort", 80)
	https := published("proxy.httpsPort", 443)
	if cmp.Or(nodePorts[httpTarget], http) == http && cmp.Or(nodePorts[httpsTarget], https) == https {
		return
	}
	c := in.controller
	pairs := fmt.Sprintf("%d:%d, %d:%d", http, c.port("http-port", 80), https, c.port("https-port", 443))
	in.setValue(r, "the Service's ports", "dataPlane.settings.port_maps", pairs)
}
