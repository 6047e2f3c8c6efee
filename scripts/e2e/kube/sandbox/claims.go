package sandbox

import (
	"context"
	"net/http"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
)

// claimDir returns the directory that holds the files of a PersistentVolumeClaim.
func (s *Sandbox) claimDir(namespace, name string) string {
	return filepath.Join(s.Dir, "claims", namespace+"_"+name)
}

// startProvisioner reports each claim as bound, and removes its files when it is deleted.
func (s *Sandbox) startProvisioner(ctx context.Context) {
	watch(ctx, s, "/api/v1/persistentvolumeclaims", func(claim *corev1.PersistentVolumeClaim, deleted bool) {
		if deleted {
			err := os.RemoveAll(s.claimDir(claim.Namespace, claim.Name))
			s.warn(ctx, "cannot delete a volume", err)
		} else if claim.Status.Phase != corev1.ClaimBound {
			path := "/api/v1/namespaces/" + claim.Namespace + "/persistentvolumeclaims/" + claim.Name + "/status"
			err := s.Do(ctx, http.MethodPatch, path, "status: {phase: Bound}", nil)
			s.warn(ctx, "cannot bind a claim", err)
		}
	})
}
