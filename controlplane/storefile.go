package controlplane

import (
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

var errStartupFileMissing = errors.New(`declarative_config: the gateway last ran from a startup file, whose changes the store in its prefix lacks; ` +
	`give the file again, or start once with database = postgres to return to the store, with the credentials that it had`)

// selectStoreFile keeps a startup file out of the prefix's store, and returns to that store once there is a database again.
func (c *ControlPlane) selectStoreFile(ctx context.Context) error {
	if state.Shared(c.s) {
		return nil
	}

	dropped, err := state.DropOutdatedCopy(c.s)
	if err != nil {
		return err
	}
	if dropped {
		c.log.Warn("another release has used the store, so its copy for the startup file is deleted")
	}

	hasOriginal := state.HasOriginal(c.s)
	isOff := c.s.String("database") == "off"
	switch {
	case c.s.ImpliesNoDatabase(), isOff && hasOriginal:
		copied, err := state.CopyForStartupFile(ctx, c.s)
		if copied {
			c.log.Warn(c.s.Source("database") + " implies database = off, so the store stays as it is; to use the store, set database = postgres")
		}
		return err
	case isOff:
		return nil
	case hasOriginal:
		declared, err := state.Open(ctx, c.s, nil)
		if err != nil {
			return err
		}
		if err := errors.Join(c.checkReturn(declared), declared.Close()); err != nil {
			return err
		}
		c.log.Warn("returning to the store's configuration from before the startup file was loaded")
	}
	return ops.LeaveDeclaredStore(ctx, c.s)
}

// checkReturn keeps a forgotten declarative_config from undoing the file's changes, such as a revocation.
func (c *ControlPlane) checkReturn(declared store.Store) error {
	if c.s.IsSet("database") || c.s.ImpliesNoDatabase() || !state.HasOriginal(c.s) {
		return nil
	}
	position, err := declared.Position()
	if err != nil {
		return err
	}
	changed, err := state.ChangedSinceFirstLoad(c.s, position.Revision)
	if changed {
		return errStartupFileMissing
	}
	return err
}
