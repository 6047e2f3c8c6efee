package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
)

// Restore implements store.Backend.
func (b *Backend) Restore(ctx context.Context, backup io.Reader, edits ...store.Edit) (p store.Position, err error) {
	err = b.withConn(ctx, "restore", b.connector.Connect, func(conn *pgx.Conn) error {
		// Check for open stores before taking the write lock, so that a refused restore does not delay
		// writers.
		if err := excludeOthers(ctx, conn); err != nil {
			return err
		}

		b.allowPublication(ctx, conn)
		meta, err := lockSchema(ctx, conn)
		if err != nil {
			return err
		}

		edits := append(slices.Clone(edits), store.Replacing(meta.Lineage()))
		return b.replaceStore(ctx, conn, func(o bolt.Options) (err error) {
			p, err = bolt.RestoreAbove(ctx, backup, o, meta.Generation(), edits...)
			return err
		})
	})

	return p, err
}

// Create creates the store unless there is one, and reports whether it did. The store starts as the backup that
// seed writes, or empty if seed writes nothing. Other processes wait for seed, and its error leaves nothing behind.
func (b *Backend) Create(ctx context.Context, seed func(backup io.Writer) error) (created bool, err error) {
	err = b.withConn(ctx, "create", b.connector.Connect, func(conn *pgx.Conn) error {
		if exists, err := hasSchema(ctx, conn); exists || err != nil {
			return err
		}
		if meta, err := lockSchema(ctx, conn); meta != nil || err != nil {
			return err
		}
		created = true
		return b.createStore(ctx, conn, seed)
	})
	return created && err == nil, err
}

// CheckCreate returns an error if there is no store and the user may not create one. It writes nothing.
func (b *Backend) CheckCreate(ctx context.Context) error {
	return b.withConn(ctx, "open", b.connector.ConnectToRead, func(conn *pgx.Conn) error {
		if exists, err := hasSchema(ctx, conn); exists || err != nil {
			return err
		}
		_, err := requireCreatePrivilege(ctx, conn)
		return err
	})
}

// createStore fills the tables that lockSchema has created.
func (b *Backend) createStore(ctx context.Context, conn *pgx.Conn, seed func(backup io.Writer) error) error {
	b.log.Info("creating a new store", "database", b.String())
	return b.replaceStore(ctx, conn, func(o bolt.Options) error {
		f, err := os.OpenFile(o.Path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(seed(f), f.Close()); err != nil {
			return err
		}
		if info, err := os.Stat(o.Path); err != nil || info.Size() > 0 {
			return err
		}
		return os.Remove(o.Path)
	})
}

// createOrReencrypt creates the store if there is none, and re-encrypts it if the key has changed.
func (b *Backend) createOrReencrypt(ctx context.Context, conn *pgx.Conn) error {
	meta, err := existingMeta(ctx, conn)
	if err != nil {
		return err
	}
	b.allowPublication(ctx, conn)
	hasKey, err := meta.HasKey(b.o.Replica)
	if err != nil {
		return err
	}
	if hasKey && meta != nil {
		return nil
	}

	// Check again under the lock: other control planes may be starting at the same time.
	if meta, err = lockSchema(ctx, conn); err != nil {
		return err
	}
	if meta == nil {
		return b.createStore(ctx, conn, func(io.Writer) error { return nil })
	}
	if ready, err := meta.HasKey(b.o.Replica); err != nil || ready {
		return err
	}

	if err := excludeOthers(ctx, conn); err != nil {
		return fmt.Errorf("change the encryption key: %w", err)
	}
	b.log.Info("changing the store's encryption key", "encrypted", b.o.Replica.Key != nil)

	return b.replaceStore(ctx, conn, func(o bolt.Options) error {
		r, err := b.download(ctx, conn, &store.Notifier{})
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }()

		f, err := os.OpenFile(o.Path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = r.Backup(ctx, f)
		return errors.Join(err, f.Close())
	})
}

// existingMeta reads the store's metadata. It returns nil if there is no store.
func existingMeta(ctx context.Context, conn *pgx.Conn) (bolt.Meta, error) {
	if exists, err := hasSchema(ctx, conn); !exists || err != nil {
		return nil, err
	}
	return readMeta(ctx, conn)
}

// lockSchema begins a transaction with the write lock. If there is no store it creates the
// tables and returns nil.
func lockSchema(ctx context.Context, conn *pgx.Conn) (bolt.Meta, error) {
	if _, err := conn.Exec(ctx, "BEGIN; SELECT pg_advisory_xact_lock"+writeLock); err != nil {
		return nil, err
	}
	meta, err := existingMeta(ctx, conn)
	if meta == nil && err == nil {
		err = createSchema(ctx, conn)
	}
	return meta, err
}

// excludeOthers keeps the store from being opened until conn closes. It waits briefly for the
// connections of a control plane that has just stopped.
func excludeOthers(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "SET lock_timeout = '1s'; SELECT pg_advisory_lock"+openLock+"; SET lock_timeout = 0")
	if sqlState(err) == lockNotAvailable {
		return fmt.Errorf("%w: stop all control planes first", store.ErrInUse)
	}
	return err
}

// replaceStore replaces the whole store with the file that fill writes to o.Path. It opens that file with
// bolt.Open, which verifies it, encrypts it with the current key, and creates it if it is missing.
func (b *Backend) replaceStore(ctx context.Context, conn *pgx.Conn, fill func(o bolt.Options) error) error {
	o, remove, err := b.tempFileOptions()
	if err != nil {
		return err
	}
	defer remove()

	if err := fill(o); err != nil {
		return err
	}

	file, err := bolt.Open(ctx, o)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()

	if _, err := conn.Exec(ctx, "TRUNCATE sluice.commits, sluice.records"); err != nil {
		return err
	}

	j := b.newJournal(ctx, conn, commitID{})
	if err := file.Export(ctx, func(r bolt.Record) error { //nolint:contextcheck // the journal holds ctx
		j.Add(r)
		return j.err
	}); err != nil {
		return err
	}
	return j.Commit() //nolint:contextcheck // same reason as above
}
