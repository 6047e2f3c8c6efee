package schema

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"uuid"
)

// ExpiresAt is the key that holds the expiry time of a stored entity with a TTL, in Unix seconds.
// Responses show the remaining time as "ttl" instead.
const ExpiresAt = "expires_at"

// WorkspaceID is the key that holds the workspace ID of a stored entity. It is absent in the default
// workspace. Only the code that stores entities sets it; Process preserves the stored value.
const WorkspaceID = "ws_id"

// maxTTL is the maximum ttl, in seconds.
const maxTTL = 100_000_000

// processState holds the parameters for processing one object.
type processState struct {
	op     Op
	id     any // primary key of the stored object, which is preserved
	stored Object
	// storedRecord is the part of stored that corresponds to the value being processed, if that is a record.
	storedRecord Object
	now          time.Time
	// allowTTL allows the top-level keys "ttl" and ExpiresAt.
	allowTTL bool
	// allowWorkspace allows the top-level key WorkspaceID. It is set when that key comes from the
	// stored object and not from the input.
	allowWorkspace bool
	// featureOff is set while a field whose feature is off is validated. See Field.OnlyWhen.
	featureOff bool
	// disabled is set within a disabled plugin.
	disabled bool
	// amend is set where an Amendment is kept.
	amend bool
	// keepExtras is Schema.KeepsExtras.
	keepExtras bool
}

// Process converts an object to its stored form. It expands shorthands, merges with the stored object
// (for Update), fills in defaults and generated fields, validates, and applies transforms. It does not
// modify in or stored, and the result shares no mutable values with them.
//
// Nulls are omitted unless they override a default. This keeps the stored form canonical and lets later
// versions add fields. The error is a *Violation.
func (s *Schema) Process(in Object, op Op, stored Object) (Object, error) {
	out, err := s.toStoredForm(in, op, stored)
	if err != nil {
		return nil, asViolation(err).Bounded()
	}
	return out, nil
}

func (s *Schema) toStoredForm(given Object, op Op, stored Object) (Object, error) {
	r, sub, err := s.selectRecord(given, op, stored)
	if err != nil {
		return nil, err
	}

	if op == Update {
		stored = s.padStoredIfSubschemaChanges(sub, stored)
	}

	in, err := s.normalizeInput(r, sub, given)
	if err != nil {
		return nil, err
	}

	out, err := s.mergeAndValidate(r, in, op, stored)
	if err != nil {
		return nil, err
	}
	if err := s.applyTransforms(sub, out, given, op, stored); err != nil {
		return nil, err
	}
	if isDeclarative(op) && stored != nil && given["updated_at"] == nil {
		s.keepUpdatedAtIfUnchanged(out, stored)
	}
	return out, nil
}

// isDeclarative reports whether op is Declare or one of its variants.
func isDeclarative(op Op) bool { return op == Declare || op == DeclareStored || op == Import }

// normalizeInput expands shorthands and runs the Normalize hooks. It does not modify given.
func (s *Schema) normalizeInput(r *record, sub *Schema, given Object) (Object, error) {
	in, err := r.expandShorthands(given)
	if err != nil {
		return nil, err
	}
	hasHook := s.Normalize != nil || (sub != nil && sub.Normalize != nil)
	if !hasHook {
		return in, nil
	}
	in = Clone(in)
	err = runHook(s, sub, in, func(s *Schema) func(Object) error { return s.Normalize })
	return in, err
}

