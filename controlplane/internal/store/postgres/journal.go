package postgres

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
)

const (
	// chunkBytes is how much of a large write goes into one statement.
	chunkBytes = 2 << 20
	// recordOverhead is the approximate size of a record in bytes, excluding its value.
	recordOverhead = 200

	upsertRecords = `INSERT INTO sluice.records (bucket, kind, key, value, seq)
		SELECT *, $5::bigint FROM unnest($1::text[], $2::text[], $3::bytea[], $4::bytea[])
		ON CONFLICT (bucket, kind, key) DO UPDATE SET value = excluded.value, seq = excluded.seq`
	pruneTombstones = "DELETE FROM sluice.records WHERE value IS NULL AND seq BETWEEN (SELECT min(seq) FROM sluice.commits) AND $1"
)

type recordKey struct{ bucket, kind, key string }

// journal implements bolt.Journal on a transaction that holds the write lock.
type journal struct {
	b   *Backend
	ctx context.Context //nolint:containedctx // lives as long as the transaction
	id  commitID

	// connMu serializes statements with the keepalive.
	connMu sync.Mutex
	conn   *pgx.Conn

	// These slices hold the unsent records, one slice per SQL column. The rows map gives each record's
	// index in them.
	buckets, kinds []string
	keys, values   [][]byte
	rows           map[recordKey]int
	size           int
	// format is the format that the records give the store, or 0 if they leave it unchanged.
	format uint32

	timeout   time.Duration
	sending   time.Duration // time spent waiting for PostgreSQL
	err       error
	committed bool
}

func (b *Backend) newJournal(ctx context.Context, conn *pgx.Conn, after commitID) *journal {
	id := commitID{after.seq + 1, rand.Int64()}
	return &journal{b: b, ctx: ctx, conn: conn, id: id, rows: map[recordKey]int{}, timeout: b.o.Timeout}
}

// Add implements bolt.Journal.
func (j *journal) Add(r bolt.Record) {
	if j.err != nil {
		return
	}

	j.format = cmp.Or(r.Format(), j.format)
	key := recordKey{r.Bucket, r.Kind, string(r.Key)}
	if row, ok := j.rows[key]; ok { // one statement cannot update a row twice
		j.values[row] = bytes.Clone(r.Value)
	} else {
		j.rows[key] = len(j.keys)
		j.buckets = append(j.buckets, r.Bucket)
		j.kinds = append(j.kinds, r.Kind)
		j.keys = append(j.keys, bytes.Clone(r.Key))
		j.values = append(j.values, bytes.Clone(r.Value))
	}

	j.size += len(r.Value) + recordOverhead
	if j.size >= chunkBytes {
		j.timeout = bulkTimeout
		j.err = j.send(j.takeUnsentBatch())
	}
}

// Commit implements bolt.Journal in one round trip.
func (j *journal) Commit() error {
	if j.err != nil {
		return j.err
	}

	batch := j.takeUnsentBatch()
	if j.format != 0 {
		batch.Queue("UPDATE sluice.schema_version SET version = $1", j.format)
	}

	batch.Queue("INSERT INTO sluice.commits VALUES ($1, $2)", j.id.seq, j.id.token)
	if keep := j.b.keepCommits; j.id.seq > keep && j.id.seq%(keep/100+1) == 0 { // prune about 1% at a time
		j.timeout = bulkTimeout
		batch.Queue(pruneTombstones, j.id.seq-keep)
		batch.Queue("DELETE FROM sluice.commits WHERE seq < $1", j.id.seq-keep)
	}

	batch.Queue("SELECT pg_notify($1, $2)", pgpool.StoreChannel, strconv.FormatInt(j.id.token, 10))
	batch.Queue("COMMIT")
	if err := j.send(batch); err != nil {
		j.err = fmt.Errorf("%w; the write may or may not have been committed", err)
	}
	j.committed = j.err == nil
	return j.err
}

// takeUnsentBatch moves the unsent records into a batch.
func (j *journal) takeUnsentBatch() *pgx.Batch {
	batch := &pgx.Batch{}
	batch.Queue(upsertRecords, j.buckets, j.kinds, j.keys, j.values, j.id.seq)
	j.buckets = nil
	j.kinds = nil
	j.keys = nil
	j.values = nil
	j.size = 0
	clear(j.rows)
	return batch
}

func (j *journal) send(batch *pgx.Batch) error {
	j.connMu.Lock()
	defer j.connMu.Unlock()
	ctx, cancel := context.WithTimeout(j.ctx, j.timeout)
	defer cancel()
	defer func(began time.Time) { j.sending += time.Since(began) }(time.Now())
	return unavailableError(j.conn.SendBatch(ctx, batch).Close())
}

func (j *journal) exec(sql string) error {
	j.connMu.Lock()
	defer j.connMu.Unlock()
	return j.b.exec(j.ctx, j.conn, sql)
}

// keepAlive pings the server so that it does not abort the transaction as idle while this process works
// on it.
func (j *journal) keepAlive() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(j.b.o.Timeout / 4)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				_ = j.exec("SELECT") // if the ping fails, the commit fails too and reports the error
			}
		}
	})

	return func() {
		close(done)
		wg.Wait()
	}
}
