package router

import (
	"math"
	"slices"

	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/literal"
)

// index is a secondary index for a tree node that has many entries. It is immutable after the update
// that created it.
type index struct {
	owner *owner
	size  int

	unkeyed *entryList
	fields  []fieldIndex
	snis    keyedLists
	// allSNIs holds every entry in snis, for requests where the SNI is not checked.
	allSNIs *entryList
}

// fieldIndex indexes entries by the literals that they require of one field, such as the path or a header.
type fieldIndex struct {
	field *expression.TextField
	lists keyedLists
}

// usualLists is the number of lists that a search of an index can find without allocating.
const usualLists = 16

func (x *index) match(q *Request, rest string, best *entry) *entry {
	for _, l := range x.appendLists(make([]*entryList, 0, usualLists), q) {
		best = l.match(q, rest, best)
	}
	return best
}

func (x *index) eachMatch(q *Request, rest string, fn func(e *entry)) {
	for _, l := range x.appendLists(nil, q) {
		l.eachMatch(q, rest, fn)
	}
}

// appendLists appends the lists whose entries may match q.
func (x *index) appendLists(lists []*entryList, q *Request) []*entryList {
	for i := range x.fields {
		f := &x.fields[i]
		f.field.EachValue(&q.Request, func(value string) { lists = f.lists.AppendFound(lists, value) })
	}

	switch {
	case x.allSNIs == nil:
	case q.checksSNI():
		lists = x.snis.AppendFound(lists, trimTrailingDot(q.SNI))
	default:
		lists = append(lists, x.allSNIs)
	}

	// This list is last, so that an earlier match cuts its scan short.
	if x.unkeyed != nil {
		lists = append(lists, x.unkeyed)
	}
	return lists
}

// mutable returns x if the editor owns it, and otherwise a copy that it owns.
func (x *index) mutable(ed *editor) *index {
	switch {
	case x == nil:
		return &index{owner: ed.owner}
	case x.owner == ed.owner:
		return x
	}
	c := *x
	c.owner = ed.owner
	c.fields = slices.Clone(x.fields)
	return &c
}

// sniPenalty is how many more entries the other keys must have before an index prefers to store an entry under its
// SNIs. SNI keys do not narrow the search for plain HTTP.
const sniPenalty = 4

// add stores an entry under those of its keys that have the fewest entries.
func (x *index) add(e *entry, ed *editor) {
	x.size++
	clause, count := x.leastCrowded(e.clauses())
	snis := e.sniLiterals()

	switch {
	case snis != nil && x.snis.count(snis...)+sniPenalty < count:
		for _, s := range snis {
			x.snis.add(s, e, ed)
		}
		x.allSNIs = x.allSNIs.with(e, ed)
	case clause != nil:
		for _, k := range clause {
			if x.listsOf(k.Field) == nil {
				x.fields = append(x.fields, fieldIndex{field: k.Field})
			}
			x.listsOf(k.Field).add(k.Literal, e, ed)
		}
	default:
		x.unkeyed = x.unkeyed.with(e, ed)
	}
}

// remove removes an entry from every list that may contain it.
func (x *index) remove(e *entry, ed *editor) {
	x.size--
	clauses := e.clauses()
	snis := e.sniLiterals()
	if clauses == nil && snis == nil {
		x.unkeyed = x.unkeyed.without(e, ed)
		return
	}

	for _, k := range slices.Concat(clauses...) {
		if lists := x.listsOf(k.Field); lists != nil {
			lists.remove(k.Literal, e, ed)
		}
	}
	x.fields = slices.DeleteFunc(x.fields, func(f fieldIndex) bool { return f.lists.IsEmpty() })

	for _, s := range snis {
		x.snis.remove(s, e, ed)
	}
	if snis != nil {
		x.allSNIs = x.allSNIs.without(e, ed)
	}
}

// entries returns all entries without duplicates. It is meant for a small index.
func (x *index) entries() (out []*entry) {
	lists := x.snis.AppendAll(nil)
	for _, f := range x.fields {
		lists = f.lists.AppendAll(lists)
	}
	if x.unkeyed != nil {
		lists = append(lists, x.unkeyed)
	}

	for _, l := range lists {
		for _, e := range l.entries {
			if !slices.Contains(out, e) {
				out = append(out, e)
			}
		}
	}
	return out
}

// newFieldPenalty is the cost of a lookup in one more field, which every request pays, as a number of entries.
const newFieldPenalty = 2

// leastCrowded returns the clause whose keys have the fewest entries, and their number. On a tie it takes the clause
// with the longer literal, which is likely to be rarer.
func (x *index) leastCrowded(clauses []expression.Clause) (best expression.Clause, fewest int) {
	fewest = math.MaxInt
	for _, c := range clauses {
		n := 0
		if x.listsOf(c[0].Field) == nil {
			n = newFieldPenalty
		}
		for _, k := range c {
			if lists := x.listsOf(k.Field); lists != nil {
				n += lists.count(k.Literal)
			}
		}

		winsTie := n == fewest && len(c[0].Literal.Text) > len(best[0].Literal.Text)
		if n < fewest || winsTie {
			best = c
			fewest = n
		}
	}
	return best, fewest
}

// listsOf returns the lists of a field, or nil.
func (x *index) listsOf(field *expression.TextField) *keyedLists {
	for i := range x.fields {
		if *x.fields[i].field == *field {
			return &x.fields[i].lists
		}
	}
	return nil
}

// keyedLists holds a list of entries for each literal.
type keyedLists struct{ literal.Index[*entryList] }

func (k *keyedLists) count(keys ...literal.Literal) (n int) {
	for _, key := range keys {
		if l := k.Get(key); l != nil {
			n += len(l.entries)
		}
	}
	return n
}

func (k *keyedLists) add(key literal.Literal, e *entry, ed *editor) {
	old := k.Get(key)
	l := old.with(e, ed)
	if l != old {
		k.Index = k.With(key, l)
	}
}

func (k *keyedLists) remove(key literal.Literal, e *entry, ed *editor) {
	old := k.Get(key)
	l := old.without(e, ed)
	if l != old {
		k.Index = k.With(key, l)
	}
}
