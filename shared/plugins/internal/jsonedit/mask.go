package jsonedit

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// Mask selects the values that a transformer removes or replaces. Since a value that it misses is a leak, it reads
// a name in every way that its author may have meant:
//
//   - A name applies to each element of a list: ssn selects it in [{"ssn":1}].
//   - A dot is part of a name, or leads into a member: user.ssn selects it in {"user.ssn":1} and in {"user":{"ssn":1}}.
//
// The zero value selects nothing.
type Mask struct {
	rules []maskRule
	// skipsTop leaves the members of a top-level object to a payload.Editor. flat is set if that leaves nothing to
	// select in an object.
	skipsTop, flat bool
}

// Values returns the JSON that replaces what the name or path at an index selects. A nil Values removes it.
type Values func(index int) []byte

// NewMask returns a mask for the names in a config. It complements a [payload.Editor], so it selects no member of a
// top-level object.
func NewMask(names []string) Mask {
	paths, _ := ParseAll(names, true) // a literal name is always valid
	m := maskOf(paths)
	m.skipsTop = true
	m.flat = !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, ".") })
	return m
}

func maskOf(paths []Path) (m Mask) {
	for i, path := range paths {
		r := maskRule{rest: path, index: i}.advance()
		r.first.name = strings.TrimPrefix(r.first.name, "[*].")
		m.rules = append(m.rules, r)
	}
	return m
}

// LastNames returns the part of each name after its last dot, which any text with a selected member contains.
func LastNames(names []string) []string {
	last := make([]string, len(names))
	for i, name := range names {
		last[i] = name[strings.LastIndexByte(strings.TrimRight(name, "."), '.')+1:]
	}
	return last
}

// mayApply reports whether the mask can select anything in a text that starts with head.
func (m Mask) mayApply(head []byte) bool {
	if len(m.rules) == 0 {
		return false
	}
	return payload.StartsWith(head, '[') || (!m.flat && payload.StartsWith(head, '{'))
}

// Apply removes or replaces the selected values, and charges the result to the memory budget until the phase returns.
// If nothing is selected or body is invalid, it returns body itself; see [payload.Editor.Check].
func (m Mask) Apply(x *pdk.Exchange, body []byte, values Values) (_ []byte, changed bool, _ error) {
	if !m.mayApply(body) {
		return body, false, nil
	}
	result, changed, err := m.apply(x, body, values)
	x.ReleaseAfterPhase(int64(cap(result)))
	switch {
	case errors.Is(err, payload.ErrMalformed), err == nil && !changed:
		return body, false, nil
	case err != nil:
		return nil, false, err
	}
	return result, true, nil
}

// apply returns the edited copy of body, whose capacity remains reserved even after an error.
func (m Mask) apply(x *pdk.Exchange, body []byte, values Values) (_ []byte, changed bool, _ error) {
	r := m.newReader(bytes.NewBuffer(payload.TrimBOM(body)), values)
	r.inMemory = true
	result, err := x.ReadAll(r, int64(len(body)), maxSize)
	return result, r.changed, err
}

// Stream is like Apply, for a text of any size that starts with head. from yields all of it, without a byte order
// mark. Invalid JSON causes a read error.
func (m Mask) Stream(x *pdk.Exchange, head []byte, from io.Reader, values Values) io.Reader {
	if !m.mayApply(head) {
		return from
	}
	source := &chargedSource{x: x, from: from}
	r := m.newReader(source, values)
	source.decoder = r.in
	return r
}

// maskRule is the part of a path that remains to be matched. The name in first may have dots.
type maskRule struct {
	first step
	rest  Path
	// index is the position of the path in its list.
	index int
}

// advance returns the rule for the value that first selects. It joins adjacent names with dots.
func (r maskRule) advance() maskRule {
	r.first = r.rest[0]
	r.rest = r.rest[1:]
	for !r.first.isElement() && len(r.rest) > 0 && !r.rest[0].isElement() {
		r.first.name += "." + r.rest[0].name
		r.rest = r.rest[1:]
	}
	return r
}

// matchMember returns the index of the last rule that selects a member or else -1, and the rules for the member's value.
func matchMember(rules []maskRule, name []byte) (selected int, below []maskRule) {
	selected = -1
	for _, r := range rules {
		want := r.first.name
		if r.first.isElement() || len(want) < len(name) || want[:len(name)] != string(name) {
			continue
		}

		after := want[len(name):]
		inner, leadsIn := strings.CutPrefix(strings.TrimPrefix(after, "[*]"), ".")
		switch {
		case leadsIn:
			r.first.name = inner
			below = append(below, r)
		case after != "":
		case len(r.rest) == 0:
			selected = r.index
		default:
			below = append(below, r.advance())
		}
	}
	return selected, below
}

// matchElement is like matchMember, for the element at a position in a list, counted from 1.
func matchElement(rules []maskRule, position int) (selected int, below []maskRule) {
	selected = -1
	if !slices.ContainsFunc(rules, func(r maskRule) bool { return r.first.isElement() }) {
		return selected, rules
	}

	for _, r := range rules {
		switch {
		case !r.first.isElement():
			below = append(below, r)
		case !r.first.matches(step{index: position}):
		case len(r.rest) == 0:
			selected = r.index
		default:
			below = append(below, r.advance())
		}
	}
	return selected, below
}
