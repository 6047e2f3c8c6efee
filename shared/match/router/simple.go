package router

import (
	"regexp/syntax"
	"strings"
)

// simpleRegex matches the most common route regexes without a regex engine and without allocating. It
// supports literals, character classes such as \d+ and [^/]+, groups around them, and an end anchor. It
// never backtracks, so it supports a repeated class only if the next literal starts outside that class.
// Non-ASCII paths are left to the regex engine.
type simpleRegex struct {
	steps []simpleStep
}

type stepKind uint8

const (
	stepText     stepKind = iota
	stepClass             // at least minCount bytes of a class; greedy if many is set
	stepOptional          // an optional literal
	stepOpen              // start of a group
	stepClose             // end of a group
	stepEnd               // end of the path
)

type simpleStep struct {
	kind     stepKind
	many     bool
	minCount uint8
	group    uint16
	text     string
	class    [2]uint64 // bit set of ASCII characters
}

func (s *simpleStep) has(c byte) bool { return c < 0x80 && s.class[c>>6]&(1<<(c&63)) != 0 }

// newSimpleRegex returns nil if the pattern needs a regex engine.
func newSimpleRegex(pattern string) *simpleRegex {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || re.Op != syntax.OpConcat || re.Sub[0].Op != syntax.OpBeginText {
		return nil
	}
	s := &simpleRegex{}
	for _, sub := range re.Sub[1:] {
		if !s.addSteps(sub) {
			return nil
		}
	}
	if !s.isDeterministic() {
		return nil
	}
	return s
}

func (s *simpleRegex) addSteps(re *syntax.Regexp) bool {
	if re.Flags&syntax.NonGreedy != 0 {
		return false
	}

	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase != 0 {
			return false
		}
		s.addLiteral(stepText, string(re.Rune))
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		s.steps = append(s.steps, simpleStep{kind: stepClass, minCount: 1, class: classOf(re)})
	case syntax.OpPlus, syntax.OpStar:
		sub := re.Sub[0]
		if sub.Op != syntax.OpCharClass && sub.Op != syntax.OpAnyChar && sub.Op != syntax.OpAnyCharNotNL {
			return false
		}
		step := simpleStep{kind: stepClass, many: true, class: classOf(sub)}
		if re.Op == syntax.OpPlus {
			step.minCount = 1
		}
		s.steps = append(s.steps, step)
	case syntax.OpQuest:
		if re.Sub[0].Op != syntax.OpLiteral || re.Sub[0].Flags&syntax.FoldCase != 0 {
			return false
		}
		s.addLiteral(stepOptional, string(re.Sub[0].Rune))
	case syntax.OpCapture:
		s.steps = append(s.steps, simpleStep{kind: stepOpen, group: uint16(re.Cap)})
		if !s.addSteps(re.Sub[0]) {
			return false
		}
		s.steps = append(s.steps, simpleStep{kind: stepClose, group: uint16(re.Cap)})
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			if !s.addSteps(sub) {
				return false
			}
		}
	case syntax.OpEndText:
		s.steps = append(s.steps, simpleStep{kind: stepEnd})
	default:
		return false
	}

	return true
}

func (s *simpleRegex) addLiteral(kind stepKind, text string) {
	s.steps = append(s.steps, simpleStep{kind: kind, text: text})
}

func classOf(re *syntax.Regexp) (class [2]uint64) {
	ranges := re.Rune
	switch re.Op {
	case syntax.OpAnyChar:
		ranges = []rune{0, 0x7f}
	case syntax.OpAnyCharNotNL:
		ranges = []rune{0, '\n' - 1, '\n' + 1, 0x7f}
	}
	for i := 0; i+1 < len(ranges); i += 2 {
		for c := ranges[i]; c <= min(ranges[i+1], 0x7f); c++ {
			class[c>>6] |= 1 << (c & 63)
		}
	}
	return class
}

// isDeterministic reports whether the pattern matches without backtracking: every repeated class and
// optional literal is followed by the end or by an unambiguous literal.
func (s *simpleRegex) isDeterministic() bool {
	for i := range s.steps {
		step := &s.steps[i]
		repeats := step.kind == stepClass && step.many
		if !repeats && step.kind != stepOptional {
			continue
		}
		next := s.nextStep(i)
		switch {
		case next == nil || next.kind == stepEnd:
		case next.kind != stepText:
			return false
		case step.kind == stepClass && (step.has(next.text[0]) || next.text[0] >= 0x80):
			return false
		case step.kind == stepOptional && next.text[0] == step.text[0]:
			return false
		}
	}
	return true
}

// nextStep returns the first step after i that reads the path, or nil.
func (s *simpleRegex) nextStep(i int) *simpleStep {
	for i++; i < len(s.steps); i++ {
		if k := s.steps[i].kind; k != stepOpen && k != stepClose {
			return &s.steps[i]
		}
	}
	return nil
}

// match reports whether path matches, and stores the offsets of the match and its groups in found
// unless that is nil. decided is false if a non-ASCII byte prevents a decision.
func (s *simpleRegex) match(path string, found []int) (ok, decided bool) {
	at := 0
	for i := range s.steps {
		step := &s.steps[i]
		switch step.kind {
		case stepText:
			if !strings.HasPrefix(path[at:], step.text) {
				return false, true
			}
			at += len(step.text)
		case stepOptional:
			if strings.HasPrefix(path[at:], step.text) {
				at += len(step.text)
			}
		case stepClass:
			from := at
			for at < len(path) && step.has(path[at]) {
				at++
				if !step.many {
					break
				}
			}
			if at < len(path) && path[at] >= 0x80 {
				return false, false
			}
			if at-from < int(step.minCount) {
				return false, true
			}
		case stepOpen:
			if found != nil {
				found[2*step.group] = at
			}
		case stepClose:
			if found != nil {
				found[2*step.group+1] = at
			}
		case stepEnd:
			if at != len(path) {
				return false, true
			}
		}
	}

	if found != nil {
		found[0] = 0
		found[1] = at
	}
	return true, true
}
