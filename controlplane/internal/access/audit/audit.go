// Package audit implements the audit log: who changed the configuration, when and from where, and which
// requests were denied. It handles retention and masks secrets.
//
// There are two logs, in Kong Enterprise's format. Object changes are recorded by a store wrapper in
// the same transaction as the change, so no change lacks an entry and no second commit is needed.
// Requests are recorded asynchronously, in batches, after the response. Both logs are store kinds that
// are not streamed to data planes, and sort newest first.
package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// Kinds of the two logs in the store.
const (
	KindRequests = "audit_requests"
	KindObjects  = "audit_objects"
)

// Defaults of Options.
const (
	DefaultMaxAge     = 30 * 24 * time.Hour
	DefaultMaxRecords = 100_000
)

const (
	// maxObjectsPerTx limits the entries of one transaction. Further changes are only counted.
	maxObjectsPerTx = 1000
	// queueSize limits the request entries waiting to be written.
	queueSize     = 4096
	flushBatch    = 512
	flushInterval = time.Second
	pruneInterval = time.Minute
	pruneBatch    = 2000
	maxEntitySize = 64 << 10
)

// Options configures a Log. Store and Kinds are required.
type Options struct {
	Store store.Store
	// Kinds provides the schemas that mark fields as secret.
	Kinds *entity.Kinds
	// MaxAge is the retention time (default 30 days). MaxRecords limits the entries in each log
	// (default 100,000).
	MaxAge     time.Duration
	MaxRecords int
	// IgnoreMethods, IgnorePaths and IgnoreKinds list what not to record. A path that ends in * matches
	// by prefix. Denied requests are always recorded.
	IgnoreMethods, IgnorePaths, IgnoreKinds []string
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Logger is optional.
	Logger hclog.Logger
}

// Log is an audit log. It is safe for concurrent use. Run must be running for request entries to be
// written.
type Log struct {
	o     Options
	log   hclog.Logger
	queue chan record
	// dropped counts the request entries dropped because the queue was full.
	dropped  atomic.Int64
	maskPath func(path string) string

	// flushMu guards unwritten, which is the batch of entries that the store has not accepted yet.
	flushMu   sync.Mutex
	unwritten []record
}

// New creates an audit log in a store.
func New(o Options) (*Log, error) {
	if o.Store == nil || o.Kinds == nil {
		return nil, errors.New("audit log needs a store and kinds")
	}
	if o.MaxAge <= 0 {
		o.MaxAge = DefaultMaxAge
	}
	if o.MaxRecords <= 0 {
		o.MaxRecords = DefaultMaxRecords
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	return &Log{o: o, log: o.Logger, queue: make(chan record, queueSize), maskPath: PathMasker(o.Kinds)}, nil
}

// Request holds the audit data of one Admin API request.
type Request struct {
	ID, Method, Path, ClientIP string
	At                         time.Time
	// UserID and UserName identify the token's owner; both may be empty.
	UserID, UserName string
	Workspace        string

	mu       sync.Mutex
	revision uint64
	changes  int
}

// addChanges accumulates the result of one of the request's transactions.
func (r *Request) addChanges(revision uint64, changes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.revision = max(r.revision, revision)
	r.changes += changes
}

// Changed returns the number of objects that the request has changed.
func (r *Request) Changed() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changes
}

type requestKey struct{}

// WithRequest returns a context whose store writes are attributed to r.
func WithRequest(ctx context.Context, r *Request) context.Context {
	return context.WithValue(ctx, requestKey{}, r)
}

// RequestFrom returns the request of a context, or nil if the control plane is acting on its own.
func RequestFrom(ctx context.Context) *Request {
	r, _ := ctx.Value(requestKey{}).(*Request)
	return r
}

