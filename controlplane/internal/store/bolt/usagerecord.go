package bolt

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"uuid"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// The keys of bucketRecent start with one of these. Each value starts with the day on which it expires, in
// expirySize bytes.
//
// bucketPast maps an accountKey to varints of each earlier day and its requests, and then of each negated month
// and its total. A day can be in both buckets, after a late count or in a file of 0.12.0 or earlier. The higher count holds.
const (
	usageSource     = 's' // source: sequence number
	usageCredential = 'c' // consumer, credential: last use
	usageDays       = 'd' // accountKey: varints of each recent day and its requests

	expirySize = 4
	uuidSize   = len(uuid.UUID{})
)

// accountKey is the IDs of a workspace and a consumer.
type accountKey [2 * uuidSize]byte

func accountKeyOf(workspace, consumer uuid.UUID) (key accountKey) {
	copy(key[:], workspace[:])
	copy(key[uuidSize:], consumer[:])
	return key
}

func (k *accountKey) workspace() uuid.UUID { return uuid.UUID(k[:]) }
func (k *accountKey) consumer() uuid.UUID  { return uuid.UUID(k[uuidSize:]) }
func (k *accountKey) recent() []byte       { return append([]byte{usageDays}, k[:]...) }

func usageNumber(value []byte) int64 { return int64(binary.BigEndian.Uint64(value[expirySize:])) }

func withExpiry(expiry usage.Day, capacity int) []byte {
	return binary.BigEndian.AppendUint32(make([]byte, 0, expirySize+capacity), uint32(expiry))
}

// raiseNumber stores n if it is greater than the stored number.
func raiseNumber(c *bbolt.Cursor, key []byte, n int64, expiry usage.Day) (raised bool, err error) {
	if old := lookUp(c, key); old != nil && usageNumber(old) >= n {
		return false, nil
	}
	return true, c.Bucket().Put(key, binary.BigEndian.AppendUint64(withExpiry(expiry, 8), uint64(n)))
}

func raiseSource(c *bbolt.Cursor, source string, sequence int64) (raised bool, err error) {
	return raiseNumber(c, append([]byte{usageSource}, source...), sequence, usage.Today()+usage.SourceDays)
}

func raiseLastUse(c *bbolt.Cursor, u usage.LastUse) error {
	key := slices.Concat([]byte{usageCredential}, u.Consumer[:], u.Credential[:])
	_, err := raiseNumber(c, key, u.At, usage.DayOf(u.At)+usage.CredentialDays)
	return err
}

// cutEntry splits off a number and its requests. It leaves those encoded, because most are only skipped or copied.
func cutEntry(value []byte) (number int64, requests, rest []byte) {
	n, start := binary.Uvarint(value)
	end := start
	for left := len(usage.Classes); left > 0; end++ { // a damaged value panics, as a damaged page does in bbolt
		if value[end] < 0x80 { // the last byte of a varint
			left--
		}
	}
	return int64(n), value[start:end], value[end:]
}

func decodeRequests(encoded []byte) (requests usage.Requests) {
	for i := range requests {
		n, size := binary.Uvarint(encoded)
		requests[i] = int64(n)
		encoded = encoded[size:]
	}
	return requests
}

func appendRequests(value []byte, number int64, requests usage.Requests) []byte {
	value = binary.AppendUvarint(value, uint64(number))
	for _, n := range requests {
		value = binary.AppendUvarint(value, uint64(n))
	}
	return value
}

// encodedDays yields each day of a value, with its requests for decodeRequests.
func encodedDays(value []byte) iter.Seq2[usage.Day, []byte] {
	return func(yield func(usage.Day, []byte) bool) {
		for len(value) > 0 {
			day, requests, rest := cutEntry(value)
			if !yield(usage.Day(day), requests) {
				return
			}
			value = rest
		}
	}
}

// storedAccount is what the ledger has of one consumer. It is valid during its transaction.
type storedAccount struct {
	key          accountKey
	recent, past []byte // without the expiry
	pending      []usage.Count
}

func withoutExpiry(value []byte) []byte { return value[min(len(value), expirySize):] }

