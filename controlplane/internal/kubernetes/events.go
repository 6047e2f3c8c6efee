package kubernetes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
)

const (
	// eventRefreshInterval is how often the Event of a lasting problem is renewed. By default the API
	// server deletes an Event after an hour.
	eventRefreshInterval = 30 * time.Minute
	maxEventMessage      = 1024
	maxEventNamePrefix   = 200
)

var eventKind = &graph.Kind{Name: "Event", Resource: corev1.SchemeGroupVersion.WithResource("events")}

// recordEvent creates or renews an Event for as long as a unit reports it.
func (r *reporter) recordEvent(ctx context.Context, t task) error {
	r.mu.Lock()
	wanted := r.wanted[t] != nil
	r.mu.Unlock()
	if !wanted {
		return nil
	}
	if err := r.warn(ctx, t.object, t.reason, t.message); err != nil {
		return err
	}
	r.queues[eventQueue].AddAfter(t, eventRefreshInterval)
	return nil
}

// warn records a Warning Event. Its name is derived from its content, so that a restart or another leader
// renews it instead of adding a duplicate.
func (r *reporter) warn(ctx context.Context, ref graph.Ref, reason, message string) error {
	object := r.cache.get(ref)
	if object == nil {
		return nil
	}

	message = graph.OneLine(message)
	if len(message) > maxEventMessage {
		message = strings.ToValidUTF8(message[:maxEventMessage-3], "") + "..."
	}
	now := metav1.Now()
	hash := sha256.Sum256([]byte(string(object.GetUID()) + "\x00" + reason + "\x00" + message))
	prefix := strings.TrimRight(ref.Name.Name[:min(len(ref.Name.Name), maxEventNamePrefix)], ".-")
	event, err := encode(eventKind, &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s.%.8x", prefix, hash), Namespace: cmp.Or(ref.Name.Namespace, metav1.NamespaceDefault)},
		InvolvedObject: corev1.ObjectReference{
			APIVersion: ref.Kind.Resource.GroupVersion().String(),
			Kind:       ref.Kind.Name,
			Namespace:  ref.Name.Namespace,
			Name:       ref.Name.Name,
			UID:        object.GetUID(),
		},
		Type:           corev1.EventTypeWarning,
		Reason:         reason,
		Message:        message,
		Count:          1,
		FirstTimestamp: now,
		LastTimestamp:  now,
		Source:         corev1.EventSource{Component: fieldManager},
	})
	if err != nil {
		return err
	}

	events := r.client.Resource(eventKind.Resource).Namespace(event.GetNamespace())
	_, err = events.Create(ctx, event, metav1.CreateOptions{FieldManager: fieldManager})
	switch {
	case err == nil:
		r.log.Warn("problem with a Kubernetes object", "object", ref, "reason", reason, "message", message)
	case apierrors.IsAlreadyExists(err):
		patch := fmt.Appendf(nil, `{"lastTimestamp":%q}`, now.UTC().Format(time.RFC3339))
		_, err = events.Patch(ctx, event.GetName(), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldManager})
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil
	}
	return err
}
