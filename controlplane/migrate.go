package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/ops"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Migrate reports what would not carry over from Kong, then copies its configuration in one
// revision for each workspace. The control plane may be running or stopped.
func Migrate(ctx context.Context, o Options, m migrate.Options) error {
	if m.Kubernetes {
		return o.checkKubernetes(ctx, m)
	}

	if m.MarkCopied { // a new store would be empty, and no problem would say so
		if err := state.Require(ctx, o.Settings); err != nil {
			return err
		}
	}
	if o.Settings.UsesKongDatabase() && !m.DryRun {
		// A new store gets this copy in place of the automatic one, which may be impossible.
		if created, err := o.createStore(ctx, m); created || err != nil {
			return err
		}
	}

	err := migrate.Run(ctx, o.Settings, m, o.migrateOffline)
	previewsStart := m.DryRun && m.From == "" && m.Output == ""
	hasReport := err == nil || errors.Is(err, migrate.ErrBlocked)
	if !previewsStart || !hasReport {
		return err
	}
	if storeErr := newWithDefaults(o).checkKongStore(ctx); storeErr != nil {
		return errors.Join(err, fmt.Errorf("a start would fail: %w", storeErr))
	}
	return err
}

// migrateOffline implements migrate.Opener for a stopped control plane.
func (o Options) migrateOffline(ctx context.Context, dryRun bool, use func(*migrate.Target) error) (err error) {
	original := o.Settings
	if o.Settings, err = migrate.WithoutBrokenLua(original); err != nil {
		return err
	}
	open := o.withCatalog
	if dryRun && state.Require(ctx, original) != nil {
		open = o.withEmptyCatalog
	}
	return open(ctx, func(c *ControlPlane) error {
		return use(c.migrationTarget(original))
	})
}

func (c *ControlPlane) migrationTarget(s *settings.Settings) *migrate.Target {
	return &migrate.Target{
		Declarative: c.declarative,
		Problems:    c.problems,
		Kinds:       c.kinds,
		Store:       c.store,
		Settings:    s,
		LuaPlugins:  c.installed.LuaOptions().Plugins,
	}
}

// localHandler serves the socket through which commands reach a running control plane.
func (c *ControlPlane) localHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", ops.Handler(c.admin.Local(), c.store, c.exportLedger, c.kinds, c.log))
	c.migrationTarget(c.s).Register(mux)
	return mux
}
