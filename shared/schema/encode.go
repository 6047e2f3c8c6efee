package schema

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/internal/jsonstring"
)

// Encode returns the canonical JSON of a processed object: sorted keys, no whitespace, minimal escaping
// and no transient fields. Equal objects encode to equal bytes.
func (s *Schema) Encode(o Object) ([]byte, error) {
	b, err := AppendJSON(make([]byte, 0, 512), s.withoutTransient(o))
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", s.Name, err)
	}
	return b, nil
}

// withoutTransient returns the part of an object that is stored. It does not change the object.
func (s *Schema) withoutTransient(o Object) Object {
	for i := range s.Fields {
		if f := &s.Fields[i]; f.Transient {
			if _, given := o[f.Name]; given {
				o = maps.Clone(o)
				delete(o, f.Name)
			}
		}
	}
	return o
}

// Decode decodes the JSON of a stored object.
func (s *Schema) Decode(data []byte) (Object, error) {
	o, err := DecodeObject(data)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", s.Name, err)
	}
	return o, nil
}

// EncodeJSON returns the canonical JSON of any value made of objects, lists,
// strings, numbers, booleans and nil.
func EncodeJSON(v any) ([]byte, error) { return AppendJSON(nil, v) }

var errNotFinite = errors.New("a number is not finite")

// AppendJSON appends the canonical JSON of a value.
func AppendJSON(b []byte, v any) ([]byte, error) {
	var err error
	switch v := v.(type) {
	case nil:
		return append(b, "null"...), nil
	case string:
		return jsonstring.Canonical.AppendQuoted(b, v), nil
	case bool:
		return strconv.AppendBool(b, v), nil
	case int64:
		return strconv.AppendInt(b, v, 10), nil
	case Object:
		b = append(b, '{')
		keys := slices.AppendSeq(make([]string, 0, 32), maps.Keys(v)) // on the stack for most objects
		slices.Sort(keys)
		for i, k := range keys {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(jsonstring.Canonical.AppendQuoted(b, k), ':')
			if b, err = AppendJSON(b, v[k]); err != nil {
				return nil, err
			}
		}
		return append(b, '}'), nil
	case []any:
		b = append(b, '[')
		for i, e := range v {
			if i > 0 {
				b = append(b, ',')
			}
			if b, err = AppendJSON(b, e); err != nil {
				return nil, err
			}
		}
		return append(b, ']'), nil
	case []Object:
		list := make([]any, len(v))
		for i, o := range v {
			list[i] = o
		}
		return AppendJSON(b, list)
	case []string:
		return AppendJSON(b, normalizeValue(v))
	}

	n, ok := normalizeNumber(v)
	if !ok {
		return nil, fmt.Errorf("a value is of type %T", v)
	}
	if i, whole := n.(int64); whole {
		return strconv.AppendInt(b, i, 10), nil
	}
	return appendFloat(b, n.(float64))
}

func appendFloat(b []byte, f float64) ([]byte, error) {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return nil, errNotFinite
	}
	if a := math.Abs(f); a < 1e-6 || a >= 1e21 {
		return strconv.AppendFloat(b, f, 'e', -1, 64), nil
	}
	return strconv.AppendFloat(b, f, 'f', -1, 64), nil
}
