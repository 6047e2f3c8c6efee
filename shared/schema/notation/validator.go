package notation

import (
	"maps"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Validator represents a custom_validator, or the fn of a custom_entity_check, that may change the
// tables that it receives. It returns its argument as Lua saw it before and after the call.
type Validator func(value any) (before, after any, err error)

// parseValidator accepts a Validator or a Function. The result returns a *schema.Amendment with a
// luaChange if the argument was changed; see adaptCheck.
func parseValidator(v any) (check func(value any) error, ok bool) {
	switch fn := v.(type) {
	case Function:
		return fn.check, true
	case Validator:
		return func(value any) error {
			before, after, err := fn(value)
			if err != nil || reflect.DeepEqual(before, after) {
				return err
			}
			return &schema.Amendment{Value: luaChange{before, after}}
		}, true
	}
	return nil, false
}

// luaChange holds the results of a Validator.
type luaChange struct{ before, after any }

// adaptCheck runs a custom check on a value of the field f. The check receives unset fields as null, as
// it does in Kong, and its changes are converted to the stored form.
func adaptCheck(f *schema.Field, v any, check func(value any) error) error {
	err := check(withNulls(f, v))
	if a, ok := err.(*schema.Amendment); ok { //nolint:errorlint // parseValidator does not wrap it
		if change, ok := a.Value.(luaChange); ok {
			a.Value = change.applyTo(f, v)
		}
	}
	return err
}

// applyTo returns a changed copy of v, a value of the field f, which may be nil. What is unchanged comes
// from v, because Lua rounds large integers. Members that a record does not declare are dropped, as they
// are when Kong reads the entity.
func (c luaChange) applyTo(f *schema.Field, v any) any {
	if reflect.DeepEqual(c.before, c.after) {
		return v
	}
	if f == nil {
		f = &schema.Field{}
	}

	switch after := c.after.(type) {
	case []any:
		before, _ := c.before.([]any)
		old, _ := v.([]any)
		out := make([]any, len(after))
		for i := range after {
			if i < len(before) && i < len(old) {
				out[i] = luaChange{before[i], after[i]}.applyTo(f.Elements, old[i])
			} else {
				out[i] = luaChange{nil, after[i]}.applyTo(f.Elements, nil)
			}
		}
		return out
	case schema.Object:
		if len(after) == 0 && f.Elements != nil { // Lua writes an empty list as {}
			return []any{}
		}
		before, _ := c.before.(schema.Object)
		old, _ := v.(schema.Object)
		return applyToMembers(f, old, before, after)
	}
	return c.after
}

func applyToMembers(f *schema.Field, old, before, after schema.Object) schema.Object {
	out := schema.Object{}
	maps.Copy(out, old)
	for _, name := range slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after))) {
		member := memberField(f, name)
		if reflect.DeepEqual(before[name], after[name]) || (f.Type == schema.Record && member == nil) {
			continue
		}
		out[name] = luaChange{before[name], after[name]}.applyTo(member, old[name])
		if out[name] == nil && (member == nil || member.Default == nil) { // a null is stored only if it overrides a default
			delete(out, name)
		}
	}
	return out
}

// memberField returns the field that describes a member of the record or map f, or nil.
func memberField(f *schema.Field, name string) *schema.Field {
	if at := slices.IndexFunc(f.Fields, func(m schema.Field) bool { return m.Name == name }); at >= 0 {
		return &f.Fields[at]
	}
	return f.Values
}
