package schema

import "time"

// validateAndFill validates one record and fills in its defaults. errs holds the messages by field, or nil if
// it is valid.
func (r *record) validateAndFill(in Object, c *processState) (out, errs Object) {
	out = make(Object, min(len(r.fields), len(in)+r.filled))
	known := 0
	for _, f := range r.fields {
		v, given := in[f.Name]
		if given {
			known++
		}
		message := r.processField(f, v, given, in, out, c)
		if message != nil {
			errs = withFieldError(errs, f.Name, message)
		}
	}

	if known < len(in) {
		errs = r.rejectUnknown(in, errs, c)
	}

	for i := range r.checks {
		errs = r.checks[i].run(out, errs, c)
	}

	if errs == nil {
		r.dropUnusedExtras(in, out, c)
	}
	return out, errs
}

// processField validates v, the field's value in the record in, and writes the result or a default to
// out. It returns the field's error message, or nil.
func (r *record) processField(f *field, v any, given bool, in, out Object, c *processState) any {
	if f.KnownWith != nil && !anySet(in, f.KnownWith) {
		removesStored := v == nil && c.stored[f.Name] != nil
		if given && !removesStored {
			return msgUnknown
		}
		return nil
	}
	if given && f.countsAsMissing(v) {
		given = false
	}
	featureOff := given && f.FeatureOn != nil && !f.FeatureOn(r.withDefaults(in))
	if featureOff && f.isUndeclaredRecord(v) {
		given = false // members that are not declared cannot be validated or encrypted
	}
	if f.Auto {
		v, given = f.autoValue(v, given, c)
	}
	if !given {
		fallback, done := f.fillMissing(out)
		if done {
			return nil
		}
		v = fallback
	}

	outer := c.featureOff
	c.featureOff = outer || featureOff
	enclosing := c.storedRecord
	c.storedRecord, _ = enclosing[f.Name].(Object)
	final, message := f.validateAndNormalize(v, c)
	c.storedRecord = enclosing
	c.featureOff = outer
	if message == nil && f.Immutable && c.updatesStored(f.Name, final) {
		message = msgImmutable
	}
	if message != nil && final == nil {
		final = v // entity checks still need the invalid value
	}
	if final != nil || f.hasDefault {
		out[f.Name] = final
	}
	return message
}

// countsAsMissing reports whether a given value is treated as if the field were absent.
func (f *field) countsAsMissing(v any) bool {
	nullIsMissing := f.Extra || (f.Required && f.NullIsDefault)
	if v == nil && nullIsMissing {
		return true
	}
	if !f.Unsupported {
		return false
	}
	blankIsMissing := f.Required || f.record != nil || f.Extra
	return blankIsMissing && isBlank(v) && f.nonDefaultParts(v) == nil
}

// isUndeclaredRecord reports whether v is an object for a record that declares no fields.
func (f *field) isUndeclaredRecord(v any) bool {
	_, isObject := v.(Object)
	return isObject && f.record != nil && len(f.record.fields) == 0
}

// updatesStored reports whether an update replaces the stored value of a field with a different one.
func (c *processState) updatesStored(name string, v any) bool {
	return c.op == Update && c.stored[name] != nil && !equal(v, c.stored[name])
}

// rejectUnknown adds an error for each key of in that the record does not accept.
func (r *record) rejectUnknown(in, errs Object, c *processState) Object {
	for name := range in {
		if r.index[name] == nil && !c.allowsKey(name) {
			errs = withFieldError(errs, name, msgUnknown)
		}
	}
	return errs
}

// allowsKey reports whether a key is accepted although it is not a field.
func (c *processState) allowsKey(name string) bool {
	switch name {
	case "ttl", ExpiresAt:
		return c.allowTTL
	case WorkspaceID:
		return c.allowWorkspace
	}
	return false
}

// dropUnusedExtras removes the Extra fields that have no effect from out.
func (r *record) dropUnusedExtras(in, out Object, c *processState) {
	for _, f := range r.fields {
		if !f.Extra {
			continue
		}
		kept := c.keepExtras && !isBlank(in[f.Name])
		if !kept && f.isUnused(out[f.Name]) {
			delete(out, f.Name)
		}
	}
}

// withFieldError adds a field's message to errs, which may be nil.
func withFieldError(errs Object, name string, message any) Object {
	if errs == nil {
		errs = Object{}
	}
	errs[name] = message
	return errs
}

// fillMissing writes the default of an absent field to out, if it has a valid one. The boolean is true
// if the field needs no further processing. If it is false, the caller must validate the returned
// value.
func (f *field) fillMissing(out Object) (any, bool) {
	switch {
	case f.record != nil && f.record.defaults != nil:
		if !f.record.defaultsValid || f.Check != nil {
			if f.hasDefault {
				return f.Default, false
			}
			return Object{}, false
		}
		out[f.Name] = Clone(f.record.defaults)
	case f.record == nil && f.hasDefault:
		out[f.Name] = cloneValue(f.def)
	default:
		return nil, !f.Required && f.Eq == nil && f.Ne == nil
	}
	return nil, true
}

// autoValue generates IDs, timestamps and random strings.
func (f *field) autoValue(v any, given bool, c *processState) (any, bool) {
	if c.now.IsZero() {
		c.now = time.Now()
	}

	insert := c.op == Insert || c.op == Upsert || c.op == Declare
	switch {
	case f.Name == "id" && c.id != nil:
		return c.id, true
	case c.op == Declare && f.Name == "updated_at" && v != nil:
		return v, true
	case c.op == Declare && !given && c.storedRecord[f.Name] != nil && f.Name != "updated_at":
		return c.storedRecord[f.Name], true
	case f.UUID:
		if insert && !given {
			return newUUID(), true
		}
	case f.Type == String:
		if insert && !given {
			return RandomString(), true
		}
	case f.Name == "updated_at", f.Name == "created_at" && insert && v == nil:
		if f.Type == Number {
			v, _ = normalizeNumber(float64(c.now.UnixMilli()) / 1000)
			return v, true
		}
		return c.now.Unix(), true
	}

	return v, given
}
