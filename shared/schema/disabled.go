package schema

import "strings"

// A disabled plugin may hold what Sluice does not support, because no data plane builds it. Such values are
// stored as given, and the write that enables the plugin validates them again. All other rules still apply,
// as in Kong.

// isDisabled reports whether a write results in a disabled plugin.
func (s *Schema) isDisabled(in Object, op Op, stored Object) bool {
	if s.Name != "plugins" {
		return false
	}
	enabled, given := in["enabled"]
	if !given && op == Update {
		enabled = stored["enabled"]
	}
	return enabled == false
}

// lackingPlugin is the subschema of a disabled plugin that Kong has and Sluice lacks.
var lackingPlugin = &Schema{Name: "lacking", Fields: []Field{RecordOf().Named("config").AsOptional().AsUnsupported()}}

// excuses reports whether the error of a custom check is about an unsupported value in a disabled plugin.
func (c *processState) excuses(err error) bool {
	return c.disabled && strings.Contains(err.Error(), MsgUnsupported)
}

// keeps reports whether v is one of a field's unsupported values in a disabled plugin. Such a value is kept even
// if OneOf does not list it.
func (c *processState) keeps(f *field, v any) bool {
	return c.disabled && contains(f.UnsupportedValues, v)
}

// isOpaque reports whether f is an unsupported record, or a list of them, whose members are not declared.
func (f *field) isOpaque() bool {
	if !f.Unsupported {
		return false
	}
	if f.elements != nil {
		f = f.elements
	}
	return f.record != nil && len(f.record.fields) == 0
}

// processOpaque checks only the type of an opaque field's value.
func (f *field) processOpaque(v any) (out, errs any) {
	_, ok := v.(Object)
	if f.elements != nil {
		_, ok = v.([]any)
	}
	if !ok {
		return nil, typeMessage(f.Type)
	}
	return normalizeValue(v), nil
}
