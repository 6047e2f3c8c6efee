package declarative

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// place is where a document has an entity: keys and indexes from the top.
type place []any

// spot is a place that shares its beginning with others: there may be millions.
type spot struct {
	above *spot
	key   string
	index int // -1 for a key without an index
}

func (s *spot) place() place {
	if s == nil {
		return nil
	}
	at := append(s.above.place(), s.key)
	if s.index >= 0 {
		at = append(at, s.index)
	}
	return at
}

// declared is an entity that was taken out of its parent. There may be millions, so that
// they are kept as records of a spool.
type declared struct {
	body  []byte // as given, without children
	added string // fields that nesting adds and errors do not show, with spaces in between
	place place
	order int // in which errors are listed: children before their parents
}

// appendRecord appends an entity as a record: its order, field and spot, and the body.
func appendRecord(b []byte, order int, added string, at *spot, body []byte) []byte {
	b = binary.AppendUvarint(b, uint64(order))
	b = append(binary.AppendUvarint(b, uint64(len(added))), added...)
	depth := uint64(0)
	for s := at; s != nil; s = s.above {
		depth++
	}
	b = binary.AppendUvarint(b, depth)
	for s := at; s != nil; s = s.above { // the last first
		b = append(binary.AppendUvarint(b, uint64(len(s.key))), s.key...)
		b = binary.AppendUvarint(b, uint64(s.index+1))
	}
	return append(b, body...)
}

// record takes a record apart; its body is a view.
type record struct{ rest []byte }

func (r *record) uvarint() int {
	v, n := binary.Uvarint(r.rest)
	r.rest = r.rest[n:]
	return int(v)
}

func (r *record) text() []byte {
	n := r.uvarint()
	out := r.rest[:n]
	r.rest = r.rest[n:]
	return out
}

func bodyOf(b []byte) []byte {
	r := record{b}
	r.uvarint()
	r.text()
	for n := r.uvarint(); n > 0; n-- {
		r.text()
		r.uvarint()
	}
	return r.rest
}

func declaredOf(b []byte) declared {
	r := record{b}
	d := declared{order: r.uvarint(), added: string(r.text())}
	type step struct {
		key   string
		index int
	}
	steps := make([]step, r.uvarint())
	for i := range steps {
		steps[i] = step{string(r.text()), r.uvarint() - 1}
	}
	for _, s := range slices.Backward(steps) {
		if d.place = append(d.place, s.key); s.index >= 0 {
			d.place = append(d.place, s.index)
		}
	}
	d.body = bytes.Clone(r.rest)
	return d
}