// storedAccounts yields the accounts from a key on, in order. pending must be sorted by compareCounts, and
// have no lower key.
func storedAccounts(tx *bbolt.Tx, from []byte, pending []usage.Count) iter.Seq[*storedAccount] {
	return func(yield func(*storedAccount) bool) {
		recent := seekPrefix(tx, bucketRecent, []byte{usageDays}, from)
		past := seekPrefix(tx, bucketPast, nil, from)
		var a storedAccount
		var firstPending accountKey

		for {
			lowest := lowerKey(recent.key, past.key)
			if len(pending) > 0 {
				firstPending = keyOfCount(&pending[0])
				lowest = lowerKey(lowest, firstPending[:])
			}
			if lowest == nil {
				return
			}

			a.key = accountKey(lowest)
			a.recent = withoutExpiry(recent.take(lowest))
			a.past = past.take(lowest)
			n := 0
			for n < len(pending) && keyOfCount(&pending[n]) == a.key {
				n++
			}
			a.pending = pending[:n]
			pending = pending[n:]

			if !yield(&a) {
				return
			}
		}
	}
}

// lowerKey returns the lower of two keys. If one is nil, it returns the other.
func lowerKey(a, b []byte) []byte {
	if a == nil || (b != nil && bytes.Compare(b, a) < 0) {
		return b
	}
	return a
}

func raiseIn(periods map[usage.Day]usage.Requests, period usage.Day, requests usage.Requests) {
	requests.Raise(periods[period])
	periods[period] = requests
}

func addIn(periods map[usage.Day]usage.Requests, period usage.Day, requests usage.Requests) {
	requests.Add(periods[period])
	periods[period] = requests
}

func (a *storedAccount) decode() usage.Account {
	out := usage.Account{
		Workspace: a.key.workspace(),
		Consumer:  a.key.consumer(),
		Days:      map[usage.Day]usage.Requests{},
		Months:    map[usage.Day]usage.Requests{},
	}
	for _, value := range [][]byte{a.recent, a.past} {
		for day, requests := range encodedDays(value) {
			if day < 0 {
				out.Months[-day] = decodeRequests(requests)
			} else {
				raiseIn(out.Days, day, decodeRequests(requests))
			}
		}
	}
	for _, c := range a.pending {
		addIn(out.Days, usage.DayOf(c.LastUsed), c.Requests)
	}
	return out
}

// sum returns the requests that a query selects. days is scratch space with an element for each of its days.
func (a *storedAccount) sum(q *usage.Query, days []usage.Requests) (sum usage.Requests) {
	var month usage.Requests
	for _, value := range [][]byte{a.recent, a.past} {
		for day, requests := range encodedDays(value) {
			if q.From <= day && day <= q.To {
				days[day-q.From].Raise(decodeRequests(requests))
			}
			if q.IsMonth && -day == q.From {
				month = decodeRequests(requests)
			}
		}
	}

	for i := range days {
		sum.Add(days[i])
	}

	clear(days)
	for _, c := range a.pending {
		if day := usage.DayOf(c.LastUsed); q.From <= day && day <= q.To {
			sum.Add(c.Requests)
		}
	}
	sum.Raise(month)
	return sum
}

// replace writes the account's contents, as far as they differ from what is stored.
func (a *storedAccount) replace(tx *bbolt.Tx, with usage.Account, today usage.Day) error {
	recent := withExpiry(today+usage.RecentDays, len(a.recent))
	var past []byte
	for _, day := range slices.Sorted(maps.Keys(with.Days)) {
		if day > today-usage.RecentDays {
			recent = appendRequests(recent, int64(day), with.Days[day])
		} else {
			past = appendRequests(past, int64(day), with.Days[day])
		}
	}

	for _, month := range slices.Sorted(maps.Keys(with.Months)) {
		past = appendRequests(past, -int64(month), with.Months[month])
	}

	if !bytes.Equal(recent[expirySize:], a.recent) {
		if err := putUnlessEmpty(tx.Bucket(bucketRecent), a.key.recent(), recent, expirySize); err != nil {
			return err
		}
	}
	if bytes.Equal(past, a.past) {
		return nil
	}
	return putUnlessEmpty(tx.Bucket(bucketPast), a.key[:], past, 0)
}

// putUnlessEmpty stores a value, or deletes the key if the value has only its header.
func putUnlessEmpty(b *bbolt.Bucket, key, value []byte, headerSize int) error {
	if len(value) == headerSize {
		return b.Delete(key)
	}
	return b.Put(key, value)
}
