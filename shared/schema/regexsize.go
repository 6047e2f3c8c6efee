package schema

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/sluice-gateway/sluice/shared/backtrack"
)

// Limits on the compiled size of regular expressions, in the units of RegexSize. CompileRegex
// does not apply them, so that stored patterns keep loading.
const (
	// MaxRegexSize bounds one pattern.
	MaxRegexSize = 100_000
	// MaxEntityRegexSize bounds the sum over the patterns of one entity.
	MaxEntityRegexSize = 500_000
)

// Costs beyond a pattern's instructions.
const (
	regexOverhead = 20   // of any compiled pattern
	propertyCost  = 200  // \p{L} is a table of 5 KB
	foldCost      = 4000 // case folding visits every character of a range
)

var (
	ignoresCase = regexp.MustCompile(`\(\?[a-zA-Z^]*i`)
	wideRange   = regexp.MustCompile(`-(?:\\[xo]\{|\\?[^\x00-\x{52f}])`)
	// wideClass finds the classes that only the backtracking engine folds character by character.
	wideClass = regexp.MustCompile(`\\[DHSVWPp]|\[:\^`)

	errRegexSize       = fmt.Errorf("regular expression is too large: the limit is %d instructions, with repetitions written out", MaxRegexSize)
	errEntityRegexSize = fmt.Errorf("regular expressions are too large: the limit is %d instructions for one entity", MaxEntityRegexSize)
)

// RegexSize estimates the instructions of a compiled pattern, in bounded time and memory. A
// character is one instruction, and x{n} is n times x. It does not check the syntax.
func RegexSize(pattern string) int {
	if len(pattern) > MaxRegexLen {
		return regexOverhead // CompileRegex refuses it unread
	}
	size := regexOverhead + propertyCost*(strings.Count(pattern, `\p`)+strings.Count(pattern, `\P`))
	folds := ignoresCase.MatchString(pattern)
	if folds {
		size += foldCost * len(wideRange.FindAllStringIndex(pattern, -1))
	}
	if size > MaxRegexSize || !folds && !strings.Contains(pattern, "{") {
		return size + len(pattern)
	}
	if tree, err := syntax.Parse(pattern, syntax.Perl); err == nil {
		return size + max(len(pattern), treeSize(tree))
	} else if strings.Contains(err.Error(), syntax.ErrLarge.String()) {
		return MaxRegexSize + 1
	}
	if folds {
		size += foldCost * len(wideClass.FindAllStringIndex(pattern, -1))
	}
	if size > MaxRegexSize {
		return size
	}
	return size + max(len(pattern), backtrack.Size(pattern))
}

func treeSize(re *syntax.Regexp) int {
	size := 0
	for _, sub := range re.Sub {
		size += treeSize(sub)
	}
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpRepeat:
		times := max(re.Min, re.Max, 1)
		return size*times + times - re.Min
	case syntax.OpCapture:
		return size + 2
	}
	return size + 1
}

// CheckRegexSize refuses a pattern above MaxRegexSize. Call it before compiling a pattern that
// is not the value of a field with a RegexSize.
func CheckRegexSize(pattern string) error {
	if RegexSize(pattern) > MaxRegexSize {
		return errRegexSize
	}
	return nil
}

// checkRegexSyntax returns CompileRegex's error, without compiling where parsing is enough.
func checkRegexSyntax(pattern string) error {
	if len(pattern) <= MaxRegexLen {
		if _, err := syntax.Parse(pattern, syntax.Perl); err == nil {
			return nil
		}
	}
	_, err := CompileRegex(pattern)
	return err
}

// AsRegex returns the string field as one whose value is compiled as a regular expression, so
// that the size limits apply. Unlike IsRegex it does not check the syntax or show in /schemas.
func (f Field) AsRegex() Field { f.RegexSize = RegexSize; return f }

func routerPathSize(path string) int {
	if pattern, ok := strings.CutPrefix(path, "~"); ok {
		return RegexSize(pattern)
	}
	return 0
}

// RegexSize adds up the regular expressions of an unprocessed object. The error is a *Violation
// that names the field where a limit is passed. Process makes this check before any other.
func (s *Schema) RegexSize(in Object) (int, error) {
	r, _, err := s.pick(in, Insert, nil)
	if err != nil {
		r = s.load().plain
	}
	total := 0
	if why := r.addRegexSizes(in, &total); why != nil {
		return total, &Violation{Fields: why}
	}
	return total, nil
}

func (r *record) addRegexSizes(in Object, total *int) Object {
	for _, f := range r.fields {
		if why := f.addRegexSizes(in[f.Name], total); why != nil {
			return Object{f.Name: why}
		}
	}
	return nil
}

func (f *field) addRegexSizes(v any, total *int) any {
	if f == nil {
		return nil
	}
	switch v := v.(type) {
	case string:
		size := 0
		if f.RegexSize != nil {
			size = f.RegexSize(v)
		} else if f.IsRegex {
			size = RegexSize(v)
		}
		if *total += size; size > MaxRegexSize {
			return errRegexSize.Error()
		}
		if *total > MaxEntityRegexSize {
			return errEntityRegexSize.Error()
		}
	case []any:
		for i, e := range v {
			if why := f.elements.addRegexSizes(e, total); why != nil {
				return append(make([]any, i), why)
			}
		}
	case Object:
		if f.record != nil {
			if why := f.record.addRegexSizes(v, total); why != nil {
				return why
			}
			return nil
		}
		for _, e := range v {
			if why := f.values.addRegexSizes(e, total); why != nil {
				return why
			}
		}
	}
	return nil
}
