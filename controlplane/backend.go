package controlplane

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/cluster"
	clusterpg "github.com/sluice-gateway/sluice/controlplane/internal/cluster/postgres"
	"github.com/sluice-gateway/sluice/controlplane/internal/lease"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/postgres"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// backendOf selects the store's backend. No other file knows which backends exist.
func backendOf(s *settings.Settings, log hclog.Logger) (store.Backend, error) {
	o, err := fileOptions(s, filepath.Join(s.Path("prefix"), StoreFile))
	o.Logger = log
	url := s.String("store_url")
	if url == "" || err != nil {
		return bolt.Backend(o), err
	}
	if _, err := os.Stat(o.Path); err == nil && log != nil {
		log.Warn("store_url is set, so the store file is not used; backup and restore move its contents", "path", o.Path)
	}
	o.Path = s.Path("prefix")
	backend, err := postgres.New(postgres.Options{URL: url, Replica: o})
	if err != nil {
		return nil, fmt.Errorf("store_url: %w", err)
	}
	return backend, nil
}

// sharedStore reports whether other control planes may use the store.
func sharedStore(s *settings.Settings) bool { return s.String("store_url") != "" }

// openCoordination opens the counterpart of the store's backend. With bbolt all of it is in memory.
func (c *ControlPlane) openCoordination(ctx context.Context) (out coordination, err error) {
	if !sharedStore(c.s) {
		return coordination{leases: lease.New(lease.Options{Max: c.s.Int("rate_limiting_max_keys")})}, nil
	}
	config, err := postgres.Config(c.s.String("store_url"))
	if err != nil {
		return out, fmt.Errorf("store_url: %w", err)
	}
	if out.key, err = cluster.LoadKey(ctx, c.store); err != nil {
		return out, err
	}
	backend, err := clusterpg.Open(ctx, config)
	if err != nil {
		return out, fmt.Errorf("store_url: %w", err)
	}
	c.onClose(func() error { backend.Close(); return nil })
	leases, err := clusterpg.OpenLeases(ctx, config, clusterpg.LeaseOptions{Max: c.s.Int("rate_limiting_max_keys"), Key: out.key, Logger: c.log.Named("lease")})
	if err != nil {
		return out, fmt.Errorf("store_url: %w", err)
	}
	c.onClose(func() error { leases.Close(); return nil })
	out.backend, out.leases, out.jobs = backend, leases, append(out.jobs, leases.Run)
	return out, nil
}

// backupBackend gives access to a backup, which is a bbolt file whichever backend wrote it.
func backupBackend(s *settings.Settings, file string) (store.Backend, error) {
	o, err := fileOptions(s, file)
	return bolt.Backend(o), err
}

func fileOptions(s *settings.Settings, path string) (o bolt.Options, err error) {
	o.Path = path
	o.LogRevisions, o.LogBytes = uint64(max(0, s.Int("history_revisions"))), uint64(max(0, s.Size("history_size"))) //nolint:gosec // not negative
	if o.Key, err = s.AESKey("store_encryption_key"); err != nil {
		return o, err
	}
	o.PreviousKey, err = s.AESKey("store_encryption_key_previous")
	return o, err
}

// openStore opens the store, and creates it if there is none. log may be nil.
func openStore(ctx context.Context, s *settings.Settings, log hclog.Logger) (store.Store, error) {
	backend, err := backendOf(s, log)
	if err != nil {
		return nil, err
	}
	return backend.Open(ctx)
}

// haveStore returns an error if there is no store, for commands that must not create one.
func haveStore(ctx context.Context, s *settings.Settings) error {
	backend, err := backendOf(s, nil)
	if err != nil {
		return err
	}
	if exists, err := backend.Exists(ctx); exists || err != nil {
		return err
	}
	if s.String("store_url") != "" {
		return fmt.Errorf("store_url: there is no store in %s", backend)
	}
	return fmt.Errorf("there is no store %s: say with --prefix where the control plane has it", backend)
}

// latestPosition includes other control planes' writes. During a database outage it falls back to
// the last known position, so that /status and /metrics keep responding.
func (c *ControlPlane) latestPosition() (store.Position, error) {
	if c.store.Health().Unavailable == nil {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_, _ = c.store.Sync(ctx) // Health reports failures
	}
	return c.store.Position()
}
