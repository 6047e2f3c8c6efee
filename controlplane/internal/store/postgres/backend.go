package postgres

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
)

// Options configure a Backend.
type Options struct {
	// URL is the PostgreSQL connection URL; see pgpool.Connector.
	URL string
	// Roots replaces the CAs of the URL unless it is nil.
	Roots *x509.CertPool
	// Login supplies the credentials that replace those of the URL.
	Login pgpool.LoginOptions
	// Replica holds the encryption keys, history limits and logger. Its Path is the directory for
	// temporary files. If that directory is missing or not writable, the system's temporary directory
	// is used.
	Replica bolt.Options
	// Timeout bounds an ordinary round trip; 0 means 4s.
	Timeout time.Duration
}

// bulkTimeout bounds one step of a large transfer.
const bulkTimeout = 30 * time.Second

// Backend implements store.Backend.
type Backend struct {
	o         Options
	connector *pgpool.Connector
	log       hclog.Logger
	// keepCommits is how many commits a replica may lag behind before it must be rebuilt.
	// maxDelta is the same limit in bytes of changed records.
	keepCommits int64
	maxDelta    int
}

// New checks the options. It does not connect.
func New(o Options) (*Backend, error) {
	connector, err := pgpool.NewConnector(o.URL, o.Timeout)
	if err != nil {
		return nil, err
	}
	connector.Trust(o.Roots)
	connector.FollowLogin(o.Login)
	o.Timeout = cmp.Or(o.Timeout, pgpool.DefaultTimeout)
	log := cmp.Or(o.Replica.Logger, hclog.NewNullLogger())
	o.Replica.Logger = nil // the replica's log messages would name temporary files and confuse operators
	return &Backend{o: o, connector: connector, log: log, keepCommits: 10_000, maxDelta: 16 << 20}, nil
}

// String implements store.Backend.
func (b *Backend) String() string { return b.connector.String() }

// Exists implements store.Backend.
func (b *Backend) Exists(ctx context.Context) (exists bool, err error) {
	err = b.withConn(ctx, "open", b.connector.ConnectToRead, func(conn *pgx.Conn) error {
		exists, err = hasSchema(ctx, conn)
		return err
	})
	return exists, err
}

// Verify implements store.Backend. It checks a fresh copy of what the database holds.
func (b *Backend) Verify(ctx context.Context, extra store.Check) (*store.Report, error) {
	r, err := b.downloadToRead(ctx, "verify")
	return verifyDownload(ctx, r, err, extra)
}

// verifyDownload checks and closes the result of a download.
func verifyDownload(ctx context.Context, r *replica, err error, extra store.Check) (*store.Report, error) {
	if errors.Is(err, store.ErrDamaged) {
		return &store.Report{Problems: []string{err.Error()}}, nil
	}
	if err != nil {
		return nil, err
	}
	report, err := r.Verify(ctx, extra)
	return report, errors.Join(err, r.Close())
}

// downloadToRead downloads a copy without opening the store, also from a read-only database.
func (b *Backend) downloadToRead(ctx context.Context, verb string) (r *replica, err error) {
	err = b.withConn(ctx, verb, b.connector.ConnectToRead, func(conn *pgx.Conn) error {
		r, err = b.downloadSnapshot(ctx, conn, &store.Notifier{})
		return err
	})
	return r, err
}

// withConn runs fn on a dedicated connection. Unlike pooled connections, it does not hold openLock.
func (b *Backend) withConn(ctx context.Context, verb string, connect func(context.Context) (*pgx.Conn, error), fn func(*pgx.Conn) error) error {
	conn, err := connect(ctx)
	if err == nil {
		defer func() { _ = conn.Close(ctx) }()
		err = fn(conn)
	} else if !errors.Is(err, pgpool.ErrTransactionPooling) {
		err = unavailableError(err)
	}
	if err != nil {
		return fmt.Errorf("%s store %s: %w", verb, b, err)
	}
	return nil
}

func (b *Backend) exec(ctx context.Context, conn *pgx.Conn, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, b.o.Timeout)
	defer cancel()
	_, err := conn.Exec(ctx, sql)
	return err
}

// replica is a local copy of the store, with the ID of the last commit that it contains.
type replica struct {
	*bolt.Replica
	lastCommit commitID
}

// downloadSnapshot runs download in its own read-only transaction.
func (b *Backend) downloadSnapshot(ctx context.Context, conn *pgx.Conn, notify *store.Notifier) (*replica, error) {
	if err := b.exec(ctx, conn, beginSnapshot); err != nil {
		return nil, err
	}
	defer func() { _ = b.exec(ctx, conn, "ROLLBACK") }()
	return b.download(ctx, conn, notify)
}

const beginSnapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"

// download builds a replica from the database. The connection must be in a repeatable-read transaction
// or hold the write lock.
func (b *Backend) download(ctx context.Context, conn *pgx.Conn, notify *store.Notifier) (*replica, error) {
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(bulkTimeout, cancel)
	defer stalled.Stop()

	var h head
	if err := h.scan(conn.QueryRow(reading, selectHead, 0, 0)); err != nil {
		return nil, err
	}
	meta, err := readMeta(reading, conn)
	if err != nil {
		return nil, err
	}

	o, remove, err := b.tempFileOptions()
	if err != nil {
		return nil, err
	}
	defer remove()

	r, err := bolt.NewReplica(ctx, o, meta, func(yield func(bolt.Record) error) error {
		rows, _ := conn.Query(reading, selectRecords+"WHERE value IS NOT NULL ORDER BY bucket, kind, key") // a query error is returned when rows is read
		return eachRecord(rows, func(r bolt.Record) error {
			stalled.Reset(bulkTimeout)
			return yield(r)
		})
	}, notify)
	if err != nil {
		return nil, err
	}
	return &replica{r, h.commitID}, nil
}

// tempFileOptions returns the options for a store in a new, empty file.
func (b *Backend) tempFileOptions() (o bolt.Options, remove func(), err error) {
	const pattern = "sluice-replica-*"
	o = b.o.Replica
	f, err := os.CreateTemp(o.Path, pattern)
	if err != nil {
		var fallback error
		if f, fallback = os.CreateTemp("", pattern); fallback != nil {
			return o, nil, fmt.Errorf("create local replica: %w", err)
		}
	}
	o.Path = f.Name()
	return o, func() { _ = os.Remove(f.Name()) }, f.Close()
}
