package schema

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/schema/luapattern"
)

// compiledSchema is the run-time form of a schema, built on first use. It is immutable except for the
// subschema cache.
type compiledSchema struct {
	base *record
	// subschemas holds a *compiledSubschema for each name. The configuration can define a plugin anew, and then replaces its entry.
	subschemas sync.Map
}

type compiledSubschema struct {
	from   *Schema
	record *record
}

// record is a compiled list of fields with its checks.
type record struct {
	fields     []*field
	index      map[string]*field
	checks     []compiledCheck
	shorthands []shorthand
	// nested lists the record fields that contain shorthands at any depth.
	nested []*field
	// withRegexes lists the fields that may contain regular expressions at any depth.
	withRegexes []*field
	// filled is the number of fields that get a value when they are absent from the input.
	filled int
	// defaults is the value used when the record is absent from the input, or nil if it then stays
	// null.
	// defaultsValid reports whether defaults can be copied as is, without validation or generated
	// values.
	defaults      Object
	defaultsValid bool
	// response is the template that turns this record's stored JSON into an Admin API response.
	response lazyTemplate
}

// field is a compiled Field.
type field struct {
	*Field
	oneOf, notOneOf map[any]struct{}
	match, notMatch *luapattern.Pattern
	matchAll        []*luapattern.Pattern
	matchAny        []*luapattern.Pattern
	matchNone       []*luapattern.Pattern
	elements        *field
	keys, values    *field
	record          *record
	hasDefault      bool
	def             any // the processed default
	// notOneOfMessage is built once, because the conditions of entity checks produce it for valid input.
	notOneOfMessage any
}

type shorthand struct {
	*Shorthand
	field *field
	// path is the path of the field that replaces the shorthand, or nil.
	path       []string
	deprecated bool
}

func (s *Schema) compileOnce() *compiledSchema {
	if c := s.compiled.Load(); c != nil {
		return c
	}
	c := &compiledSchema{base: compileRecord(s.Name, s.Fields, s.Checks, s.Shorthands)}
	s.compiled.CompareAndSwap(nil, c)
	return s.compiled.Load()
}

// withSubschema returns the compiled record of schema s, with the fields and checks of its subschema
// sub applied.
func (c *compiledSchema) withSubschema(s, sub *Schema) *record {
	entry, _ := c.subschemas.Load(sub.Name)
	if cached, ok := entry.(*compiledSubschema); ok && cached.from == sub {
		return cached.record
	}

	fields := make([]Field, len(s.Fields))
	for i, f := range s.Fields {
		for j := range sub.Fields {
			if sub.Fields[j].Name == f.Name {
				f = overlayField(f, sub.Fields[j])
				f.Abstract = sub.Fields[j].Abstract
			}
			if eq := sub.Fields[j].Eq; sub.Fields[j].Name == f.NullWith && eq != nil && *eq == nil {
				f.Eq = eq
			}
		}
		fields[i] = f
	}

	checks := append(append([]EntityCheck(nil), s.Checks...), sub.Checks...)
	shorthands := append(append([]Shorthand(nil), s.Shorthands...), sub.Shorthands...)
	r := compileRecord(s.Name+"."+sub.Name, fields, checks, shorthands)
	c.subschemas.Store(sub.Name, &compiledSubschema{sub, r})
	return r
}

// overlayField returns base with each attribute replaced by that of override, where the latter is not
// zero.
func overlayField(base, override Field) Field {
	to := reflect.ValueOf(&base).Elem()
	from := reflect.ValueOf(&override).Elem()
	for i := range from.NumField() {
		if !from.Field(i).IsZero() {
			to.Field(i).Set(from.Field(i))
		}
	}
	if override.Eq != nil && *override.Eq == nil && override.Default == nil {
		base.Default = nil
	}
	return base
}

func compileRecord(path string, fields []Field, checks []EntityCheck, shorthands []Shorthand) *record {
	r := &record{index: make(map[string]*field, len(fields))}
	for i := range fields {
		f := compileField(path+"."+fields[i].Name, &fields[i])
		if fields[i].Name == "" {
			panic(path + ": a field has no name")
		}
		if r.index[f.Name] != nil {
			panic(path + ": two fields are named " + f.Name)
		}

		r.fields = append(r.fields, f)
		r.index[f.Name] = f
		if f.record != nil && (len(f.record.shorthands) > 0 || len(f.record.nested) > 0) {
			r.nested = append(r.nested, f)
		}
		if f.mayContainRegex() {
			r.withRegexes = append(r.withRegexes, f)
		}
		hasRecordDefaults := f.record != nil && f.record.defaults != nil
		if f.Auto || f.hasDefault || hasRecordDefaults {
			r.filled++
		}
	}

	for i := range shorthands {
		r.shorthands = append(r.shorthands, compileShorthand(path, &shorthands[i]))
	}
	for i := range checks {
		r.checks = append(r.checks, compileCheck(path, r, &checks[i]))
	}
	return r
}

