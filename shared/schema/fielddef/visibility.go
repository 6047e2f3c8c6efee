package fielddef

import (
	"fmt"
	"slices"
	"strings"
)

// Visibility is how much of a string may be shown to observers and in history, the audit log and diagnostics. Strings
// that declare no visibility inherit that of their container. An Encrypted field is always secret.
type Visibility uint8

// Visibilities of fields.
const (
	// Secret masks the whole value, unless it is one of OneOf or a vault reference. It is the default.
	Secret Visibility = iota
	// Public shows the whole value.
	Public
	// PublicURL shows a URL or path without its user information and the values in its query and fragment.
	PublicURL
	// PublicName shows the name of a "name:value" entry, or the keys of a map.
	PublicName
	// PublicExpression shows a route expression or plugin condition without the literals that it compares
	// with headers, query parameters or other private data.
	PublicExpression
)

// As returns a copy of the field with the visibility v.
func (f Field) As(v Visibility) Field {
	f.Visibility = v
	return f
}

// With returns a copy of a record, or of a list of records, in which the members at the given paths have
// the visibility v. The paths are dotted and separated by white space, as in "realm templates.name". It
// panics if a path does not exist.
func (f Field) With(v Visibility, paths string) Field {
	if f.Elements != nil {
		f.Elements = new(f.Elements.With(v, paths))
		return f
	}

	f.Fields = slices.Clone(f.Fields)
	for path := range strings.FieldsSeq(paths) {
		name, below, nested := strings.Cut(path, ".")
		i := slices.IndexFunc(f.Fields, func(member Field) bool { return member.Name == name })
		switch {
		case i < 0:
			panic(fmt.Sprintf("set visibility: record %q has no field %q", f.Name, name))
		case nested:
			f.Fields[i] = f.Fields[i].With(v, below)
		default:
			f.Fields[i].Visibility = v
		}
	}

	return f
}
