package kongdb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// ErrNoKong means that the schema has no Kong tables.
var ErrNoKong = errors.New("no Kong tables found")

// A row's text, and so its hash, depends on the time zone and the date style. With row_security off, a policy that
// would hide rows is an error.
const beginSnapshot = `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
	SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = 'ISO'; SET LOCAL row_security = off;
	SET LOCAL statement_timeout = 0; SET LOCAL enable_seqscan = on`

// snapshot is a read-only transaction on the schema that has Kong's tables.
type snapshot struct {
	tx     pgx.Tx
	schema string
	tables map[string]*table
}

type table struct {
	name string
	// sql is the quoted name with its schema.
	sql      string
	readable bool
	// columns, and their types as in pg_type.
	columns, types []string
}

// inSnapshot calls read with the tables in a schema, where "" means the user's current one. It returns ErrNoKong
// if they are not Kong's.
func inSnapshot(ctx context.Context, conn *pgx.Conn, schema string, read func(*snapshot) error) error {
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: beginSnapshot}, func(tx pgx.Tx) error {
		resolved, err := resolveSchema(ctx, conn, schema)
		if err != nil {
			return err
		}
		s := &snapshot{tx: tx, schema: resolved, tables: map[string]*table{}}
		if err := s.listTables(ctx); err != nil {
			return err
		}
		hasEntities := s.tables["consumers"].has("custom_id") && s.tables["plugins"].has("consumer_id") // Kong 0.x has no schema_meta
		if !s.tables["schema_meta"].has("subsystem") && !hasEntities {
			return fmt.Errorf("%w in the schema %s", ErrNoKong, s.schema)
		}
		return read(s)
	})
}

// resolveSchema replaces "" with the user's current schema.
func resolveSchema(ctx context.Context, conn *pgx.Conn, schema string) (string, error) {
	if schema != "" {
		return schema, nil
	}

	// The default search_path starts with "$user". For a user named sluice, that is the schema of Sluice's own store,
	// so the query skips it.
	err := conn.QueryRow(ctx, "SELECT coalesce((array_remove(current_schemas(false), 'sluice'))[1]::text, 'public')").Scan(&schema)
	return schema, err
}

// selectTables lists the ordinary and partitioned tables of the schema $1, with their columns.
const selectTables = `
	SELECT c.relname::text,
		has_table_privilege(c.oid, 'SELECT'),
		array_agg(a.attname::text ORDER BY a.attnum),
		array_agg(y.typname::text ORDER BY a.attnum)
	FROM pg_class c
	JOIN pg_namespace n ON n.oid = c.relnamespace
	JOIN pg_attribute a ON a.attrelid = c.oid
	JOIN pg_type y ON y.oid = a.atttypid
	WHERE n.nspname = $1::text
		AND c.relkind IN ('r', 'p')
		AND a.attnum > 0
		AND NOT a.attisdropped
	GROUP BY c.oid, c.relname`

// listTables reads PostgreSQL's catalog, which also has the tables that the user may not read.
func (s *snapshot) listTables(ctx context.Context) error {
	rows, _ := s.tx.Query(ctx, selectTables, s.schema) // CollectRows returns the error
	tables, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (*table, error) {
		t := &table{}
		err := row.Scan(&t.name, &t.readable, &t.columns, &t.types)
		return t, err
	})
	if err != nil {
		return err
	}

	for _, t := range tables {
		t.sql = pgx.Identifier{s.schema, t.name}.Sanitize()
		s.tables[t.name] = t
	}
	return nil
}

// has reports whether the table exists and has a column.
func (t *table) has(column string) bool { return t != nil && slices.Contains(t.columns, column) }

// typeOf returns the type of a column, or "" if the table lacks it.
func (t *table) typeOf(column string) string {
	if i := slices.Index(t.columns, column); i >= 0 {
		return t.types[i]
	}
	return ""
}

func isTime(columnType string) bool { return columnType == "timestamp" || columnType == "timestamptz" }

// hasRows reports whether a table is not empty.
func (s *snapshot) hasRows(ctx context.Context, t *table) (found bool, err error) {
	if err := s.tx.QueryRow(ctx, "SELECT EXISTS (SELECT FROM "+t.sql+")").Scan(&found); err != nil {
		return false, fmt.Errorf("read table %s: %w", t.name, err)
	}
	return found, nil
}

// Exists reports whether a schema has Kong's tables. "" means the user's current schema.
func Exists(ctx context.Context, conn *pgx.Conn, schema string) (bool, error) {
	err := inSnapshot(ctx, conn, schema, func(*snapshot) error { return nil })
	err = explainNoKong(ctx, conn, err)
	if errors.Is(err, ErrNoKong) {
		return false, nil
	}
	return err == nil, err
}

// selectKongSchema returns the first schema that has Kong's schema_meta table, or "".
const selectKongSchema = `
	SELECT coalesce(min(n.nspname::text), '')
	FROM pg_class c
	JOIN pg_namespace n ON n.oid = c.relnamespace
	JOIN pg_attribute a ON a.attrelid = c.oid
	WHERE c.relname = 'schema_meta'
		AND a.attname = 'subsystem'`

// explainNoKong replaces ErrNoKong with another error if Kong's tables are in another schema. Otherwise the store
// would start empty instead of copying them.
func explainNoKong(ctx context.Context, conn *pgx.Conn, cause error) error {
	if !errors.Is(cause, ErrNoKong) {
		return cause
	}

	var other string
	if err := conn.QueryRow(ctx, selectKongSchema).Scan(&other); err != nil {
		return err
	}
	if other == "" {
		return cause
	}
	return fmt.Errorf("%s, but the schema %s has them; name that in pg_schema or in the URL's search_path, or use another database", cause.Error(), other)
}
