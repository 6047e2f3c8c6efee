package state

import (
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/postgres"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// Connector returns the connector for store_url, which must be set.
func Connector(s *settings.Settings) (*pgpool.Connector, error) {
	connector, err := pgpool.NewConnector(s.String("store_url"), 0)
	if err != nil {
		return nil, fmt.Errorf("store_url: %w", err)
	}
	return connector, nil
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
