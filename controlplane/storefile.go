package controlplane

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
)

// selectStoreFile keeps a startup file out of the prefix's store, and returns to that store once there is a database again.
func (c *ControlPlane) selectStoreFile(ctx context.Context) error {
	if state.Shared(c.s) {
		return nil
	}

	original := filepath.Join(c.s.Path("prefix"), state.StoreFile)
	if c.s.ImpliesNoDatabase() {
		copied, err := state.CopyForStartupFile(c.s)
		if copied {
			c.log.Warn(c.s.Source("database")+" implies database = off, so the store stays as it is; to use the store, set database = postgres",
				"path", original)
		}
		return err
	}
	if c.s.String("database") == "off" || state.StorePath(c.s) == original {
		return nil
	}

	if _, err := os.Lstat(original); errors.Is(err, fs.ErrNotExist) {
		return state.PromoteDeclaredStore(c.s)
	}
	// A restore makes the nodes accept the older configuration. Nodes that have joined or were revoked since stay so.
	c.log.Warn("returning to the store as it was before the startup file was loaded", "path", original)
	return ops.Restore(ctx, c.s, original, ops.RestoreOptions{KeepIdentity: true}, io.Discard)
}
