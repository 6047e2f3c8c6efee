package router

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"strings"
	"sync"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
)

type hostKind uint8

const (
	hostAny hostKind = iota
	hostExact
	hostSuffix
	hostPrefix
)

// compiledRoute is a route prepared for matching.
type compiledRoute struct {
	entity *entity.Route
	// conditions are the criteria other than host and path, or nil.
	conditions *conditions
	entries    []*entry
	slot       uint32
}

// entry is what the radix trees store: one host and path combination of a route, or one anchor of its
// expression. Most routes have only one entry, so the struct is kept small.
type entry struct {
	// The fields that most matches read come first, in one cache line.
	priority uint64
	// key is the entry's path in the radix tree. For a plain path it is the whole prefix.
	key    string
	entity *entity.Route // copy of route.entity
	// matcher is nil for a plain path.
	matcher *entryMatcher
	route   *compiledRoute
	// slot is a copy of route.slot.
	slot uint32
	// wholeSegments is set for a path such as "=/foo", which matches whole path segments only.
	wholeSegments bool
	// ignoresSNI marks the copy of an entry that matches plain HTTP, to which the route's SNIs do not
	// apply. Only the traditional flavor has such copies; see routeRank.priorityWithoutSNI.
	ignoresSNI bool
	// hasChecks is set if the entry has conditions, a regex or an expression to check after its host
	// and path prefix have matched.
	hasChecks bool
	hostKind  hostKind
	// tieBreak orders routes of equal priority, larger first.
	// index is the position of the path in its route. It orders the paths of one route, smaller first.
	tieBreak sortKey
	index    uint16
	// port is the host's port, or 0 for any.
	port uint16
	// host selects the radix tree that holds the entry.
	host string
	// tieText is the route's tie_break. It is compared before tieBreak, smaller first.
	tieText string

	_ [16]byte // pad to 128 bytes, a size class that is aligned to cache lines
}

// entryMatcher holds an entry's regex or expression. Few entries have one.
type entryMatcher struct {
	regex   *pathRegex
	program *expression.Program
	// passes is the matcher's value for Request.Passes.
	passes int

	// required caches the result of clauses.
	required     []expression.Clause
	requiredOnce sync.Once
}

// The values of Request.Passes: for an expression without a regex or a simpleRegex, and for a general regex engine.
const (
	simplePasses = 2
	enginePasses = 10
)

// stepBytes is the price of a step of backtracking, in bytes of a pass. So "~/(?!img)" costs nothing on a long path.
const stepBytes = 8

// sortKey is a 128-bit value that orders routes of equal priority.
type sortKey struct{ high, low uint64 }

// sortKeyOf converts a route ID to a sort key. IDs that are not UUIDs compare by their first 16 bytes.
func sortKeyOf(id string) sortKey {
	var b [16]byte
	if len(id) == 36 {
		if u, err := uuid.Parse(id); err == nil {
			b = u
			return sortKey{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}
		}
	}
	if plain := strings.ReplaceAll(id, "-", ""); len(plain) == 32 {
		if _, err := hex.Decode(b[:], []byte(plain)); err == nil {
			return sortKey{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}
		}
	}
	copy(b[:], id)
	return sortKey{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}
}

// compare orders entries by descending precedence.
func (e *entry) compare(o *entry) int {
	if e.priority != o.priority {
		return cmp.Compare(o.priority, e.priority)
	}
	if e.wholeSegments != o.wholeSegments {
		if e.wholeSegments {
			return -1
		}
		return 1
	}
	if e.tieText != o.tieText {
		return strings.Compare(e.tieText, o.tieText)
	}

	if e.tieBreak != o.tieBreak {
		if e.tieBreak.high != o.tieBreak.high {
			return cmp.Compare(o.tieBreak.high, e.tieBreak.high)
		}
		return cmp.Compare(o.tieBreak.low, e.tieBreak.low)
	}
	return cmp.Compare(e.index, o.index)
}

// outranks reports whether e takes precedence over o.
func (e *entry) outranks(o *entry) bool {
	if e.priority != o.priority {
		return e.priority > o.priority
	}
	return e.compare(o) < 0
}

// matches reports whether q meets the entry's criteria, other than the path key and host name that the
// caller has matched. rest is the path after the key.
//
// If a regex reaches its step limit, the entry is recorded in q.undecided and counts as a match. This
// keeps a route of lower precedence from winning in its place.
func (e *entry) matches(q *Request, rest string) bool {
	if !e.endsAtSegment(rest) {
		return false
	}
	if !e.hasChecks {
		return true
	}

	var undecided error
	if c := e.route.conditions; c != nil {
		if !c.matches(q, e) {
			return false
		}
		for i := range c.headers {
			if ok, err := c.headers[i].matches(q); err != nil {
				undecided = err
			} else if !ok {
				return false
			}
		}
	}

	if e.matcher != nil && e != q.assumed {
		if ok, err := e.runMatcher(q); err != nil {
			undecided = err
		} else if !ok {
			return false
		}
	}

	if undecided != nil {
		q.undecided = e
	}
	return true
}

// endsAtSegment reports whether the entry's key may be followed by rest.
func (e *entry) endsAtSegment(rest string) bool {
	return !e.wholeSegments || urlpath.EndsAtSegment(e.key, rest)
}

// freeOwnRuns is how often a regex of Request.Own that needs the engine runs without counting in Request.Passes.
// Any request for that route runs it twice, so this multiplies no request's cost by more than about eight.
const freeOwnRuns = 16

func (e *entry) runMatcher(q *Request) (bool, error) {
	s := e.matcher
	if e.entity != q.Own || s.regex == nil || s.regex.simple != nil || q.OwnRuns >= freeOwnRuns {
		return s.match(q)
	}

	q.OwnRuns++
	passes := q.Passes
	ok, err := s.match(q)
	q.Passes = passes
	return ok, err
}

func (s *entryMatcher) match(q *Request) (bool, error) {
	q.Passes = max(q.Passes, s.passes)
	switch {
	case s.program != nil:
		return s.program.Eval(&q.Request, &q.budget)
	case s.regex != nil:
		return s.regex.match(q)
	}
	return true, nil
}
