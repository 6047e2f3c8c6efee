package kubernetes

import (
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/election"
)

// ErrNotRead is the result of CheckCandidate until all objects are loaded.
var ErrNotRead = errors.New("the controller has not read the whole cluster")

// Lease returns the lock that kubernetes_lease names. Updates of statuses do not delay its requests.
func (c *Controller) Lease() (election.Lock, error) {
	value := c.o.Settings.String("kubernetes_lease")
	namespace, name, _ := strings.Cut(value, "/")
	if len(validation.IsDNS1123Label(namespace)) > 0 || len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, fmt.Errorf("kubernetes_lease: %q: expected namespace/name", value)
	}
	return election.NewLock(c.clients.reads, namespace, name), nil
}

// CheckCandidate returns ErrNotRead until a follower has loaded all objects once, and nil from then on.
func (c *Controller) CheckCandidate() error {
	if !c.hasRead.Load() {
		return ErrNotRead
	}
	return nil
}
