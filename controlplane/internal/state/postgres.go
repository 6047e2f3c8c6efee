package state

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/postgres"
	"github.com/sluice-gateway/sluice/shared/settings"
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
	return connector, nil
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
	return s.TrustedRoots()
}

// Create is postgres.Backend.Create. The store must be in PostgreSQL. log may be nil.
func Create(ctx context.Context, s *settings.Settings, log hclog.Logger, seed func(backup io.Writer) error) (created bool, err error) {
	backend, err := Backend(s, log)
	if err != nil {
		return false, err
	}
	return backend.(*postgres.Backend).Create(ctx, seed)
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
