package bolt

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
)

const (
	// rewriteThreshold is the minimum number of changes for a kind to be rewritten as a whole.
	rewriteThreshold = 2000
	// rewriteDivisor is a second condition for rewriting a kind: the number of changes must be at least
	// (entities before + entities after) / rewriteDivisor.
	rewriteDivisor = 8
	// seekCost is about the number of entities that a cursor passes in the time that it takes to seek one.
	seekCost = 8
)

// partitions holds the entities of one kind, partitioned by ID prefix so that they can be sorted one
// partition at a time.
type partitions struct {
	codec *spool.Codec
	parts [partCount]*spool.Spool
	n     int
	buf   []byte
}

const (
	partCount = 64
	// prefixesPerPart is the number of two-digit hex prefixes in a partition.
	prefixesPerPart = 256 / partCount
)

// partitionOf returns the partition for an ID. IDs are nearly always UUIDs, which are partitioned by
// their first two hex digits. Other IDs are placed so that partition order still matches ID order.
func partitionOf(id string) int {
	n := 0
	last := -1 // after a non-hex character, last is the value of all remaining digits
	for i := range 2 {
		digit := last
		if digit < 0 {
			switch {
			case i >= len(id) || id[i] < '0':
				digit = 0
				last = 0
			case id[i] <= '9':
				digit = int(id[i] - '0')
			case id[i] < 'a':
				digit = 9
				last = 15
			case id[i] <= 'f':
				digit = int(id[i]-'a') + 10
			default:
				digit = 15
				last = 15
			}
		}

		n = n*16 + digit
	}

	return n / prefixesPerPart
}

func (p *partitions) add(id string, value []byte) {
	s := p.parts[partitionOf(id)]
	if s == nil {
		s = p.codec.New()
		p.parts[partitionOf(id)] = s
	}
	p.buf = append(appendBytes(p.buf[:0], id), value...)
	s.Append(p.buf)
	p.n++
}

// each calls fn for all entities in ID order.
func (p *partitions) each(fn func(id string, value []byte) error) error {
	type entry struct {
		id    string
		value []byte
	}

	var buffer []byte
	var entries []entry
	for _, s := range p.parts {
		if s == nil {
			continue
		}

		var err error
		if buffer, err = s.AppendAll(buffer[:0]); err != nil {
			return err
		}

		entries = entries[:0]
		for rest := buffer; len(rest) > 0; {
			var record []byte
			if record, rest, err = spool.Next(rest); err != nil {
				return err
			}
			r := reader{rest: record}
			id := r.text()
			entries = append(entries, entry{id, r.rest})
		}

		slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.id, b.id) })
		for i, e := range entries {
			if i > 0 && entries[i-1].id == e.id {
				return &store.ConflictError{Index: "id", Key: e.id, ID: e.id}
			}
			if err := fn(e.id, e.value); err != nil {
				return err
			}
		}
	}
	return nil
}

// merge compares the added and the stored entities of one kind in a Load.
type merge struct {
	l     *bulkTx
	kind  string
	added *partitions
	// isNarrowed limits the scope to the IDs in only.
	isNarrowed bool
	only       map[string]bool
	// sought lists the IDs of the scope and of the added entities in order, or is nil if the whole kind is scanned.
	sought []string
	// visited counts the steps of all joins.
	visited int
	// kept has one bit, in ID order, for each entity of the scope that was not passed to Add. The bit is set
	// if the entity is retained.
	kept bitset
	// changes is the number of changed entities.
	// countAfter is the number of entities after the merge.
	changes, countAfter int
	// rewrites is set if the kind's bucket is rewritten as a whole instead of updated in place.
	rewrites bool
	// indexes holds the names of the indexes that the entities of the scope, and the overwritten ones, use.
	indexes map[string]bool
	list    []bufferedEntity
}

// compare compares the added entities with the stored ones, calls the callbacks of Merge, and decides
// whether to rewrite the kind.
func (m *merge) compare(keep func(kind, id string, body []byte) (bool, error), changed func(kind, id string, before, after []byte) error) error {
	table := m.l.table(bucketEntity, m.kind)
	before := table.count()
	m.countAfter = before
	m.indexes = map[string]bool{}
	if len(table.pending) > 0 {
		m.list = []bufferedEntity{}
		table.each(nil, nil, func(key, value []byte) bool {
			m.list = append(m.list, bufferedEntity{string(key), bytes.Clone(value)})
			return true
		})
	}
	if err := m.planSeeks(before); err != nil {
		return err
	}

	err := m.joinByID(m.storedEntities(), func(id string, old, value []byte) error {
		if m.visited%1024 == 0 && m.l.ctx.Err() != nil {
			return m.l.ctx.Err()
		}
		if value == nil && !m.isInScope(id) {
			return nil
		}

		if err := m.recordIndexes(old); err != nil {
			return err
		}
		oldBody, err := optionalBody(old)
		if err != nil {
			return fmt.Errorf("%s: %w", id, err)
		}

		if value == nil {
			retained, err := keep(m.kind, id, oldBody)
			if err != nil {
				return err
			}
			m.kept.add(retained)
			if retained {
				return nil
			}
			m.countAfter--
		} else if old == nil {
			m.countAfter++
		}

		if value != nil && bytes.Equal(old, value) {
			return nil
		}
		m.changes++
		newBody, err := optionalBody(value)
		if err != nil {
			return err
		}
		if value != nil && oldBody != nil && bytes.Equal(oldBody, newBody) {
			return nil // only the index entries differ
		}
		return changed(m.kind, id, oldBody, newBody)
	})

	m.rewrites = m.changes >= m.l.s.rewriteThreshold && m.changes >= (before+m.countAfter)/rewriteDivisor && m.list == nil
	return err
}

