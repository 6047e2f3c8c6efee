package sandbox

import (
	"context"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func (p *pod) reportRunning(ctx context.Context) {
	p.report(ctx, corev1.ContainerState{Running: &corev1.ContainerStateRunning{}})
}

func (p *pod) reportWaiting(ctx context.Context, reason, message string) {
	p.ready = false
	p.report(ctx, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}})
}

func (p *pod) reportTerminated(ctx context.Context, exitCode int) {
	p.ready = false
	p.report(ctx, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: int32(exitCode)}})
}

// report writes the pod's status.
func (p *pod) report(ctx context.Context, state corev1.ContainerState) {
	status := corev1.PodStatus{
		Phase:  corev1.PodRunning,
		PodIP:  p.ip.String(),
		PodIPs: []corev1.PodIP{{IP: p.ip.String()}},
		ContainerStatuses: []corev1.ContainerStatus{{
			Name:         p.container().Name,
			Image:        p.container().Image,
			State:        state,
			Ready:        p.ready,
			RestartCount: p.restarts,
		}},
	}
	switch {
	case state.Terminated != nil && state.Terminated.ExitCode == 0:
		status.Phase = corev1.PodSucceeded
	case state.Terminated != nil:
		status.Phase = corev1.PodFailed
	case state.Running == nil && p.restarts == 0:
		status.Phase = corev1.PodPending
	}

	ready := corev1.ConditionFalse
	if p.ready {
		ready = corev1.ConditionTrue
	}

	for _, kind := range []corev1.PodConditionType{corev1.PodReady, corev1.ContainersReady} {
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: kind, Status: ready, LastTransitionTime: metav1.Now()})
	}
	patch := map[string]any{"metadata": map[string]any{"uid": p.UID}, "status": status}
	err := p.sandbox.Do(ctx, http.MethodPatch, p.path()+"/status", patch, nil)
	p.sandbox.warn(ctx, "cannot update a pod's status", err)
}
