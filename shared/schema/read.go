package schema

import "time"

// Read converts a stored object to an Admin API response. Unset fields become null, deprecated
// shorthands are added, hidden fields are omitted, and ttl is the remaining time. Transient fields that
// the caller added are kept. stored is not modified, but the result shares its lists and maps.
func (s *Schema) Read(stored Object) Object {
	r, _, err := s.selectRecord(stored, Select, nil)
	if err != nil {
		// The plugin or vault is no longer installed, so use the base schema.
		r = s.compileOnce().base
	}
	if s.Present != nil && stored[s.PresentOn] != nil {
		stored = s.Present(stored)
	}
	out := r.toResponseObject(stored, true)
	if s.TTL {
		out["ttl"] = nil
		if at, ok := Expiry(stored); ok {
			out["ttl"] = max(0, int64(time.Until(at)/time.Second))
		}
	}
	return out
}

func (r *record) toResponseObject(stored Object, shorthands bool) Object {
	out := make(Object, len(r.fields)+len(r.shorthands))
	for _, f := range r.fields {
		if f.Hidden {
			continue
		}
		v, given := stored[f.Name]
		switch {
		case f.Transient && !given, f.Extra && v == nil:
			continue
		case given && (v != nil || !f.Required): // keep the stored value
		case f.record != nil && f.record.defaults != nil:
			v = Clone(f.record.defaults)
		case f.hasDefault:
			v = cloneValue(f.def)
		}
		out[f.Name] = f.toResponseValue(v, shorthands)
	}

	if !shorthands {
		return out
	}
	for i := range r.shorthands {
		s := &r.shorthands[i]
		switch {
		case s.Translate != nil:
			out[s.field.Name] = s.Translate(out)
		case s.Expand == nil:
			out[s.field.Name] = valueAtPath(out, s.path)
		}
	}
	return out
}

// toResponseValue applies record.toResponseObject to the records nested in a value.
func (f *field) toResponseValue(v any, shorthands bool) any {
	if f.isOpaque() {
		return v
	}

	switch v := v.(type) {
	case Object:
		switch {
		case f.record != nil:
			return f.record.toResponseObject(v, shorthands)
		case f.values != nil && f.values.record != nil:
			out := make(Object, len(v))
			for k, e := range v {
				out[k] = f.values.toResponseValue(e, shorthands)
			}
			return out
		}
	case []any:
		if f.elements != nil && f.elements.record != nil {
			out := make([]any, len(v))
			for i, e := range v {
				out[i] = f.elements.toResponseValue(e, shorthands)
			}
			return out
		}
	}

	return v
}

// Partial validates only the fields that are present in the input, for example the name by which a
// foreign key identifies an entity. It returns the error messages by field, or nil if the fields are
// valid.
func (s *Schema) Partial(in Object) Object {
	r := s.compileOnce().base
	var errs Object
	for name, v := range in {
		var message any = msgUnknown
		if f := r.index[name]; f != nil {
			_, message = f.validateAndNormalize(v, &processState{op: Insert})
		}
		if message == nil {
			continue
		}
		if errs == nil {
			errs = Object{}
		}
		errs[name] = message
	}
	return errs
}
