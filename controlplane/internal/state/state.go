// Package state opens a control plane's persistent state as its settings describe it: the store,
// the ledger, the audit log and the certificates. The server and the offline commands share it.
package state

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/standing"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/postgres"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Files in the prefix directory.
const (
	// StoreFile is the bbolt store.
	StoreFile = settings.StoreFile
	// TokenFile holds the first admin token.
	TokenFile = "admin.token"
	// JoinTokenFile holds the first join token.
	JoinTokenFile = "join.token"
	// LockName names the lock that a running control plane holds.
	LockName = "sluice-controlplane"
)

// Backend selects the store's backend. log may be nil.
func Backend(s *settings.Settings, log hclog.Logger) (store.Backend, error) {
	return backendFor(s, nil, log)
}

// backendFor is Backend for a process that expects the store in record, which may be nil.
func backendFor(s *settings.Settings, record *standing.Record, log hclog.Logger) (store.Backend, error) {
	if Stateless(s) {
		return nil, errStateless
	}

	o, err := fileOptions(s, StorePath(s))
	o.Logger = log
	o.ExpectedLineage = record.Lineage
	if !Shared(s) || err != nil {
		return bolt.Backend(o), err
	}

	if _, err := os.Stat(o.Path); err == nil && log != nil {
		log.Warn(DatabaseSetting(s)+" is set, so the store file is not used; backup and restore move its contents", "path", o.Path)
	}

	o.Path = s.Path("prefix")
	roots, err := databaseRoots(s)
	if err != nil {
		return nil, err
	}

	backend, err := postgres.New(postgres.Options{URL: s.String("store_url"), Roots: roots, Login: loginOptions(s, log), Replica: o})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", DatabaseSetting(s), err)
	}
	return backend, nil
}

// Shared reports whether other control planes may use the store.
func Shared(s *settings.Settings) bool { return s.String("store_url") != "" }

// BackupBackend gives access to a backup, which is a bbolt file whichever backend wrote it.
func BackupBackend(s *settings.Settings, file string) (store.Backend, error) {
	o, err := fileOptions(s, file)
	return bolt.Backend(o), err
}

func fileOptions(s *settings.Settings, path string) (o bolt.Options, err error) {
	o.Path = path
	o.LogRevisions = uint64(max(0, s.Int("history_revisions")))
	o.LogBytes = uint64(max(0, s.Size("history_size")))
	o.IsTransient = history.Transient(plugins.Bundled().Entities())
	if o.Key, err = s.AESKey("store_encryption_key"); err != nil {
		return o, err
	}
	o.PreviousKey, err = s.AESKey("store_encryption_key_previous")
	return o, err
}

// Open opens the store, and creates it if there is none, except in Kong's database. log may be nil.
func Open(ctx context.Context, s *settings.Settings, log hclog.Logger) (store.Store, error) {
	return open(ctx, s, nil, log)
}

func open(ctx context.Context, s *settings.Settings, record *standing.Record, log hclog.Logger) (store.Store, error) {
	backend, err := backendFor(s, record, log)
	if err != nil {
		return nil, err
	}
	if s.UsesKongDatabase() { // only Create copies Kong's configuration
		if err := Require(ctx, s); err != nil {
			return nil, err
		}
	}
	opened, err := backend.Open(ctx)
	if err != nil {
		return nil, err
	}
	return guardFormat(s, opened), nil
}

// OpenRecord reads which store the control plane in the prefix has used. It returns nil with database = off, where
// the configuration's source is outside the store.
func OpenRecord(s *settings.Settings) (*standing.Record, error) {
	if s.String("database") == "off" {
		return nil, nil
	}
	return standing.OpenRecord(s.Path("prefix"))
}

// Compact removes deleted data from the file of a store that is not open. It does nothing on PostgreSQL.
func Compact(ctx context.Context, s *settings.Settings) error {
	backend, err := Backend(s, nil)
	if file, isFile := backend.(bolt.Backend); isFile && err == nil {
		return file.Compact(ctx)
	}
	return err
}

// Require returns an error if there is no store, for commands that must not create one.
func Require(ctx context.Context, s *settings.Settings) error {
	backend, err := Backend(s, nil)
	if err != nil {
		return err
	}
	if exists, err := backend.Exists(ctx); exists || err != nil {
		return err
	}
	if s.UsesKongDatabase() {
		return fmt.Errorf("use_kong_database: there is no store in %s yet: start the gateway, which creates it", backend)
	}
	if Shared(s) {
		return fmt.Errorf("store_url: there is no store in %s", backend)
	}
	return fmt.Errorf("there is no store %s: set --prefix to the control plane's prefix", backend)
}

// OpenAudit opens the audit log of a store.
func OpenAudit(s *settings.Settings, st store.Store, kinds *entity.Kinds, log hclog.Logger) (*audit.Log, error) {
	methods := s.List("audit_log_ignore_methods")
	for i := range methods {
		methods[i] = strings.ToUpper(methods[i])
	}
	return audit.New(audit.Options{
		Store:         st,
		Kinds:         kinds,
		MaxAge:        s.Duration("audit_log_record_ttl"),
		MaxRecords:    s.Int("audit_log_max_records"),
		IgnoreMethods: methods,
		IgnorePaths:   s.List("audit_log_ignore_paths"),
		IgnoreKinds:   s.List("audit_log_ignore_tables"),
		Logger:        log,
	})
}

// RestoreOwner changes the owner of files that a command created as root to the owner of the prefix
// directory, so that the control plane can open them.
func RestoreOwner(prefix string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir, err := os.Stat(prefix)
	if err != nil {
		return err
	}
	owner, ok := dir.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return nil
	}
	names := []string{
		StoreFile, settings.SecondStoreFile, ledgerFile, releasedWindowsFile, identity.CAFile, identity.CAKeyFile, LockName + ".lock",
	}
	for _, name := range names {
		if err := os.Lchown(filepath.Join(prefix, name), int(owner.Uid), int(owner.Gid)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
