package kubernetes

import (
	"context"
	"errors"
	"maps"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
)

// ownerLabel marks the objects that the controller created. Its value is the name of the proxy Service,
// so that several installations can share a namespace.
const ownerLabel = "sluice-gateway.github.io/proxy-service"

// applyOwned creates, repairs or deletes an object of the controller.
func (r *reporter) applyOwned(ctx context.Context, t task) error {
	desired, source := r.desiredObject(t)
	current := r.cache.get(t.object)
	ours := current != nil && r.proxyService.Name != "" && current.GetLabels()[ownerLabel] == r.proxyService.Name
	client := r.client.Resource(t.object.Kind.Resource).Namespace(t.object.Name.Namespace)

	if desired == nil {
		if !ours || current.GetDeletionTimestamp() != nil {
			return nil
		}
		err := client.Delete(ctx, current.GetName(), metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(current.GetUID()))})
		if apierrors.IsNotFound(err) {
			return nil
		}
		return err
	}

	if current != nil && !ours {
		return r.warn(ctx, source, "ServiceConflict", t.object.String()+" exists without the label "+ownerLabel+"="+r.proxyService.Name+", so it is left alone")
	}

	u, err := encode(t.object.Kind, desired)
	if err != nil {
		return err
	}
	delete(u.Object, "status")
	labels := map[string]string{}
	maps.Copy(labels, u.GetLabels())
	labels[ownerLabel] = r.proxyService.Name
	u.SetLabels(labels)

	// Server-side apply keeps what others set, such as node ports, and changes nothing if nothing differs.
	_, err = client.Apply(ctx, u.GetName(), u, metav1.ApplyOptions{FieldManager: fieldManager, Force: true})
	if apierrors.IsInvalid(err) || apierrors.IsForbidden(err) {
		warnErr := r.warn(ctx, source, "ServiceRejected", err.Error())
		return errors.Join(err, warnErr)
	}
	return err
}

// desiredObject returns the object that a unit asks for and that unit's source, or nil.
func (r *reporter) desiredObject(t task) (metav1.Object, graph.Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, unit := range r.unitsLocked(t) {
		for _, o := range r.reports[unit].owned {
			if o.Kind == t.object.Kind && graph.NameOf(o.Object) == t.object.Name {
				return o.Object, r.reports[unit].source
			}
		}
	}
	return nil, graph.Ref{}
}
