package kongdb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
	"github.com/sluice-gateway/sluice/shared/retry"
)

const (
	// pollInterval is the shortest pause between two checks.
	pollInterval = 5 * time.Second
	// pauseFactor is how many times longer than a check the pause after it is, up to checkTimeout.
	pauseFactor = 20
	// rehashInterval is the time after which the rows are hashed even if the server has counted no write.
	rehashInterval = time.Hour
	checkTimeout   = 5 * time.Minute
)

// Watcher compares Kong's tables with the record of a store in the same database. Its fields are required.
type Watcher struct {
	Store store.Store
	Pool  *pgpool.Pool
	// Schema and Kinds are as in Options.
	Schema string
	Kinds  Kinds
	Logger hclog.Logger

	// current is the latest state of Kong's tables, or nil before the first check.
	current atomic.Pointer[observation]
}

type observation struct {
	// hasKong is false if there are no tables of Kong.
	hasKong bool
	record  Record
	// writes changes when the server counts a write to the tables, or truncates, creates or drops one.
	writes int64
	at     time.Time
	// copiedAt is that of the store's record before the check. A newer record needs a newer observation.
	copiedAt time.Time
}

// ClaimStore records the schema in a store that has copied no Kong. It returns an error if the store belongs to
// another schema: two installations that differ only in pg_schema must not end up with one configuration.
func (w *Watcher) ClaimStore(ctx context.Context) error {
	var own string
	err := w.Pool.Slow.Do(ctx, func(conn *pgx.Conn) (err error) {
		own, err = resolveSchema(ctx, conn, w.Schema)
		return err
	})
	if err != nil {
		return err
	}
	owner, err := w.copied()
	if err == nil && owner.Schema == "" {
		_, err = w.Store.Update(ctx, store.Info{}, func(tx store.WriteTx) (err error) {
			if owner, err = LoadRecord(tx); err != nil || owner.Schema != "" {
				return err
			}
			owner.Schema = own
			return SaveRecord(tx, owner)
		})
	}
	if err != nil || owner.Schema == own {
		return err
	}
	if owner.ID != "" { // the copy may be from another database
		if isHere, err := w.hasKong(ctx, &owner); err != nil || !isHere {
			return err
		}
	}
	return fmt.Errorf("pg_schema: the store in this database belongs to the installation in the schema %s, not %s; "+
		"a database holds one store, so correct pg_schema or use another database", owner.Schema, own)
}

// hasKong reports whether the Kong of a record is in this database.
func (w *Watcher) hasKong(ctx context.Context, r *Record) (bool, error) {
	var id string
	err := w.Pool.Slow.Do(ctx, func(conn *pgx.Conn) error {
		return inSnapshot(ctx, conn, r.Schema, func(s *snapshot) (err error) {
			id, err = s.installationID(ctx)
			return err
		})
	})
	if errors.Is(err, ErrNoKong) {
		return false, nil
	}
	return id == r.ID, err
}

func (w *Watcher) copied() (r Record, err error) {
	err = w.Store.ViewCached(func(tx store.Tx) (err error) {
		r, err = LoadRecord(tx)
		return err
	})
	return r, err
}

// Difference says how Kong's tables differ from what the store has copied. It returns "" if they do not.
func (w *Watcher) Difference() string {
	current := w.current.Load()
	copied, err := w.copied()
	if current == nil || !current.hasKong || err != nil || !copied.CopiedAt.Equal(current.copiedAt) {
		return ""
	}
	all := maps.Clone(current.record.Hashes)
	maps.Copy(all, copied.Hashes)
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(table string) bool {
		// A plugin that is no longer enabled has no kinds.
		isChecked := table == partialLinks || slices.Contains(w.Kinds.Declarable, kindOf(table))
		return !isChecked || current.record.Hashes[table] == copied.Hashes[table]
	})
	switch {
	case len(changed) == 0:
		return ""
	case copied.ID != current.record.ID && len(current.record.Hashes) == 0:
		return ""
	case copied.ID != current.record.ID:
		return "its database has a configuration of Kong that the store has not copied"
	}
	return fmt.Sprintf("Kong was written to after the store copied it at %s, and these tables differ: %s",
		copied.CopiedAt.UTC().Format(time.RFC3339), strings.Join(changed, ", "))
}

// Run checks Kong's tables until ctx is done, and logs each new Difference.
func (w *Watcher) Run(ctx context.Context) error {
	var logged, loggedErr string
	for {
		began := time.Now()
		err := w.check(ctx)
		switch {
		case err == nil:
			loggedErr = ""
		case ctx.Err() == nil && err.Error() != loggedErr:
			loggedErr = err.Error()
			w.Logger.Warn("cannot check whether Kong was written to", "error", err)
		}
		difference := w.Difference()
		if difference != "" && difference != logged {
			w.Logger.Error(difference, "fix", problems.KongChangedFix)
		}
		logged = difference
		pause := min(max(pollInterval, pauseFactor*time.Since(began)), checkTimeout)
		if !retry.Sleep(ctx, pause) {
			return nil
		}
	}
}

// check hashes Kong's tables, unless the server's statistics say that nothing has written to them.
func (w *Watcher) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	copied, err := w.copied()
	if err != nil {
		return err
	}
	return w.Pool.Slow.Do(ctx, func(conn *pgx.Conn) error {
		next := &observation{at: time.Now(), copiedAt: copied.CopiedAt}
		// In its own transaction, so that the snapshot has every write that was counted.
		err := conn.QueryRow(ctx, `SELECT coalesce(sum(pg_stat_get_tuples_inserted(oid) + pg_stat_get_tuples_updated(oid) + pg_stat_get_tuples_deleted(oid)
			+ pg_relation_filenode(oid)::bigint), 0)::bigint FROM pg_class WHERE relname = ANY ($1::name[]) AND relkind = 'r'`, w.tableNames()).Scan(&next.writes)
		if err != nil {
			return err
		}
		last := w.current.Load()
		isUnchanged := last != nil && last.writes == next.writes && last.copiedAt.Equal(next.copiedAt)
		if isUnchanged && time.Since(last.at) < rehashInterval {
			return nil
		}
		err = inSnapshot(ctx, conn, w.Schema, func(s *snapshot) (err error) {
			next.hasKong = true
			next.record, err = s.record(ctx, w.Kinds)
			return err
		})
		if err != nil && !errors.Is(err, ErrNoKong) {
			return err
		}
		w.current.Store(next)
		return nil
	})
}

// tableNames returns the names that Kong's tables of configuration may have.
func (w *Watcher) tableNames() []string {
	return slices.Concat(w.Kinds.Declarable, slices.Collect(maps.Keys(renamedTables)), []string{partialLinks, "schema_meta"})
}
