package schema

import (
	"math"
	"sort"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
)

// validateAndNormalize validates one value and returns its stored form. errs is nil, a message, a list of messages
// by element, or an Object of messages by field.
func (f *field) validateAndNormalize(v any, c *processState) (out, errs any) {
	if v == nil {
		return nil, f.checkNull()
	}
	if f.Eq != nil && *f.Eq == nil {
		return nil, f.messageOr("value must be null")
	}
	if c.disabled && f.isOpaque() {
		return f.processOpaque(v)
	}
	if c.keeps(f, v) && f.elements == nil {
		return v, nil
	}
	if errs := f.checkSupported(v); errs != nil && !c.featureOff && !c.disabled {
		return nil, errs
	}

	switch f.Type {
	case String:
		s, ok := v.(string)
		if !ok {
			return nil, typeMessage(String)
		}
		if f.Referenceable && IsReference(s) {
			return s, checkReference(s)
		}
		errs = f.validateString(v, c)
		if f.UUID {
			v = strings.ToLower(s) // UUIDs are case-insensitive
		}
		return v, errs
	case Integer, Number:
		n, ok := normalizeNumber(v)
		if !ok {
			return nil, typeMessage(f.Type)
		}
		if _, whole := n.(int64); f.Type == Integer && !whole {
			if x := asFloat(n); x != math.Trunc(x) || math.IsInf(x, 0) || math.IsNaN(x) {
				return nil, typeMessage(Integer)
			}
		}
		out = n
	case Boolean:
		b, ok := v.(bool)
		if !ok {
			return nil, typeMessage(Boolean)
		}
		out = b
	case Array, Set:
		if _, isNumber := normalizeNumber(v); isNumber && f.AcceptsNumber {
			v = []any{v}
		}
		out, errs = f.processList(v, c)
	case Map:
		out, errs = f.processMap(v, c)
	case Record:
		out, errs = f.processRecord(v, c)
	case Foreign:
		out, errs = processForeignKey(v)
	default:
		out = normalizeValue(v)
	}
	if errs != nil {
		return out, errs
	}

	errs = f.validateValue(out, c)
	if a, ok := errs.(*Amendment); ok {
		errs = nil
		if c.amend {
			out = a.Value
		}
	}
	return out, errs
}

func (f *field) checkNull() any {
	switch {
	case f.Ne != nil && *f.Ne == nil:
		return f.messageOr("value must not be null")
	case f.Eq != nil && *f.Eq != nil:
		return "value must be " + luaString(*f.Eq)
	case f.Required:
		return msgRequired
	}
	return nil
}

func (f *field) messageOr(standard string) any {
	if f.Err != "" {
		return f.Err
	}
	return standard
}

func (f *field) processList(v any, c *processState) (any, any) {
	in, ok := asList(v)
	if !ok {
		return nil, typeMessage(f.Type)
	}
	if f.elements.Type == Record && len(in) > MaxRecords {
		return nil, "length must be at most " + strconv.Itoa(MaxRecords)
	}
	if f.Type == Set {
		in = dedupe(in)
	}

	out := make([]any, 0, len(in))
	var elementErrs []any
	failed := 0
	for _, e := range in {
		raw := e
		e, errs := f.elements.validateAndNormalize(e, c)
		if e == nil {
			e = raw
		}
		out = append(out, e)
		if errs != nil && !c.keeps(f, raw) {
			for len(elementErrs) < len(out)-1 {
				elementErrs = append(elementErrs, nil)
			}
			elementErrs = append(elementErrs, errs)
			failed++
			if failed > MaxErrors {
				break
			}
		}
	}

	if elementErrs != nil {
		return out, elementErrs
	}
	return out, nil
}

