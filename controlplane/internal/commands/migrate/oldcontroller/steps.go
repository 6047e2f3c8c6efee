package oldcontroller

import (
	"fmt"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Step is something that the operator does to take over in place.
type Step struct {
	Action string `json:"action"`
	// Notes say what else belongs to the step in this cluster.
	Notes []string `json:"notes,omitempty"`
}

func (s *Step) note(format string, arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	if !slices.Contains(s.Notes, text) {
		s.Notes = append(s.Notes, text)
	}
}

// planInPlace completes the values of a takeover in place, and lists its steps.
func (d *dependents) planInPlace() {
	unjoined := d.copyLabels()
	d.keepFirewalls(unjoined)
	d.reportNeighbors()

	install := d.installStep(unjoined)
	join := Step{Action: "Set inPlace.join=true. Sluice's pods then share the requests with the old ones."}
	if d.Values.get("networkPolicy.admitClients") == false {
		join.note("only your own policies admit clients to Sluice's pods, which kubectl port-forward does not test")
	}
	stop := d.stopStep()
	d.noteWebhooks(&join, &stop)
	d.noteMetricsServices(&stop)
	takeOver := Step{Action: "Add the takeover values."}
	if d.Takeover.get("dataPlane.hostPorts") != nil || d.Takeover.get("dataPlane.hostNetwork") != nil {
		takeOver.note("the ports on the nodes are closed from the previous step until this one is complete")
		takeOver.note("to open them on all nodes at once, give only this upgrade a dataPlane.updateStrategy with maxSurge 100%% and maxUnavailable 0")
	}
	d.Steps = []Step{install}
	if d.Values.get("inPlace.joinLabels") != nil {
		d.Steps = append(d.Steps, join)
	}
	d.Steps = append(d.Steps, stop, takeOver, d.keepStep())
}

func (d *dependents) installStep(unjoined labeled) Step {
	install := Step{
		Action: "Install Sluice with the values in the namespace " + namespaceOf(d.controller.object) + ", and compare through its own proxy Service.",
	}
	var waiting []string
	for _, s := range d.policySelections() {
		isSubject := strings.Count(s.path, ".") == 1
		isLate := s.selects(d.sluice) && !s.selects(unjoined)
		if isLate && (!isSubject || slices.Contains(d.kept, s.policy)) {
			waiting = append(waiting, idOf(s.policy).String())
		}
	}
	if waiting != nil {
		install.note("%s will select Sluice's pods only once they have joined, so the connections that this allows may fail until then",
			abbreviateList(waiting))
	}
	return install
}

func (d *dependents) stopStep() Step {
	c := d.controller
	stop := Step{Action: fmt.Sprintf("Scale %s to zero. To roll back, scale it up again.", idOf(c.object))}
	if c.object.GetKind() == "DaemonSet" {
		stop.Action = fmt.Sprintf("Give %s a nodeSelector that matches no node. To roll back, restore it.", idOf(c.object))
	}

	for _, u := range d.replaced {
		if u.GetKind() == "PodDisruptionBudget" {
			stop.note("delete %s: a pod that two budgets select cannot be evicted", idOf(u))
		} else {
			stop.note("delete %s: two autoscalers that select the same pods both stop scaling", idOf(u))
		}
	}

	for _, service := range d.servicesOf(c.object) {
		if d.isDiscoveryService(service) {
			stop.note("keep Kong's ingress controller running until you remove Kong: it may not start again while %s has Sluice's pods", idOf(service))
		}
	}

	if d.product == ingressNginx && c.shutdownDelay() == 0 {
		for _, u := range d.kept {
			if u.GetKind() == "Service" {
				stop.note("first add Sluice's label %s to the selector of %s, and remove it once the old pods are gone: they close their ports without waiting",
					inPlaceLabel, idOf(u))
			}
		}
	}
	return stop
}

// isDiscoveryService reports whether Kong's controller finds its proxies through a Service.
func (in *Installation) isDiscoveryService(service *unstructured.Unstructured) bool {
	return slices.ContainsFunc(in.companions, func(u *unstructured.Unstructured) bool {
		c := asKongController(u)
		return c != nil && c.flags["kong-admin-svc"] == nameOf(service)
	})
}

// noteWebhooks names the admission webhooks that the old pods serve.
func (d *dependents) noteWebhooks(join, stop *Step) {
	services := d.servicesOf(d.controller.object)
	for _, u := range d.o.Objects {
		if !strings.HasSuffix(u.GetKind(), "WebhookConfiguration") {
			continue
		}
		var configuration admissionv1.ValidatingWebhookConfiguration
		if err := convert(u.Object, &configuration); err != nil {
			continue
		}

		for _, hook := range configuration.Webhooks {
			ref := hook.ClientConfig.Service
			i := slices.IndexFunc(services, func(s *unstructured.Unstructured) bool { return ref != nil && nameOf(s) == ref.Namespace+"/"+ref.Name })
			failsOpen := hook.FailurePolicy != nil && *hook.FailurePolicy == admissionv1.Ignore
			switch {
			case i < 0:
			case hasNumberedTarget(services[i]):
				join.note("first delete %s %s: its Service would send admission requests to Sluice's pods", u.GetKind(), u.GetName())
			case failsOpen:
				stop.note("delete %s %s, which checks nothing without the old pods", u.GetKind(), u.GetName())
			default:
				stop.note("first delete %s %s: without the old pods it refuses every change that it checks", u.GetKind(), u.GetName())
			}
		}
	}
}

// hasNumberedTarget reports whether a Service leads to all pods that it selects. A named port leaves out those that lack it.
func hasNumberedTarget(service *unstructured.Unstructured) bool {
	var spec corev1.ServiceSpec
	_ = convert(service.Object["spec"], &spec) // the check reports wrong types
	return slices.ContainsFunc(spec.Ports, func(p corev1.ServicePort) bool { return p.TargetPort.Type == intstr.Int })
}

// noteMetricsServices names the Services that lead only to the old controller's own ports, other than its webhook.
func (d *dependents) noteMetricsServices(stop *Step) {
	for _, u := range d.servicesOf(d.controller.object) {
		var spec corev1.ServiceSpec
		_ = convert(u.Object["spec"], &spec) // the check reports wrong types
		isOwn := d.Reports[u] != nil && slices.Contains(d.Reports[u].Harmless, ownService)
		hasMetrics := slices.ContainsFunc(spec.Ports, func(p corev1.ServicePort) bool {
			return d.controller.containerPort(p) == d.healthPort() || strings.Contains(p.Name, "metrics")
		})
		if isOwn && hasMetrics {
			stop.note("%s stops working: %s", idOf(u), fixMetrics)
		}
	}
}

func (d *dependents) keepStep() Step {
	keep := Step{Action: "When you remove the old controller, keep its IngressClass, ConfigMaps and CRDs. Sluice's release owns none of its objects."}
	for _, u := range d.kept {
		if owner := ownerOf(u); owner != "" {
			keep.note("keep %s, which would be deleted with %s", idOf(u), owner)
		} else {
			keep.note("keep %s", idOf(u))
		}
	}
	return keep
}

// ownerOf describes what has installed an object, or returns "".
func ownerOf(u *unstructured.Unstructured) string {
	labels := u.GetLabels()
	annotations := u.GetAnnotations()
	application, _, _ := strings.Cut(annotations["argocd.argoproj.io/tracking-id"], ":")
	for _, owner := range [][2]string{
		{"Flux's HelmRelease", labels["helm.toolkit.fluxcd.io/name"]},
		{"Flux's Kustomization", labels["kustomize.toolkit.fluxcd.io/name"]},
		{"Argo CD's Application", application},
		{"Argo CD's Application", labels["argocd.argoproj.io/instance"]},
		{"the Helm release", annotations["meta.helm.sh/release-name"]},
		{"the installation", labels["app.kubernetes.io/instance"]},
	} {
		if owner[1] != "" {
			return owner[0] + " " + owner[1]
		}
	}
	return ""
}
