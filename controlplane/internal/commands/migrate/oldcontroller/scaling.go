package oldcontroller

import (
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	policyv1 "k8s.io/api/policy/v1"
)

func (in *Installation) readAutoscaler() {
	workload := in.controller.object
	for _, u := range in.list("HorizontalPodAutoscaler") {
		var spec struct {
			autoscalingv2.HorizontalPodAutoscalerSpec
			// CPU is the field of autoscaling/v1.
			CPU int32 `json:"targetCPUUtilizationPercentage"`
		}
		err := convert(u.Object["spec"], &spec)
		if namespaceOf(u)+"/"+spec.ScaleTargetRef.Name != nameOf(workload) || workload.GetKind() != "Deployment" {
			continue
		}

		r := in.reportDecoded(u, err)
		minimum := int32(1)
		if spec.MinReplicas != nil {
			minimum = max(1, *spec.MinReplicas)
		}

		in.Values.set("dataPlane.autoscaling.enabled", true)
		in.setValue(r, "minReplicas", "dataPlane.replicas", minimum)
		if in.o.InPlace {
			in.holdReplicas(minimum, spec.MaxReplicas)
			in.replaced = append(in.replaced, u)
		}

		in.setValue(r, "maxReplicas", "dataPlane.autoscaling.maxReplicas", spec.MaxReplicas)
		if spec.Behavior != nil {
			in.setValue(r, "behavior", "dataPlane.autoscaling.behavior", spec.Behavior)
		}
		if spec.CPU != 0 {
			in.setValue(r, "targetCPUUtilizationPercentage", "dataPlane.autoscaling.targetCPUUtilization", spec.CPU)
		}

		var metrics []autoscalingv2.MetricSpec
		for _, m := range spec.Metrics {
			if m.Resource == nil || m.Resource.Target.Type == "" {
				r.warn("add one for Sluice to dataPlane.autoscaling.metrics", "a metric of type %s is not carried over", m.Type)
				continue
			}
			metrics = append(metrics, m)
		}
		if metrics != nil {
			in.setValue(r, "metrics", "dataPlane.autoscaling.metrics", metrics)
		}
	}
}

// holdReplicas gives Sluice as many pods as the old controller has now, until the takeover. No autoscaler
// works while two select the same pods.
func (in *Installation) holdReplicas(minimum, maximum int32) {
	current := in.controller.replicas
	if current == nil || *current <= minimum {
		return
	}
	in.Values.set("dataPlane.replicas", min(*current, maximum))
	in.Takeover.set("dataPlane.replicas", minimum)
}

func (in *Installation) warnOfOneReplica() {
	one := int32(1)
	if in.Values.get("dataPlane.replicas") == one || in.Takeover.get("dataPlane.replicas") == one {
		in.Warnings = append(in.Warnings, "the values run one data plane, like the old controller: all requests fail while its node is drained or down, "+
			"and a new pod serves nothing until a control plane is up; set dataPlane.replicas to 2 or more")
	}
}

func (in *Installation) readDisruptionBudget() {
	c := in.controller
	for _, u := range in.list("PodDisruptionBudget") {
		var spec policyv1.PodDisruptionBudgetSpec
		err := convert(u.Object["spec"], &spec)
		if namespaceOf(u) != namespaceOf(c.object) || !matches(spec.Selector, c.pod.Labels) {
			continue
		}
		spec.Selector = nil
		in.setValue(in.reportDecoded(u, err), "spec", "dataPlane.podDisruptionBudget", spec)
		if in.o.InPlace { // the old budget selects Sluice's pods too, and a pod can have only one
			disabled := Values{"enabled": false}
			_ = convert(spec, &disabled) // it was decoded from JSON
			in.Values.set("dataPlane.podDisruptionBudget", disabled)
			in.Takeover.set("dataPlane.podDisruptionBudget.enabled", true)
			in.replaced = append(in.replaced, u)
		}
	}
}