// dedupe removes duplicate elements of a set before they are validated. Records are never removed,
// because Kong compares Lua tables by identity.
func dedupe(in []any) []any {
	out := make([]any, 0, len(in))
	seen := map[any]bool{}
	for _, e := range in {
		switch key, _ := normalizeNumber(e); key.(type) {
		case nil, string, int64, float64, bool:
			if seen[key] {
				continue
			}
			seen[key] = true
		}
		out = append(out, e)
	}
	return out
}

// asList converts v to a list. It accepts {} as an empty list, because Lua encoders do not distinguish
// the two.
func asList(v any) ([]any, bool) {
	switch v := v.(type) {
	case []any:
		return v, true
	case Object:
		return nil, len(v) == 0
	case []string:
		return normalizeValue(v).([]any), true
	}
	return nil, false
}

func contains(list []any, v any) bool {
	for _, e := range list {
		if equal(e, v) {
			return true
		}
	}
	return false
}

func (f *field) processMap(v any, c *processState) (any, any) {
	in, ok := v.(Object)
	if !ok {
		list, ok := v.([]any)
		if !ok {
			return nil, typeMessage(Map)
		}
		if len(list) > 0 {
			return nil, typeMessage(f.keys.Type) // in Lua, a list is a map with numeric keys
		}
	}

	out := make(Object, len(in))
	names := make([]string, 0, len(in))
	for k := range in {
		names = append(names, k)
	}
	sort.Strings(names)

	for _, k := range names {
		if f.keys != nil {
			if _, errs := f.keys.validateAndNormalize(k, c); errs != nil {
				return nil, errs
			}
		}

		value := in[k]
		if f.values == nil {
			out[k] = normalizeValue(value)
			continue
		}
		value, errs := f.values.validateAndNormalize(value, c)
		if errs != nil {
			return nil, errs
		}
		out[k] = value
	}
	return out, nil
}

func (f *field) processRecord(v any, c *processState) (any, any) {
	in, ok := v.(Object)
	if f.record == nil && !f.Abstract {
		return nil, msgAbstract
	}

	if !ok {
		list, ok := v.([]any)
		if !ok {
			return nil, typeMessage(Record)
		}
		in = listAsRecord(list)
		if len(in) > 0 && f.record != nil {
			_, errs := f.record.validateAndFill(in, &processState{op: c.op, now: c.now})
			return nil, errorsAsList(errs, len(list))
		}
	}

	if f.record == nil {
		return nil, msgAbstract
	}

	below := processState{op: c.op, now: c.now, featureOff: c.featureOff, disabled: c.disabled, keepExtras: c.keepExtras, storedRecord: c.storedRecord}
	out, errs := f.record.validateAndFill(in, &below)
	if errs != nil {
		return out, errs
	}
	return out, nil
}

// listAsRecord converts a list to an object with the keys "1", "2" and so on, as Lua sees it.
func listAsRecord(list []any) Object {
	out := make(Object, len(list))
	for i, e := range list {
		out[strconv.Itoa(i+1)] = e
	}
	return out
}

// errorsAsList converts errors keyed "1" to n, as produced for the result of listAsRecord, back to a
// list. If errs has other keys, it is returned unchanged.
func errorsAsList(errs Object, n int) any {
	if len(errs) != n {
		return errs
	}
	out := make([]any, n)
	for i := range out {
		message, ok := errs[strconv.Itoa(i+1)]
		if !ok {
			return errs
		}
		out[i] = message
	}
	return out
}

// processForeignKey validates {"id": uuid}. Other members are ignored; see Partial.
func processForeignKey(v any) (any, any) {
	in, _ := v.(Object)
	id, given := in["id"]
	if !given {
		return nil, Object{"id": msgMissingPK}
	}
	s, ok := id.(string)
	switch {
	case id == nil:
		return nil, Object{"id": msgRequired}
	case !ok:
		return nil, Object{"id": typeMessage(String)}
	case !uuids.IsValid(s):
		return nil, Object{"id": msgUUID}
	}
	return Object{"id": strings.ToLower(s)}, nil
}
