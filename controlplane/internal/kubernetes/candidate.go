package kubernetes

import (
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/election"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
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
	if c.brokenGlobal.Load() == nil {
		return ErrNotRead
	}
	return nil
}

// SavesLastValid reports whether a successor of this stateless leader would inherit the last valid versions.
func (c *Controller) SavesLastValid() bool { return !c.lastValid.Failing() }

// NeedsLastValid names a broken object for which a follower would refuse all requests unless it inherited
// the last valid version, or returns "".
func (c *Controller) NeedsLastValid() string { return ptr.Deref(c.brokenGlobal.Load(), "") }

func (c *Controller) findBrokenGlobal() string {
	if name := c.config.NginxConfigMap; name.Name != "" && len(c.kept.valid) == 0 {
		return "the ConfigMap " + name.String()
	}
	if name, found := kong.BrokenGlobal(c.graph); found {
		return "the global plugin " + name
	}
	for name := range c.writer.waits.since {
		if wait := c.writer.units[name].Output.Wait; wait.Global {
			return fmt.Sprint("the global plugin ", wait.Plugin)
		}
	}
	return ""
}
