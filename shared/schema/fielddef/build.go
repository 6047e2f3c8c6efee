package fielddef

import (
	"math"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema/internal/regex"
	"github.com/sluice-gateway/sluice/shared/schema/internal/syntax"
)

// Null is an explicit null, for Field.Default and Must.
var Null any = null{}

type null struct{}

// Must returns a pointer for Eq and Ne. Must(nil) and Must(Null) mean null.
func Must(v any) *any {
	if v == Null {
		v = nil
	}
	return &v
}

// SetOf returns a set of elements.
func SetOf(elements Field) Field { return Field{Type: Set, Elements: &elements} }

// ArrayOf returns an array of elements.
func ArrayOf(elements Field) Field { return Field{Type: Array, Elements: &elements} }

// MapOf returns a map from keys to values.
func MapOf(keys, values Field) Field { return Field{Type: Map, Keys: &keys, Values: &values} }

// RecordOf returns a record of fields.
func RecordOf(fields ...Field) Field {
	if fields == nil {
		fields = []Field{}
	}
	return Field{Type: Record, Fields: fields}
}

// OneOf returns a string field that accepts only the given values.
func OneOf(values ...string) Field {
	list := make([]any, len(values))
	for i, v := range values {
		list[i] = v
	}
	return Field{Type: String, OneOf: list}
}

// Named returns a copy of the field with the given name.
func (f Field) Named(name string) Field { f.Name = name; return f }

// AsRequired returns a required copy of the field.
func (f Field) AsRequired() Field {
	f.Required = true
	f.NotRequired = false
	return f
}

// AsOptional returns an optional copy of the field that renders "required": false.
func (f Field) AsOptional() Field {
	f.Required = false
	f.NotRequired = true
	return f
}

// Defaults returns a copy of the field with the default v.
func (f Field) Defaults(v any) Field { f.Default = v; return f }

// AsUnique returns a copy of the field whose value must be unique among entities of its kind.
func (f Field) AsUnique() Field { f.Unique = true; return f }

// AsReferenceable returns a copy of the field that accepts vault references.
func (f Field) AsReferenceable() Field { f.Referenceable = true; return f }

// AsEncrypted returns a copy of the field marked as a secret.
func (f Field) AsEncrypted() Field { f.Encrypted = true; return f }

// And returns a copy of the field that also accepts the given enum values, which open-source Kong does
// not have. See Field.OneOfExtra.
func (f Field) And(values ...any) Field { f.OneOfExtra = values; return f }

// Described returns a copy of the field with the given description.
func (f Field) Described(text string) Field { f.Description = text; return f }

// MsgUnsupported is the message for a value that Kong accepts and Sluice does not implement.
const MsgUnsupported = "not supported by Sluice"

// AsUnsupported returns a copy of the field, marked as not implemented by Sluice. The field accepts its
// default, null and empty containers, so that configurations exported from Kong load. It rejects every
// other value. A record is checked field by field; a record that declares no fields accepts any members
// that are null.
func (f Field) AsUnsupported() Field { f.Unsupported = true; return f }

// Except returns a copy of the field that rejects the given values, which Kong accepts but Sluice does
// not implement. On a set or array it applies to the elements. The field's default is always accepted.
func (f Field) Except(values ...any) Field { f.UnsupportedValues = values; return f }

// OnlyWhen returns a copy of the field that has an effect only while the field at path, a dotted path in
// the enclosing record, has or contains one of the values. Without values, any but null and false
// will do.
//
// While that condition is not met, AsUnsupported and Except do not apply, so that the field accepts whatever
// a dump holds, such as the default of an earlier Kong version.
func (f Field) OnlyWhen(path string, values ...any) Field {
	f.FeatureOn = func(record Object) bool {
		var v any = record
		for name := range strings.SplitSeq(path, ".") {
			members, _ := v.(Object)
			v = members[name]
		}
		list, isList := v.([]any)
		if !isList {
			list = []any{v}
		}
		return slices.ContainsFunc(list, func(e any) bool {
			if len(values) == 0 {
				return e != nil && e != false
			}
			return slices.Contains(values, e)
		})
	}
	return f
}

// AsExtra returns a copy of the field, marked as not existing in Kong 3.9. See Field.Extra.
func (f Field) AsExtra() Field { f.Extra = true; return f }

// DefaultingNulls returns a copy of the field in which null means the default, at every depth, so that
// a null cannot turn off a check. An optional field still stores and returns its null, as in Kong. The
// fields named in except are left alone, because for them null means "none".
func (f Field) DefaultingNulls(except ...string) Field {
	f.NullIsDefault = !slices.Contains(except, f.Name)
	f.Fields = slices.Clone(f.Fields)
	for i, member := range f.Fields {
		f.Fields[i] = member.DefaultingNulls(except...)
	}
	if f.Elements != nil {
		f.Elements = new(f.Elements.DefaultingNulls(except...))
	}
	return f
}

// AsRegex returns a copy of a string field whose value is subject to the size limits for regular
// expressions. Unlike IsRegex, it does not check the syntax and does not appear in /schemas.
func (f Field) AsRegex() Field { f.RegexSize = regex.Size; return f }

// Host is a host name or an IP, without port.
func Host() Field {
	return Field{Type: String, Check: syntax.StringCheck(syntax.CheckHost), CheckName: "host", Visibility: Public}
}

// SNI is a DNS name without port.
func SNI() Field {
	return Field{Type: String, Check: syntax.StringCheck(syntax.CheckSNI), CheckName: "sni", Visibility: Public}
}

// Port is a TCP or UDP port.
func Port() Field { return Field{Type: Integer, Between: []float64{0, math.MaxUint16}} }

// Timeout is a duration in milliseconds. It may be 0.
func Timeout() Field { return Field{Type: Integer, Between: []float64{0, math.MaxInt32 - 1}} }
