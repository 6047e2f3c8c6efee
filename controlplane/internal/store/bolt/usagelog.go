package bolt

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"uuid"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// bucketPending is the write buffer of a log-structured merge tree. Updating a consumer's record would write
// a page or two for each count, so Add appends the counts to a log, and a full log is folded into the records.
// Each range of consumer IDs has its own log, which bounds the pages of one fold.
//
// A key is the log's number and the size that the log has with this entry. A value holds counts: three IDs,
// and varints of the last use and the requests.
const (
	pendingLogs = 16
	// A full log has foldBytes, which is about foldCounts counts.
	foldCounts = 8 << 10
	foldBytes  = 60 * foldCounts
)

func logOf(consumer uuid.UUID) byte { return consumer[0] / (256 / pendingLogs) }

func firstConsumerOf(log byte) uuid.UUID { return uuid.UUID{log * (256 / pendingLogs)} }

func keyOfCount(c *usage.Count) accountKey { return accountKeyOf(c.Workspace, c.Consumer) }

func compareCounts(a, b *usage.Count) int {
	if order := bytes.Compare(a.Workspace[:], b.Workspace[:]); order != 0 {
		return order
	}
	return bytes.Compare(a.Consumer[:], b.Consumer[:])
}

// Add implements usage.Ledger.
func (l *Ledger) Add(_ context.Context, batch usage.Batch) error {
	var entries [pendingLogs][]byte
	for i := range batch.Counts {
		c := &batch.Counts[i]
		entry := entries[logOf(c.Consumer)]
		entry = append(entry, c.Workspace[:]...)
		entry = append(entry, c.Consumer[:]...)
		entry = append(entry, c.Credential[:]...)
		entries[logOf(c.Consumer)] = appendRequests(entry, c.LastUsed, c.Requests)
	}

	return l.update(func(tx *bbolt.Tx) error {
		isNew, err := raiseSource(tx.Bucket(bucketRecent).Cursor(), batch.Source, batch.Sequence)
		if err != nil || !isNew {
			return err
		}

		var fullest byte
		var sizes [pendingLogs]uint64
		for log := range byte(pendingLogs) {
			if sizes[log], err = appendPending(tx.Bucket(bucketPending), log, entries[log]); err != nil {
				return err
			}
			if sizes[log] > sizes[fullest] {
				fullest = log
			}
		}

		if sizes[fullest] < foldBytes {
			return nil
		}
		return fold(tx, fullest)
	})
}

// appendPending appends an entry, unless it is empty, and returns the log's size.
func appendPending(b *bbolt.Bucket, log byte, entry []byte) (size uint64, err error) {
	c := b.Cursor()
	last, _ := c.Seek([]byte{log + 1})
	if last == nil {
		last, _ = c.Last()
	} else {
		last, _ = c.Prev()
	}
	if last != nil && last[0] == log {
		size = binary.BigEndian.Uint64(last[1:])
	}
	if len(entry) == 0 {
		return size, nil
	}
	size += uint64(len(entry))
	return size, putLogEntry(b, binary.BigEndian.AppendUint64([]byte{log}, size), entry)
}

// readPending returns the counts that keep accepts, sorted by compareCounts. log is a log's number, or empty
// for all logs.
func readPending(tx *bbolt.Tx, log []byte, keep func(*usage.Count) bool) []usage.Count {
	return readPendingInto(nil, tx, log, keep)
}

// readPendingInto is readPending in the memory of counts, which must be empty.
func readPendingInto(counts []usage.Count, tx *bbolt.Tx, log []byte, keep func(*usage.Count) bool) []usage.Count {
	var c usage.Count
	for _, entry := range logEntries(tx, bucketPending, log) {
		for len(entry) > 0 {
			c.Workspace = uuid.UUID(entry)
			c.Consumer = uuid.UUID(entry[uuidSize:])
			c.Credential = uuid.UUID(entry[2*uuidSize:])
			var requests []byte
			c.LastUsed, requests, entry = cutEntry(entry[3*uuidSize:])
			c.Requests = decodeRequests(requests)
			if keep(&c) {
				counts = append(counts, c)
			}
		}
	}
	slices.SortFunc(counts, func(a, b usage.Count) int { return compareCounts(&a, &b) })
	return counts
}

// foldAll folds all pending counts into the records.
func (l *Ledger) foldAll() error {
	for log := range byte(pendingLogs) {
		var isPending bool
		err := l.view(func(tx *bbolt.Tx) error {
			isPending = seekPrefix(tx, bucketPending, []byte{log}, nil).key != nil
			return nil
		})
		if err == nil && isPending {
			err = l.update(func(tx *bbolt.Tx) error { return fold(tx, log) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fold moves the counts of a log to the records. It works in key order, so that the next key's page is in the
// CPU cache, and inserting a key shifts none of the keys that were just inserted.
func fold(tx *bbolt.Tx, log byte) error {
	today := usage.Today()
	recent := tx.Bucket(bucketRecent).Cursor()
	past := tx.Bucket(bucketPast).Cursor()
	counts := make([]usage.Count, 0, 2*foldCounts)
	counts = readPendingInto(counts, tx, []byte{log}, func(*usage.Count) bool { return true })

	counts = mergeRepeats(counts)
	for i := range counts {
		c := &counts[i]
		if err := foldCount(recent, past, c, today); err != nil {
			return err
		}
		if c.Credential == uuid.Nil() {
			continue
		}
		if err := raiseLastUse(recent, usage.LastUse{Consumer: c.Consumer, Credential: c.Credential, At: c.LastUsed}); err != nil {
			return err
		}
	}

	var keys [][]byte
	for key := range logEntries(tx, bucketPending, []byte{log}) {
		keys = append(keys, key)
	}
	return deleteLogEntries(tx.Bucket(bucketPending), keys)
}

// mergeRepeats adds up adjacent counts of one credential and day, in place.
func mergeRepeats(counts []usage.Count) []usage.Count {
	merged := counts[:0]
	for _, c := range counts {
		if len(merged) == 0 || !isRepeat(&merged[len(merged)-1], &c) {
			merged = append(merged, c)
			continue
		}
		last := &merged[len(merged)-1]
		last.Requests.Add(c.Requests)
		last.LastUsed = max(last.LastUsed, c.LastUsed)
	}
	return merged
}

func isRepeat(a, b *usage.Count) bool {
	return compareCounts(a, b) == 0 && a.Credential == b.Credential && usage.DayOf(a.LastUsed) == usage.DayOf(b.LastUsed)
}

// foldCount adds a count to its day in bucketRecent, however old the day is. Prune later moves
// old days to bucketPast.
func foldCount(recent, past *bbolt.Cursor, c *usage.Count, today usage.Day) error {
	account := keyOfCount(c)
	key := account.recent()
	counted := usage.DayOf(c.LastUsed)
	old := withoutExpiry(lookUp(recent, key))
	value := withExpiry(today+usage.RecentDays, len(old)+16)

	var sum usage.Requests
	for rest := old; len(rest) > 0; {
		day, requests, next := cutEntry(rest)
		if usage.Day(day) == counted {
			sum = decodeRequests(requests)
		} else {
			value = append(value, rest[:len(rest)-len(next)]...)
		}
		rest = next
	}

	if counted < today {
		for day, requests := range encodedDays(lookUp(past, account[:])) {
			if day == counted {
				sum.Raise(decodeRequests(requests))
			}
		}
	}
	sum.Add(c.Requests)
	return recent.Bucket().Put(key, appendRequests(value, int64(counted), sum))
}
