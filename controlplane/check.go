package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/base/atomicfile"
	"github.com/sluice-gateway/sluice/shared/process/command"
	"github.com/sluice-gateway/sluice/shared/process/logging"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// checkStoreTimeout bounds how long Check waits for the database.
const checkStoreTimeout = 10 * time.Second

// copyStoreTimeout bounds how long Check takes to copy the store.
const copyStoreTimeout = 2 * time.Minute

// Check returns the errors that New would, and logs the same warnings. It also names the stored plugins
// that do not build, and fails if routes need them. It uses a temporary copy of the store and free
// ports, so it is safe to call while a control plane runs with the same settings.
func Check(ctx context.Context, o Options) error {
	all := func(error) bool { return true }
	return rehearse(ctx, o, func(c *ControlPlane) error { return c.checkPlugins(ctx, all) })
}

// CheckAndExport is like Check, but returns the configuration for a data plane to build.
func CheckAndExport(ctx context.Context, o Options) (entities []command.StoredEntity, err error) {
	err = rehearse(ctx, o, func(c *ControlPlane) (err error) {
		// Without the secrets, as in CI, the data plane would not get as far as these errors.
		if err := c.checkPlugins(ctx, catalog.IsBesideReference); err != nil {
			return err
		}
		entities, err = c.storedEntities(c.catalog.StreamedKinds()...)
		return err
	})
	return entities, err
}

// rehearse opens a control plane on a copy of the store, and passes it to inspect.
func rehearse(ctx context.Context, o Options, inspect func(*ControlPlane) error) error {
	c := newWithDefaults(o)
	databaseErr := c.checkDatabase(ctx)
	return errors.Join(databaseErr, command.Rehearse(c.s.Without("store_url"), c.log, func(s *settings.Settings) error {
		switch {
		case databaseErr != nil, state.Stateless(c.s): // there is no store to copy
		case c.s.UsesKongDatabase() && state.Require(ctx, c.s) != nil:
			if err := c.rehearseKongCopy(ctx, s.Path("prefix")); err != nil {
				return err
			}
		default:
			c.copyStore(ctx, s.Path("prefix"))
		}

		errorLog, err := OpenErrorLog(s, io.Discard) //nolint:contextcheck // a syslog connection has its own timeout
		if err != nil {
			return err
		}
		errorLog.Close()

		o.Settings = s
		o.ranFromFile = state.RanFromFile(c.s)
		plane, err := New(ctx, o)
		if err != nil {
			return err
		}

		var claimErr error
		if databaseErr == nil {
			claimErr = c.rehearseClaim(ctx, plane.store)
		}
		plane.logCollisions(ctx)
		problemsErr := plane.problems.LogConfiguration(ctx)
		inspectErr := inspect(plane)
		closeErr := plane.Close()
		return errors.Join(claimErr, problemsErr, inspectErr, closeErr)
	}))
}

// copyStore only warns of a failure, because a user without access to the store may check the settings.
func (c *ControlPlane) copyStore(ctx context.Context, prefix string) {
	ctx, cancel := context.WithTimeout(ctx, copyStoreTimeout)
	defer cancel()
	if err := ops.CopyStore(ctx, c.s, prefix); err != nil {
		c.log.Warn("the stored configuration is not checked", "error", err)
	}
	// Without this file, the check verifies each password of declarative_config against its stored hash.
	if memo, err := os.ReadFile(filepath.Join(c.s.Path("prefix"), hashMemoFile)); err == nil {
		_ = atomicfile.Write(filepath.Join(prefix, hashMemoFile), memo, 0o600)
	}
}

// checkDatabase checks that a start could open or create the store at store_url, without writing to the database.
func (c *ControlPlane) checkDatabase(ctx context.Context) error {
	if !state.Shared(c.s) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkStoreTimeout)
	defer cancel()
	if err := c.awaitDatabase(ctx, 0); err != nil {
		return err
	}
	err := state.CheckCreate(ctx, c.s, c.log)
	if err == nil {
		err = state.CheckMembers(ctx, c.s)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", state.DatabaseSetting(c.s), err)
	}
	return nil
}

// OpenErrorLog opens the control plane's log. It uses admin_error_log if set, then proxy_error_log, and
// otherwise stderr.
func OpenErrorLog(s *settings.Settings, stderr io.Writer) (*logging.ErrorLog, error) {
	return logging.OpenErrorLog(s, "cp", stderr, "admin_error_log", "proxy_error_log")
}