// mergeAndValidate merges an update with the stored object, validates the fields and fills in defaults,
// the workspace and the expiry time.
func (s *Schema) mergeAndValidate(r *record, in Object, op Op, stored Object) (Object, error) {
	c := processState{op: op, stored: stored, storedRecord: stored, now: time.Now(), allowTTL: s.TTL, keepExtras: s.KeepsExtras}
	c.disabled = s.isDisabled(in, op, stored)
	c.amend = op != Declare && op != DeclareStored
	if isDeclarative(op) {
		c.op = Declare
	}
	if stored != nil && op != Insert {
		c.id = stored["id"]
	}

	merged := in
	if op == Update {
		merged = r.merge(in, stored)
		_, given := in[WorkspaceID]
		c.allowWorkspace = s.Workspaceable && !given
	}
	if errs := r.addRegexSizes(merged, new(int)); errs != nil {
		return nil, &Violation{Fields: errs}
	}

	out, errs := r.validateAndFill(merged, &c)
	if workspace := stored[WorkspaceID]; workspace != nil && op != Insert {
		out[WorkspaceID] = workspace
	}
	if s.TTL {
		s.setExpiry(in, out, &errs, &c)
	}
	if errs != nil {
		return nil, &Violation{Fields: errs}
	}
	return out, nil
}

// applyTransforms runs the Transform hooks on out, and then the TransformFor hooks.
func (s *Schema) applyTransforms(sub *Schema, out, given Object, op Op, stored Object) error {
	if op == Import {
		op = Declare
	}
	if op != DeclareStored { // the stored form is already transformed
		if err := runTransforms(s, sub, out, given); err != nil {
			return err
		}
	}
	for _, s := range [...]*Schema{s, sub} {
		if s != nil && s.TransformFor != nil && needsTransform(s, given) {
			if err := s.TransformFor(out, op, stored); err != nil {
				return asViolation(err)
			}
		}
	}
	return nil
}

// keepUpdatedAtIfUnchanged copies updated_at from stored to out if the two objects are otherwise equal.
func (s *Schema) keepUpdatedAtIfUnchanged(out, stored Object) {
	now := out["updated_at"]
	out["updated_at"] = stored["updated_at"]
	if out["updated_at"] == nil || !equal(s.withoutTransient(out), stored) {
		out["updated_at"] = now
	}
	if out["updated_at"] == nil {
		delete(out, "updated_at")
	}
}

// IsExpensive reports whether processing the object may take many milliseconds. See Schema.Slow.
func (s *Schema) IsExpensive(in Object, op Op, stored Object) bool {
	if op == Import {
		op = Declare
	}
	if s.Slow != nil && s.Slow(in, op, stored) {
		return true
	}
	if s.SubschemaKey == "" {
		return false
	}
	_, sub, err := s.selectRecord(in, op, stored)
	return err == nil && sub != nil && sub.Slow != nil && sub.Slow(in, op, stored)
}

// Always is a Schema.Slow function for schemas that are always expensive to process.
func Always(Object, Op, Object) bool { return true }

// padStoredIfSubschemaChanges returns stored with explicit nulls for its unset fields, if an update
// switches it to another subschema such as another plugin's. Validation then reports every field that
// only the old subschema has as unknown, whether or not it was set.
func (s *Schema) padStoredIfSubschemaChanges(sub *Schema, stored Object) Object {
	if sub == nil || stored == nil {
		return stored
	}
	r, before, err := s.selectRecord(stored, Select, nil)
	if err != nil || before == sub {
		return stored
	}
	return r.toResponseObject(stored, false)
}

// selectRecord returns the compiled record to validate an object against, and the subschema that the
// object selects, if any.
func (s *Schema) selectRecord(in Object, op Op, stored Object) (*record, *Schema, error) {
	c := s.compileOnce()
	if s.SubschemaKey == "" {
		return c.base, nil, nil
	}

	key, given := in[s.SubschemaKey]
	if !given && op == Update {
		key = stored[s.SubschemaKey]
	}
	if key == nil {
		f := c.base.index[s.SubschemaKey]
		if given || f == nil || !f.hasDefault {
			return nil, nil, Violate(s.SubschemaKey, msgRequired)
		}
		key = f.def
	}

	names := []any{key}
	if list, ok := key.([]any); ok {
		names = list
	}
	for _, n := range names {
		if name, ok := n.(string); ok {
			if sub, ok := s.Subschema(name); ok {
				return c.withSubschema(s, sub), sub, nil
			}
		}
	}

	format := s.SubschemaError
	if format == "" {
		format = "unknown type: %s"
	}
	first := "nil"
	if len(names) > 0 {
		first = luaString(names[0])
	}
	if _, ok := key.(Object); ok {
		first = "nil"
	}

	if message, ok := s.SubschemaErrors[first]; ok {
		if s.isDisabled(in, op, stored) {
			return c.withSubschema(s, lackingPlugin), lackingPlugin, nil
		}
		return nil, nil, Violate(s.SubschemaKey, message)
	}
	message := fmt.Sprintf(format, first)
	if s.SubschemaHint != nil {
		message += s.SubschemaHint(first)
	}
	return nil, nil, Violate(s.SubschemaKey, message)
}

