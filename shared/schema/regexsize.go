package schema

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema/internal/regex"
)

func routerPathSize(path string) int {
	if pattern, ok := strings.CutPrefix(path, "~"); ok {
		return RegexSize(pattern)
	}
	return 0
}

// RegexSize returns the total estimated size of the regular expressions in an unprocessed object. If a
// limit is exceeded, the error is a *Violation that names the field. Process makes this check before it
// validates any field.
func (s *Schema) RegexSize(in Object) (int, error) {
	r, _, err := s.selectRecord(in, Insert, nil)
	if err != nil {
		r = s.compileOnce().base
	}
	total := 0
	if errs := r.addRegexSizes(in, &total); errs != nil {
		return total, &Violation{Fields: errs}
	}
	return total, nil
}

func (f *field) mayContainRegex() bool {
	if f == nil {
		return false
	}
	if f.IsRegex || f.RegexSize != nil || f.elements.mayContainRegex() || f.values.mayContainRegex() {
		return true
	}
	return f.record != nil && len(f.record.withRegexes) > 0
}

func (r *record) addRegexSizes(in Object, total *int) Object {
	for _, f := range r.withRegexes {
		if errs := f.addRegexSizes(in[f.Name], total); errs != nil {
			return Object{f.Name: errs}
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
		*total += size
		if size > MaxRegexSize {
			return regex.ErrTooLarge.Error()
		}
		if *total > MaxEntityRegexSize {
			return regex.ErrEntityTooLarge.Error()
		}
	case []any:
		for i, e := range v {
			if errs := f.elements.addRegexSizes(e, total); errs != nil {
				return append(make([]any, i), errs)
			}
		}
	case Object:
		if f.record != nil {
			if errs := f.record.addRegexSizes(v, total); errs != nil {
				return errs
			}
			return nil
		}
		for _, e := range v {
			if errs := f.values.addRegexSizes(e, total); errs != nil {
				return errs
			}
		}
	}
	return nil
}
