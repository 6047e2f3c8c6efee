package kubernetes

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

func requestedMilliCPU(pod corev1.PodTemplateSpec) int64 {
	return pod.Spec.Containers[0].Resources.Requests.Cpu().MilliValue()
}

// A rollout needs room for all pods and one more. It must leave half of a node with 2 CPUs to the cluster's own pods.
func TestDefaultRolloutFitsOnTwoCPUs(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for _, mode := range []string{"hybrid", "ha", "stateless", "single", "dbless"} {
		var running, largest int64
		for _, o := range renderChart(t, mode) {
			if d, ok := o.(*appsv1.Deployment); ok {
				request := requestedMilliCPU(d.Spec.Template)
				running += request * int64(*d.Spec.Replicas)
				largest = max(largest, request)
			}
		}
		if total := running + largest; total == 0 || total > 1000 {
			t.Errorf("a rollout in mode %s requests %dm, want at most 1000m", mode, total)
		}
	}
}

// Whichever of the request and the target an installation sets, it scales at the same use of CPU as with 0.7.0's chart.
func TestAutoscalerKeepsItsThreshold(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	const metrics = "dataPlane.autoscaling.metrics[0]"
	for values, want := range map[string]int64{
		"mode=hybrid": 350,
		"dataPlane.autoscaling.targetCPUUtilization=50": 250,
		"dataPlane.resources.requests.cpu=200m":         140,
		"dataPlane.resources.requests.cpu=2":            1400,
		"dataPlane.resources.requests.memory=1Gi":       350,
		metrics + ".type=Resource," + metrics + ".resource.name=cpu," + metrics + ".resource.target.averageUtilization=80": 400,
	} {
		all := renderChart(t, "hybrid", "--set=dataPlane.autoscaling.enabled=true,"+values)
		target := findObject[*autoscalingv2.HorizontalPodAutoscaler](t, all, dataPlane).Spec.Metrics[0].Resource.Target
		if got := requestedMilliCPU(findPod(t, all, dataPlane)) * int64(*target.AverageUtilization) / 100; got != want {
			t.Errorf("%s: scales at %dm, want %dm", values, got, want)
		}
	}
}

func TestCPURequestCanBeRemoved(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for _, value := range []string{"resources", "resources.requests", "resources.requests.cpu"} {
		if got := requestedMilliCPU(findPod(t, renderChart(t, "hybrid", "--set=dataPlane."+value+"=null"), dataPlane)); got != 0 {
			t.Errorf("without dataPlane.%s, the request is %dm, want none", value, got)
		}
	}
}