func runHook(s, sub *Schema, o Object, which func(*Schema) func(Object) error) error {
	for _, s := range []*Schema{s, sub} {
		if s == nil {
			continue
		}
		if fn := which(s); fn != nil {
			if err := fn(o); err != nil {
				return asViolation(err)
			}
		}
	}
	return nil
}

func runTransforms(s, sub *Schema, out, given Object) error {
	return runHook(s, sub, out, func(s *Schema) func(Object) error {
		if needsTransform(s, given) {
			return s.Transform
		}
		return nil
	})
}

// needsTransform reports whether the input has a field that triggers the schema's transform.
func needsTransform(s *Schema, given Object) bool {
	return len(s.TransformOn) == 0 || slices.ContainsFunc(s.TransformOn, func(name string) bool { return given[name] != nil })
}

// asViolation converts the error of a check to a Violation.
func asViolation(err error) *Violation {
	if v, ok := errors.AsType[*Violation](err); ok {
		return v
	}
	return &Violation{Fields: Object{"@entity": []any{err.Error()}}}
}

// setExpiry converts ttl to an absolute expiry time.
func (s *Schema) setExpiry(in, out Object, errs *Object, c *processState) {
	ttl, given := in["ttl"]
	if !given {
		if at, ok := in[ExpiresAt]; ok {
			seconds, isNumber := normalizeNumber(at)
			if !isNumber && at != nil {
				*errs = withFieldError(*errs, ExpiresAt, "expected a time in Unix seconds")
			}
			out[ExpiresAt] = seconds
		} else if c.op == Update && c.stored[ExpiresAt] != nil {
			out[ExpiresAt] = c.stored[ExpiresAt]
		}
		return
	}

	if ttl == nil {
		return
	}

	n, _ := normalizeNumber(ttl)
	seconds, ok := n.(int64)
	switch {
	case !ok || seconds < 0 || seconds > maxTTL:
		*errs = withFieldError(*errs, "ttl", msgTTL)
	case seconds > 0:
		out[ExpiresAt], _ = normalizeNumber(float64(c.now.Add(time.Duration(seconds)*time.Second).UnixMilli()) / 1000)
	}
}

// Expiry returns the expiry time of a stored entity, and whether it has one.
func Expiry(stored Object) (time.Time, bool) {
	at := stored[ExpiresAt]
	if at == nil {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(asFloat(at) * 1000)), true
}

// RandomString returns 32 random letters and digits, the format of Kong's generated keys and secrets.
func RandomString() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	out := make([]byte, 0, 32)
	var random [48]byte
	for {
		_, _ = rand.Read(random[:]) // never fails
		for _, b := range random {
			// Rejection sampling: 248 is the largest multiple of 62 in a byte, which avoids modulo
			// bias.
			if b < 248 {
				out = append(out, letters[b%62])
			}
			if len(out) == 32 {
				return string(out)
			}
		}
	}
}

func newUUID() string { return uuid.New().String() }

// merge applies in to stored. Records are merged field by field, and all other values are replaced.
func (r *record) merge(in, stored Object) Object {
	out := make(Object, len(stored)+len(in))
	maps.Copy(out, stored)
	for name, v := range in {
		f := r.index[name]
		top, ok := v.(Object)
		if f != nil && f.record != nil && ok {
			if bottom, ok := out[name].(Object); ok {
				v = f.record.merge(top, bottom)
			}
		}
		out[name] = v
	}
	return out
}
