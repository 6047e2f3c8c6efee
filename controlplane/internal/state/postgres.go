package state

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/standing"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/postgres"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Connector returns the connector for store_url, which must be set.
func Connector(s *settings.Settings) (*pgpool.Connector, error) {
	roots, err := databaseRoots(s)
	if err != nil {
		return nil, err
	}
	connector, err := pgpool.NewConnector(s.String("store_url"), 0)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", DatabaseSetting(s), err)
	}
	connector.Trust(roots)
	connector.FollowLogin(loginOptions(s, nil))
	return connector, nil
}

// loginOptions makes connections follow the credentials in the files of the settings. log may be nil.
func loginOptions(s *settings.Settings, log hclog.Logger) pgpool.LoginOptions {
	return pgpool.LoginOptions{CurrentURL: s.CurrentStoreURL, Advice: s.StoreLoginAdvice(), Logger: log}
}

// DatabaseSetting names the setting that put the store into PostgreSQL, for messages.
func DatabaseSetting(s *settings.Settings) string {
	if s.UsesKongDatabase() {
		return "use_kong_database"
	}
	return "store_url"
}

// databaseRoots returns the CAs that verify Kong's database, or nil to leave that to the URL.
func databaseRoots(s *settings.Settings) (*x509.CertPool, error) {
	if !s.UsesKongDatabase() || !s.Bool("pg_ssl_verify") {
		return nil, nil
	}
	return s.ClusterRoots()
}

// Create is postgres.Backend.Create. The store must be in PostgreSQL. log may be nil.
func Create(ctx context.Context, s *settings.Settings, log hclog.Logger, seed func(backup io.Writer) error) (created bool, err error) {
	backend, err := Backend(s, log)
	if err != nil {
		return false, err
	}
	return backend.(*postgres.Backend).Create(ctx, seed)
}

// CheckCreate is postgres.Backend.CheckCreate. The store must be in PostgreSQL. log may be nil.
func CheckCreate(ctx context.Context, s *settings.Settings, log hclog.Logger) error {
	backend, err := Backend(s, log)
	if err != nil {
		return err
	}
	return backend.(*postgres.Backend).CheckCreate(ctx)
}

// Pool returns the connections of a store that Open returned, or nil if it is not in PostgreSQL.
func Pool(st store.Store) *pgpool.Pool {
	if pg := Postgres(st); pg != nil {
		return pg.Pool()
	}
	return nil
}

// Postgres returns the backend of a store that Open returned, or nil if it is not in PostgreSQL.
func Postgres(st store.Store) *postgres.Store {
	switch st := st.(type) {
	case *skew.FormatGuard:
		return Postgres(st.Store)
	case *postgres.Store:
		return st
	}
	return nil
}

// RequireNoLocalStore returns an error if the prefix has a store file with a configuration, which a new store in Kong's
// database would silently replace.
func RequireNoLocalStore(ctx context.Context, s *settings.Settings) error {
	local := s.Without("store_url")
	backend, err := Backend(local, nil)
	if err != nil {
		return err
	}
	if exists, err := backend.Exists(ctx); !exists || err != nil {
		return err
	}

	opened, err := backend.Open(ctx)
	if err != nil {
		return err
	}

	head, err := opened.Position()
	if err := errors.Join(err, opened.Close()); err != nil || !head.HasEntities() {
		return err
	}

	return fmt.Errorf("%s has a configuration; to keep it, run \"backup\" without use_kong_database and then \"restore\" with it; "+
		"to start over from Kong's tables, delete that file and any %s beside it", backend, standing.RecordFile)
}