// RecordRequest queues the entry of a completed request. reason is why it was denied, or "".
func (l *Log) RecordRequest(r *Request, status int, reason string) {
	denied := status == 401 || status == 403 || status == 429
	mustRecord := denied || r.Changed() != 0
	if !mustRecord && (slices.Contains(l.o.IgnoreMethods, r.Method) || matchesAnyPath(l.o.IgnorePaths, r.Path)) {
		return
	}
	select {
	case l.queue <- l.requestRecord(r, status, reason):
	default:
		l.dropped.Add(1)
	}
}

func matchesAnyPath(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		if start, ok := strings.CutSuffix(p, "*"); ok {
			return strings.HasPrefix(path, start)
		}
		return path == p || path == p+"/"
	})
}

// Run writes queued request entries and prunes old entries until ctx ends. It flushes the queue before
// returning.
func (l *Log) Run(ctx context.Context) error {
	flush := time.NewTicker(flushInterval)
	prune := time.NewTicker(pruneInterval)
	defer flush.Stop()
	defer prune.Stop()

	warn := func(what string, err error) {
		if err != nil {
			l.log.Warn(what, "error", err)
		}
	}

	err := l.Prune(ctx)
	warn("failed to prune old audit entries", err)
	for {
		select {
		case <-ctx.Done():
			err = l.Flush(context.WithoutCancel(ctx))
			warn("audit entries were lost", err)
			return nil
		case <-flush.C:
			err = l.Flush(ctx)
			warn("failed to write audit entries; will retry", err)
		case <-prune.C:
			err = l.Prune(ctx)
			warn("failed to prune old audit entries", err)
		}
	}
}

// Flush writes the queued request entries. After an error, the next call retries them.
func (l *Log) Flush(ctx context.Context) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()

	for {
		for len(l.unwritten) < flushBatch && len(l.queue) > 0 {
			l.unwritten = append(l.unwritten, <-l.queue)
		}

		if len(l.unwritten) < flushBatch && l.dropped.Load() > 0 {
			dropped := l.dropped.Swap(0)
			l.unwritten = append(l.unwritten, l.droppedRecord(dropped))
		}

		if len(l.unwritten) == 0 {
			return nil
		}

		_, err := l.o.Store.Update(ctx, store.Info{Summary: "audit log"}, func(tx store.WriteTx) error {
			return putRecords(tx, KindRequests, l.unwritten)
		})
		if err != nil {
			return fmt.Errorf("write audit log: %w", err)
		}
		l.unwritten = nil
	}
}

// Prune deletes the entries that exceed MaxAge or MaxRecords.
func (l *Log) Prune(ctx context.Context) error {
	for _, kind := range []string{KindRequests, KindObjects} {
		for {
			ids, err := l.prunableIDs(ctx, kind)
			if err != nil {
				return fmt.Errorf("read audit log: %w", err)
			}
			if len(ids) == 0 {
				break
			}

			if _, err := l.o.Store.Update(ctx, store.Info{Summary: "audit log"}, func(tx store.WriteTx) error {
				for _, id := range ids {
					if err := tx.DeleteLocal(kind, id); err != nil && !errors.Is(err, store.ErrNotFound) {
						return err
					}
				}
				return nil
			}); err != nil {
				return fmt.Errorf("prune audit log: %w", err)
			}
		}
	}

	return nil
}

// prunableIDs returns the ids of up to pruneBatch entries to delete.
func (l *Log) prunableIDs(ctx context.Context, kind string) (ids []string, err error) {
	take := func(id string, _ []byte) bool {
		ids = append(ids, id)
		return len(ids) < pruneBatch
	}

	err = l.o.Store.View(ctx, func(tx store.Tx) error {
		// Keys sort newest first, so everything after this key is older.
		if err := tx.List(kind, timeKey(l.o.Now().Add(-l.o.MaxAge)), pruneBatch, take); err != nil {
			return err
		}

		n, err := tx.Count(kind)
		if err != nil || len(ids) > 0 || n <= l.o.MaxRecords {
			return err
		}

		skip := l.o.MaxRecords
		return tx.List(kind, "", n, func(id string, body []byte) bool {
			if skip > 0 {
				skip--
				return true
			}
			return take(id, body)
		})
	})

	return ids, err
}
