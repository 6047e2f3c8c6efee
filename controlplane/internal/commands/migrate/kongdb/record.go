package kongdb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// recordKey is the key of the Record in Tx.Meta.
const recordKey = "kong_copy"

// Record says which Kong a store has copied, and in what state.
type Record struct {
	// ID is the ID of Kong's default workspace, which differs between installations.
	ID       string    `json:"id"`
	Version  string    `json:"version"`
	Database string    `json:"database"`
	Schema   string    `json:"schema"`
	CopiedAt time.Time `json:"copied_at"`
	// Workspaces has the names of Kong's workspaces.
	Workspaces []string `json:"workspaces"`
	// Hashes has a hash of the rows that do not expire, for each table of configuration that has any.
	Hashes map[string]string `json:"hashes"`
}

// LoadRecord returns a store's record, which is the zero value if it has copied no Kong.
func LoadRecord(tx store.Tx) (r Record, err error) {
	value, err := tx.Meta(recordKey)
	if errors.Is(err, store.ErrNotFound) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(value, &r)
	}
	return r, err
}

// SaveRecord replaces a store's record.
func SaveRecord(tx store.WriteTx, r Record) error {
	value, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return tx.SetMeta(recordKey, value)
}

// record returns the ID, the schema and the hashes of a snapshot.
func (s *snapshot) record(ctx context.Context, kinds Kinds) (r Record, err error) {
	r = Record{Schema: s.schema, Hashes: map[string]string{}}
	if r.ID, err = s.installationID(ctx); err != nil {
		return r, err
	}
	for _, t := range s.tablesIn(configuration, kinds) {
		// The server adds up the rows' hashes, so that their order does not matter and none is sent. md5() would
		// fail in FIPS mode.
		query := "SELECT count(*) || ':' || sum(hashtext(kong_row::text)) FROM " + t.sql + " kong_row"
		if t.expires() {
			query += " WHERE ttl IS NULL"
		}
		var hash *string
		if err := s.tx.QueryRow(ctx, query).Scan(&hash); err != nil {
			return r, fmt.Errorf("read table %s: %w", t.name, err)
		}
		if hash != nil {
			r.Hashes[t.name] = *hash
		}
	}
	return r, nil
}

func (s *snapshot) installationID(ctx context.Context) (id string, err error) {
	if t := s.tables["workspaces"]; t != nil {
		err = s.tx.QueryRow(ctx, "SELECT coalesce(min(id::text), '') FROM "+t.sql+" WHERE name = 'default'").Scan(&id)
	}
	return id, err
}
