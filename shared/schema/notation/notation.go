// Package notation parses schemas that are written in Kong's schema format and encoded as JSON. Plugin
// servers and the request-validator plugin supply such schemas. The schemas of Lua plugins may also
// hold a Function, a Validator or a Typedef.
package notation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Read parses a schema in Kong's notation. The error lists everything that is invalid or can be
// expressed only in Lua.
func Read(name string, o schema.Object) (s *schema.Schema, err error) {
	r := &schemaParser{}
	s = &schema.Schema{Name: name}
	for key, v := range o {
		switch key {
		case "name":
		case "fields":
			s.Fields = r.parseFields("schema", v)
		case "entity_checks":
			s.Checks = r.parseChecks("schema.entity_checks", v)
		case "shorthand_fields":
			s.Shorthands = r.parseShorthands("schema.shorthand_fields", v)
		default:
			r.fail("schema."+key, "this part of a schema cannot be expressed in JSON")
		}
	}

	adaptEntityChecks(s.Fields, s.Checks)
	if len(r.problems) > 0 {
		slices.Sort(r.problems)
		return nil, errors.New(strings.Join(r.problems, "; "))
	}

	// Compile panics on an inconsistent schema. This one comes from a user, so return an error instead.
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("schema: %v", p)
			s = nil
		}
	}()
	s.Compile()
	return s, nil
}

type schemaParser struct{ problems []string }

func (r *schemaParser) fail(path, format string, args ...any) {
	r.problems = append(r.problems, path+": "+fmt.Sprintf(format, args...))
}

// parseFields parses a list of single-member objects, each of which declares one field.
func (r *schemaParser) parseFields(path string, v any) []schema.Field {
	out := []schema.Field{}
	for _, e := range r.parseList(path+".fields", v) {
		o, ok := e.(schema.Object)
		if !ok || len(o) != 1 {
			r.fail(path+".fields", "each entry must be an object with one field")
			continue
		}
		for name, definition := range o {
			out = append(out, r.parseField(path+"."+name, definition).Named(name))
		}
	}
	return out
}

func (r *schemaParser) parseList(path string, v any) []any {
	list, ok := v.([]any)
	o, isObject := v.(schema.Object)
	emptyTable := isObject && len(o) == 0 // Lua writes an empty list as {}
	if !ok && !emptyTable {
		r.fail(path, "expected an array")
	}
	return list
}

// requiredAttributes lists the attributes that each container type must declare.
var requiredAttributes = map[schema.Type][]string{
	schema.Array: {"elements"}, schema.Set: {"elements"}, schema.Map: {"keys", "values"}, schema.Record: {"fields"}, schema.Foreign: {"reference"},
}

var supportedTypes = []schema.Type{
	schema.String, schema.Integer, schema.Number, schema.Boolean, schema.Set, schema.Array, schema.Map, schema.Record, schema.Foreign, schema.Any,
}

func (r *schemaParser) parseField(path string, v any) schema.Field {
	o, ok := v.(schema.Object)
	if !ok {
		r.fail(path, "expected an object")
		return schema.Field{}
	}

	f := r.parseAttributes(path, o)
	if o["entity_checks"] != nil {
		adaptEntityChecks(f.Fields, f.Checks)
	}
	if check := f.Check; o["custom_validator"] != nil {
		f.Check = func(v any) error { return adaptCheck(&f, v, check) }
	}
	if o["default"] != nil {
		f.Default = restoreEmptyLists(&f, f.Default)
	}

	if _, ok := o[Typedef].(schema.Field); ok {
		return f
	}
	switch {
	case o["type"] == nil:
		r.fail(path, "missing type declaration")
	case !slices.Contains(supportedTypes, f.Type):
		r.fail(path, "fields of type %v cannot be expressed in JSON", o["type"])
	}
	for _, needed := range requiredAttributes[f.Type] {
		if o[needed] == nil {
			r.fail(path, "field of type '%s' must declare '%s'", f.Type, needed)
		}
	}
	return f
}

