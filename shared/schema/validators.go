package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema/internal/regex"
	"github.com/sluice-gateway/sluice/shared/schema/luapattern"
)

// validateValue checks the constraints of a non-string value, in Kong's order. The result may be an
// *Amendment.
func (f *field) validateValue(v any, c *processState) any {
	if errs := f.checkAllowedValues(v); errs != nil {
		return errs
	}
	if f.Gt != nil && asFloat(v) <= *f.Gt {
		return f.messageOr("value must be greater than " + luaString(*f.Gt))
	}
	if f.Timestamp && asFloat(v) <= 0 {
		return f.messageOr(msgTimestamp)
	}
	if f.Between != nil {
		if n := asFloat(v); n < f.Between[0] || n > f.Between[1] {
			return f.messageOr("value should be between " + luaString(f.Between[0]) + " and " + luaString(f.Between[1]))
		}
	}

	switch v := v.(type) {
	case []any:
		if errs := f.checkLength(len(v)); errs != nil {
			return errs
		}
		if f.Contains != nil && !contains(v, f.Contains) {
			return f.messageOr("expected to contain: " + luaString(f.Contains))
		}
		if f.MutuallyExclusiveSubsets != nil {
			if errs := f.checkSubsets(v); errs != nil {
				return errs
			}
		}
	case Object:
		if errs := f.checkLength(len(v)); errs != nil {
			return errs
		}
	}

	return f.runCheck(v, c)
}

func (f *field) checkAllowedValues(v any) any {
	if f.Eq != nil && !equal(*f.Eq, v) {
		return f.messageOr("value must be " + luaString(*f.Eq))
	}
	if f.Ne != nil && equal(*f.Ne, v) {
		return f.messageOr("value must not be " + luaString(*f.Ne))
	}
	if f.notOneOf == nil && f.oneOf == nil {
		return nil
	}

	switch v.(type) {
	case Object, []any:
		return nil
	}

	if _, found := f.notOneOf[v]; found {
		return f.notOneOfMessage
	}

	if f.oneOf != nil {
		if _, found := f.oneOf[v]; !found {
			return f.messageOr("expected one of: " + luaStringList(f.OneOf))
		}
	}
	return nil
}

func (f *field) checkLength(n int) any {
	switch {
	case f.LenEq != nil && n != *f.LenEq:
		return f.messageOr(fmt.Sprintf("length must be %d", *f.LenEq))
	case f.LenMin != nil && n < *f.LenMin:
		return f.messageOr(fmt.Sprintf("length must be at least %d", *f.LenMin))
	case f.LenMax != nil && n > *f.LenMax:
		return f.messageOr(fmt.Sprintf("length must be at most %d", *f.LenMax))
	}
	return nil
}

// validateString checks the constraints of a string, in Kong's order. It takes an interface value, because
// converting the string back to one would allocate.
func (f *field) validateString(v any, c *processState) any {
	s, _ := v.(string)
	if !utf8.ValidString(s) && f.CheckName != "tag" && f.CheckName != "utf8_name" {
		return "expected a valid UTF-8 string"
	}
	if errs := f.checkAllowedValues(v); errs != nil {
		return errs
	}
	if f.UUID && !uuids.IsValid(s) {
		return f.messageOr(msgUUID)
	}
	if f.IsRegex {
		if err := regex.CheckSyntax(s); err != nil {
			return f.messageOr("not a valid regex: " + s)
		}
	}

	if f.LenMin == nil && s == "" {
		return f.messageOr("length must be at least 1")
	}
	if errs := f.checkLength(len(s)); errs != nil {
		return errs
	}
	if f.StartsWith != "" && !strings.HasPrefix(s, f.StartsWith) {
		return f.messageOr("should start with: " + f.StartsWith)
	}

	undecided := false
	errs := f.checkPatterns(s, func(p *luapattern.Pattern) bool {
		ok, err := p.Test(s)
		undecided = undecided || err != nil
		return ok
	})
	switch {
	case undecided:
		return msgPatternStepLimit
	case errs != nil:
		return errs
	}
	return f.runCheck(v, c)
}

// msgPatternStepLimit is the error message for a value whose match against a pattern reached the step limit.
const msgPatternStepLimit = "matching the value with a pattern exceeded the step limit"

// checkPatterns checks a string against the field's Lua patterns.
func (f *field) checkPatterns(s string, matches func(p *luapattern.Pattern) bool) any {
	invalid := func(message string) any {
		if message == "" {
			message = "invalid value: " + s
		}
		return f.messageOr(message)
	}

	if f.notMatch != nil && matches(f.notMatch) {
		return invalid("")
	}
	if i := slices.IndexFunc(f.matchNone, matches); i >= 0 {
		return invalid(f.MatchNone[i].Err)
	}
	if f.match != nil && !matches(f.match) {
		return invalid("")
	}

	for i, p := range f.matchAll {
		if !matches(p) {
			return invalid(f.MatchAll[i].Err)
		}
	}

	if f.matchAny != nil && !slices.ContainsFunc(f.matchAny, matches) {
		return invalid(f.MatchAny.Err)
	}
	return nil
}

// checkSubsets requires all elements to come from one of the mutually exclusive subsets.
func (f *field) checkSubsets(list []any) any {
	used := make([][]string, 0, 1)
	for _, subsets := range [...][][]string{f.MutuallyExclusiveSubsets, f.ExtraSubsets} {
		for _, subset := range subsets {
			if slices.ContainsFunc(list, func(e any) bool { s, ok := e.(string); return ok && slices.Contains(subset, s) }) {
				used = append(used, subset)
			}
		}
	}
	if len(used) < 2 {
		return nil
	}
	names := make([]string, len(used))
	for i, subset := range used {
		names[i] = "(" + quotedList(subset) + ")"
	}
	return f.messageOr("these sets are mutually exclusive: " + strings.Join(names, ", "))
}

func (f *field) runCheck(v any, c *processState) any {
	if f.Check == nil {
		return nil
	}
	err := f.Check(v)
	if err == nil || c.excuses(err) {
		return nil
	}
	if a, ok := errors.AsType[*Amendment](err); ok && f.Type != String {
		return a
	}
	if violation, ok := errors.AsType[*Violation](err); ok {
		return violation.Fields
	}
	return f.messageOr(err.Error())
}
