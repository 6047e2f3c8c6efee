package dataplane

import (
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
)

const defaultWorkspaceFile = ".default_workspace_id"

// rememberDefaultWorkspace sets current to the ID in the prefix, so that logs and metrics keep it if the node
// restarts while the control plane is down. The returned function updates current and the file,
// and ignores an ID that is not a UUID.
func rememberDefaultWorkspace(prefix string, current *atomic.Pointer[string], log hclog.Logger) func(id string) {
	path := filepath.Join(prefix, defaultWorkspaceFile)
	saved, _ := os.ReadFile(path) // without it, the node waits for the control plane
	if id := string(saved); uuids.IsValid(id) {
		current.Store(&id)
	}
	return func(id string) {
		if !uuids.IsValid(id) {
			return
		}
		old := current.Swap(&id)
		if old != nil && *old == id {
			return
		}
		if err := atomicfile.Write(path, []byte(id), 0o640); err != nil {
			log.Warn("cannot save the default workspace's ID: after a restart, logs have it only once the node has connected", "error", err)
		}
	}
}