func (m *merge) isInScope(id string) bool { return !m.isNarrowed || m.only[id] }

// planSeeks sets m.sought if the merge concerns few of the stored entities.
func (m *merge) planSeeks(stored int) error {
	concerned := len(m.only) + m.added.n
	if !m.isNarrowed || m.list != nil || concerned*seekCost > stored {
		return nil
	}

	ids := slices.AppendSeq(make([]string, 0, concerned), maps.Keys(m.only))
	err := m.added.each(func(id string, _ []byte) error {
		ids = append(ids, id)
		return nil
	})
	slices.Sort(ids)
	m.sought = slices.Compact(ids)
	return err
}

// recordIndexes records the indexes in which an entity has entries.
func (m *merge) recordIndexes(value []byte) error {
	if value == nil {
		return nil
	}
	r := reader{rest: value}
	for n := r.uvarint(); n > 0 && r.err == nil; n-- {
		r.byte()
		name := r.bytes()
		if !m.indexes[string(name)] {
			m.indexes[string(name)] = true
		}
		r.bytes()
	}
	if r.err != nil {
		return fmt.Errorf("decode entity: %w", r.err)
	}
	return nil
}

// entityIterator returns the next entity in ID order, or an empty ID at the end.
type entityIterator func() (id string, value []byte)

// bufferedEntity is an in-memory copy of an entity. It is used when the transaction wrote to the
// entity's kind before Merge; such kinds have few entities.
type bufferedEntity struct {
	id    string
	value []byte
}

// storedEntities iterates over the entities as the read transaction sees them, excluding the writes of
// applyIndividually. It may omit those that the merge cannot change.
func (m *merge) storedEntities() entityIterator {
	t := m.l.table(bucketEntity, m.kind)
	if m.sought != nil {
		return seekInTable(t, m.sought)
	}
	if m.list == nil {
		return iterateTable(t)
	}
	i := -1
	return func() (string, []byte) {
		i++
		if i >= len(m.list) {
			return "", nil
		}
		return m.list[i].id, m.list[i].value
	}
}

func seekInTable(t *table, ids []string) entityIterator {
	return func() (string, []byte) {
		for len(ids) > 0 {
			id := ids[0]
			ids = ids[1:]
			if value := t.storedValue([]byte(id)); value != nil {
				return id, value
			}
		}
		return "", nil
	}
}

func iterateTable(t *table) entityIterator {
	if t.bucket == nil {
		return func() (string, []byte) { return "", nil }
	}
	var cursor *bbolt.Cursor
	return func() (string, []byte) {
		var key, value []byte
		if cursor == nil {
			cursor = t.bucket.Cursor()
			key, value = cursor.First()
		} else {
			key, value = cursor.Next()
		}
		if key == nil {
			return "", nil
		}
		return string(key), t.decryptValue(key, value)
	}
}

// joinByID is a merge join: it calls fn for each ID with the stored and the added value, either of which
// may be nil.
func (m *merge) joinByID(next entityIterator, fn func(id string, old, value []byte) error) error {
	id, old := next()
	before := func(bound string) error {
		for ; id != "" && (bound == "" || id < bound); id, old = next() {
			m.visited++
			if err := fn(id, old, nil); err != nil {
				return err
			}
		}
		return nil
	}

	if err := m.added.each(func(added string, value []byte) error {
		if err := before(added); err != nil {
			return err
		}
		m.visited++
		if id != added {
			return fn(added, nil, value)
		}
		err := fn(added, old, value)
		id, old = next()
		return err
	}); err != nil {
		return err
	}

	return before("")
}

// walkMerged is like joinByID, but passes the value that each entity has after the merge: nil if it is
// deleted, and the old value if it is retained. It must run after compare.
func (m *merge) walkMerged(next entityIterator, fn func(id string, old, value []byte) error) error {
	n := 0
	return m.joinByID(next, func(id string, old, value []byte) error {
		if value == nil && !m.isInScope(id) {
			return fn(id, old, old)
		}
		if value == nil {
			if m.kept.has(n) {
				value = old
			}
			n++
		}
		return fn(id, old, value)
	})
}

// bitset is an append-only list of booleans.
type bitset struct {
	words []uint64
	n     int
}

func (b *bitset) add(v bool) {
	if b.n%64 == 0 {
		b.words = append(b.words, 0)
	}
	if v {
		b.words[b.n/64] |= 1 << (b.n % 64)
	}
	b.n++
}

func (b *bitset) has(i int) bool { return b.words[i/64]&(1<<(i%64)) != 0 }