func compileShorthand(path string, s *Shorthand) shorthand {
	out := shorthand{Shorthand: s, field: compileField(path+"."+s.Field.Name, &s.Field)}
	deprecation := s.Deprecation
	if deprecation == nil {
		deprecation = s.Field.Deprecation
	}
	if deprecation != nil {
		out.deprecated = true
		if len(deprecation.ReplacedWith) > 0 {
			out.path = deprecation.ReplacedWith[0].Path
		}
	}
	if s.Expand == nil && out.path == nil {
		panic(path + "." + s.Field.Name + ": a shorthand without Expand and ReplacedWith")
	}
	return out
}

func compileField(path string, f *Field) *field {
	out := &field{Field: f, oneOf: toValueSet(f.OneOf), notOneOf: toValueSet(f.NotOneOf)}
	for v := range toValueSet(f.OneOfExtra) {
		out.oneOf[v] = struct{}{}
	}
	if f.NotOneOf != nil {
		out.notOneOfMessage = out.messageOr("must not be one of: " + luaStringList(f.NotOneOf))
	}

	pattern := func(source string) *luapattern.Pattern {
		p, err := luapattern.Compile(source)
		if err != nil {
			panic(fmt.Sprintf("%s: %v", path, err))
		}
		return p
	}
	if f.Match != "" {
		out.match = pattern(f.Match)
	}
	if f.NotMatch != "" {
		out.notMatch = pattern(f.NotMatch)
	}
	for _, p := range f.MatchAll {
		out.matchAll = append(out.matchAll, pattern(p.Pattern))
	}
	for _, p := range f.MatchNone {
		out.matchNone = append(out.matchNone, pattern(p.Pattern))
	}
	if f.MatchAny != nil {
		for _, p := range slices.Concat(f.MatchAny.Patterns, f.MatchAny.Beyond) {
			out.matchAny = append(out.matchAny, pattern(p))
		}
	}

	if f.Elements != nil {
		out.elements = compileField(path+".elements", requiredCopy(f.Elements))
	}
	if f.Keys != nil {
		out.keys = compileField(path+".keys", requiredCopy(f.Keys))
	}
	if f.Values != nil {
		out.values = compileField(path+".values", requiredCopy(f.Values))
	}
	if f.Type == Record && !f.Abstract {
		out.record = compileRecord(path, f.Fields, f.Checks, f.Shorthands)
	}

	out.compileDefault(path)
	return out
}

// requiredCopy returns a copy of f with Required set. It is used for the elements, keys and values of
// containers, which must not be null.
func requiredCopy(f *Field) *Field {
	inside := *f
	inside.Required = true
	return &inside
}

// compileDefault processes the field's default. It panics if the default fails the field's own checks.
func (f *field) compileDefault(path string) {
	f.hasDefault = f.Default != nil && f.Default != Null
	if f.record != nil && (f.hasDefault || f.Required) {
		in, _ := f.Default.(Object)
		// Errors, such as missing required fields, are reported when the default is used.
		defaults, errs := f.record.validateAndFill(in, &processState{op: Insert})
		f.record.defaults = defaults
		f.record.defaultsValid = errs == nil && !f.record.hasAuto()
		return
	}
	if !f.hasDefault {
		return
	}
	def, errs := f.validateAndNormalize(f.Default, &processState{op: Insert})
	if errs != nil {
		panic(fmt.Sprintf("%s: invalid default: %v", path, errs))
	}
	f.def = def
}

// hasAuto reports whether the record has generated fields at any depth.
func (r *record) hasAuto() bool {
	for _, f := range r.fields {
		if f.Auto || (f.record != nil && f.record.hasAuto()) {
			return true
		}
	}
	return false
}

func toValueSet(values []any) map[any]struct{} {
	if values == nil {
		return nil
	}
	set := make(map[any]struct{}, len(values))
	for _, v := range values {
		n, _ := normalizeNumber(v)
		set[n] = struct{}{}
	}
	return set
}

// fieldAt returns the field at a path of nested field names, or nil.
func (r *record) fieldAt(path []string) *field {
	for i, name := range path {
		f := r.index[name]
		if f == nil || i == len(path)-1 {
			return f
		}
		if f.record == nil {
			return nil
		}
		r = f.record
	}
	return nil
}

func splitPath(path string) []string { return strings.Split(path, ".") }
