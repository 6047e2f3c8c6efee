package bolt

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Record is one key of the file with its stored, possibly encrypted, value. Index entries are
// not records: they are derived from the entities.
type Record struct {
	// Bucket is meta, entity, local, log or value. Kind is set for entity and local.
	Bucket, Kind string
	// Value is nil for a deleted key.
	Key, Value []byte
}

// Records calls yield for each record of a store, and stops at the first error.
type Records func(yield func(Record) error) error

// Journal makes a replica's transaction durable elsewhere.
type Journal interface {
	// Add receives each written record, and must copy any bytes that it retains. Errors are reported
	// later by Commit.
	Add(Record)
	// Commit runs before the replica's local commit. If it returns an error, the local commit is
	// skipped.
	Commit() error
}

// Export yields every record of a consistent state. A record is valid during the call only.
func (s *Store) Export(ctx context.Context, yield func(Record) error) error {
	return s.db.View(func(b *bbolt.Tx) error {
		return eachBucket(ctx, b, func(top, name, key, value []byte) error {
			if isIndex(top) {
				return nil
			}
			return yield(Record{Bucket: string(top), Kind: string(name), Key: key, Value: value})
		})
	})
}

func isIndex(top []byte) bool { return bytes.Equal(top, bucketUnique) || bytes.Equal(top, bucketMulti) }

// journalWrite passes a write to the journal, if there is one.
func (s *Store) journalWrite(top, name, key, value []byte) {
	if s.journal != nil && !isIndex(top) {
		s.journal.Add(Record{Bucket: string(top), Kind: string(name), Key: key, Value: value})
	}
}

// check rejects a record that does not fit the layout.
func (r *Record) check() error {
	buckets := []string{"meta", "log", "value"}
	if r.Kind != "" {
		buckets = []string{"entity", "local"}
	}
	badLogKey := r.Bucket == "log" && len(r.Key) != len(logKey(0))
	if !slices.Contains(buckets, r.Bucket) || len(r.Key) == 0 || badLogKey {
		return fmt.Errorf("%w: unexpected record %q %q %q", store.ErrDamaged, r.Bucket, r.Kind, r.Key)
	}
	return nil
}

// Meta holds the records of the meta bucket by key.
type Meta map[string][]byte

// Generation returns the store's generation, or 0 if it cannot be read.
func (m Meta) Generation() uint64 {
	h, _ := decodeHead(m[string(keyHead)])
	return h.generation
}

// Lineage returns the store's lineage.
func (m Meta) Lineage() string { return string(m[string(keyLineage)]) }

// HasKey reports whether the store is encrypted with o.Key, or is unencrypted and o.Key is nil. It
// returns store.ErrKey if neither o.Key nor o.PreviousKey decrypts the store.
func (m Meta) HasKey(o Options) (bool, error) {
	s, err := m.sealer(o)
	return err == nil && s.usesKey(o.Key), err
}

func (m Meta) sealer(o Options) (*sealer, error) {
	return openSealer(m[string(keyCipher)], o.Key, o.PreviousKey)
}
