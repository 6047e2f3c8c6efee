package bolt

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// The archive holds the change sets that left the log, except the transient ones. It consists of ordinary
// values, so a release that does not know it can share the store.
const (
	archiveExtentKey = "archive"
	archivePrefix    = "archive/"
)

// archiveExtent describes an archive that is complete for the revisions from First up to, but not
// including, End. It is usable only if the log starts at End.
type archiveExtent struct {
	First, End, Count, Bytes uint64
	// LoggedCount and LoggedBytes measure the log's non-transient change sets up to revision Counted. Those change
	// sets and the archive share the log's limits. Earlier releases do not store these three fields.
	Counted                  uint64 `json:",omitempty"`
	LoggedCount, LoggedBytes uint64 `json:",omitempty"`
}

func archiveKey(revision uint64) string { return archivePrefix + string(logKey(revision)) }

func (t *tx) archiveExtent() (e archiveExtent, err error) {
	if value := t.table(bucketValue, "").get(archiveExtentKey); value != nil {
		if err := json.Unmarshal(value, &e); err != nil {
			return e, fmt.Errorf("%w: extent of the archive: %w", store.ErrDamaged, err)
		}
	}
	if e.End != t.head.logFirst { // the log was compacted without archiving
		e.First = t.head.logFirst
		e.Counted = 0
	}
	return e, nil
}

func (t *tx) eachArchived(after uint64, fn func(revision uint64, value []byte) bool) {
	t.table(bucketValue, "").each([]byte(archiveKey(after)), nil, func(key, value []byte) bool {
		revision, ok := bytes.CutPrefix(key, []byte(archivePrefix))
		return ok && fn(binary.BigEndian.Uint64(revision), value)
	})
}

func (t *tx) History(first, last uint64, fn func(*store.ChangeSet) bool) error {
	if first >= t.head.logFirst {
		return t.readLog(first, last, fn)
	}

	extent, err := t.archiveExtent()
	if err != nil {
		return err
	}
	if first < extent.First {
		return store.ErrCompacted
	}

	more := true
	t.eachArchived(first-1, func(revision uint64, value []byte) bool {
		if revision > last {
			return false
		}
		var set *store.ChangeSet
		set, err = decodeChangeSet(t.lineage, value)
		more = err == nil && fn(set)
		return more
	})

	if !more {
		return err
	}
	return t.readLog(t.head.logFirst, last, fn)
}

// archive saves the log's change sets before revision end, and trims the archive to its limits.
func (s *Store) archive(b *bbolt.Tx, h head, end uint64) error {
	w := &writeTx{tx: &tx{b: b, lineage: s.lineage, head: h, sealer: s.sealer}}
	values := w.table(bucketValue, "")
	extent, err := w.archiveExtent()
	if err != nil {
		return err
	}

	extent.End = end
	if s.o.IsTransient == nil {
		if extent.Count == 0 {
			return nil
		}
		extent.First = end
	}

	if err := w.countLogged(&extent, s.o.IsTransient); err != nil {
		return err
	}

	err = w.readLog(max(h.logFirst, extent.First), end-1, func(set *store.ChangeSet) bool {
		if !s.o.IsTransient(set) {
			value := encodeChangeSet(set)
			values.set(archiveKey(set.To.Revision), value)
			extent.Count++
			extent.Bytes += uint64(len(value))
			extent.LoggedCount -= min(extent.LoggedCount, 1)
			extent.LoggedBytes -= min(extent.LoggedBytes, uint64(len(value)))
		}
		return true
	})
	if err != nil {
		return err
	}

	w.trimArchive(&extent, &s.o)
	value, err := json.Marshal(extent)
	if err != nil {
		return err
	}
	values.set(archiveExtentKey, value)
	return w.resultError(w.apply(s))
}

// countLogged adds the change sets since the last count. isTransient may be nil.
func (w *writeTx) countLogged(e *archiveExtent, isTransient func(*store.ChangeSet) bool) error {
	if e.Counted == 0 || e.Counted > w.head.revision || isTransient == nil {
		e.Counted = w.head.logFirst - 1
		e.LoggedCount = 0
		e.LoggedBytes = 0
	}
	if isTransient == nil {
		e.Counted = 0
		return nil
	}

	first := e.Counted + 1
	e.Counted = w.head.revision
	return w.readLog(first, w.head.revision, func(set *store.ChangeSet) bool {
		if !isTransient(set) {
			e.LoggedCount++
			e.LoggedBytes += uint64(len(encodeChangeSet(set)))
		}
		return true
	})
}

func (w *writeTx) trimArchive(e *archiveExtent, o *Options) {
	var drop []uint64
	w.eachArchived(0, func(revision uint64, value []byte) bool {
		if revision >= e.First && e.Count+e.LoggedCount <= o.LogRevisions && e.Bytes+e.LoggedBytes <= o.LogBytes {
			return false
		}
		drop = append(drop, revision)
		e.First = max(e.First, revision+1)
		e.Count--
		e.Bytes -= uint64(len(value))
		return true
	})
	for _, revision := range drop {
		w.table(bucketValue, "").set(archiveKey(revision), nil)
	}
}