// parseAttributes parses the attributes of a field or of a condition.
func (r *schemaParser) parseAttributes(path string, o schema.Object) (f schema.Field) {
	f, _ = o[Typedef].(schema.Field)
	if o["referenceable"] == true {
		f.Visibility = schema.Secret // overrides the typedef, because a URL such as a webhook's may have a secret in its path
	}

	for _, key := range slices.Sorted(maps.Keys(o)) {
		v := o[key]
		at := path + "." + key
		switch key {
		case "type":
			f.Type = schema.Type(r.parseString(at, v))
		case "required":
			f.Required = r.parseBool(at, v)
			f.NotRequired = !f.Required
		case "public":
			f.Visibility = schema.Secret
			if r.parseBool(at, v) {
				f.Visibility = schema.Public
			}
		case "default":
			f.Default = v
			if v == nil {
				f.Default = schema.Null
			}
		case "eq":
			f.Eq = schema.Must(v)
		case "ne":
			f.Ne = schema.Must(v)
		case "contains":
			f.Contains = v
		case "one_of":
			f.OneOf = r.parseList(at, v)
		case "not_one_of":
			f.NotOneOf = r.parseList(at, v)
		case "between":
			for _, n := range r.parseList(at, v) {
				f.Between = append(f.Between, r.parseNumber(at, n))
			}
			if len(f.Between) != 2 {
				r.fail(at, "expected two numbers")
			}
		case "gt":
			f.Gt = new(r.parseNumber(at, v))
		case "len_eq":
			f.LenEq = new(int(r.parseNumber(at, v)))
		case "len_min":
			f.LenMin = new(int(r.parseNumber(at, v)))
		case "len_max":
			f.LenMax = new(int(r.parseNumber(at, v)))
		case "elements":
			f.Elements = new(r.parseField(at, v))
		case "keys":
			f.Keys = new(r.parseField(at, v))
		case "values":
			f.Values = new(r.parseField(at, v))
		case "fields":
			f.Fields = r.parseFields(path, v)
		case "entity_checks":
			f.Checks = r.parseChecks(at, v)
		case "match_all", "match_none":
			var patterns []schema.Pattern
			for _, e := range r.parseList(at, v) {
				p, _ := e.(schema.Object)
				patterns = append(patterns, schema.Pattern{
					Pattern: r.parseString(at+".pattern", p["pattern"]),
					Err:     r.parseOptionalString(at+".err", p["err"]),
				})
			}
			if key == "match_all" {
				f.MatchAll = patterns
			} else {
				f.MatchNone = patterns
			}
		case "match_any":
			p, _ := v.(schema.Object)
			f.MatchAny = &schema.PatternSet{Patterns: r.parseStringList(at+".patterns", p["patterns"]), Err: r.parseOptionalString(at+".err", p["err"])}
		case "mutually_exclusive_subsets":
			for _, e := range r.parseList(at, v) {
				f.MutuallyExclusiveSubsets = append(f.MutuallyExclusiveSubsets, r.parseStringList(at, e))
			}
		case "custom_validator":
			check, ok := parseValidator(v)
			if !ok {
				check = r.parseFunction(at, v).check // reports the problem
			}
			f.Check = check
			f.CheckName = ""
		case "shorthand_fields":
			f.Shorthands = r.parseShorthands(at, v)
		case "deprecation":
			d, _ := v.(schema.Object)
			f.Deprecation = &schema.Deprecation{
				Message:          r.parseOptionalString(at, d["message"]),
				RemovalInVersion: r.parseOptionalString(at, d["removal_in_version"]),
				OldDefault:       d["old_default"],
			}
		case Typedef, "examples", "generate_admin_api", "indexed", "legacy":
		default:
			r.parseScalarAttribute(at, key, v, &f)
		}
	}
	return f
}

// parseScalarAttribute parses an attribute whose value is a string or a boolean.
func (r *schemaParser) parseScalarAttribute(at, key string, v any, f *schema.Field) {
	texts := map[string]*string{
		"description": &f.Description, "match": &f.Match, "not_match": &f.NotMatch, "starts_with": &f.StartsWith, "err": &f.Err,
		"reference": &f.Reference, "on_delete": &f.OnDelete,
	}
	booleans := map[string]*bool{
		"auto": &f.Auto, "uuid": &f.UUID, "timestamp": &f.Timestamp, "is_regex": &f.IsRegex, "referenceable": &f.Referenceable,
		"encrypted": &f.Encrypted, "immutable": &f.Immutable, "transient": &f.Transient, "unique": &f.Unique, "unique_across_ws": &f.UniqueAcrossWS,
	}
	if to := texts[key]; to != nil {
		*to = r.parseString(at, v)
	} else if to := booleans[key]; to != nil {
		*to = r.parseBool(at, v)
	} else {
		r.fail(at, "this attribute is unknown, or is a function, which JSON cannot express")
	}
}

func (r *schemaParser) parseString(path string, v any) string {
	s, ok := v.(string)
	if !ok {
		r.fail(path, "expected a string")
	}
	return s
}

func (r *schemaParser) parseOptionalString(path string, v any) string {
	if v == nil {
		return ""
	}
	return r.parseString(path, v)
}

func (r *schemaParser) parseStringList(path string, v any) []string {
	var out []string
	for _, e := range r.parseList(path, v) {
		out = append(out, r.parseString(path, e))
	}
	return out
}

func (r *schemaParser) parseBool(path string, v any) bool {
	b, ok := v.(bool)
	if !ok {
		r.fail(path, "expected a boolean")
	}
	return b
}

func (r *schemaParser) parseNumber(path string, v any) float64 {
	n, ok := schema.Float(v)
	if !ok {
		r.fail(path, "expected a number")
	}
	return n
}
