package catalog

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const fieldCondition = "condition"

// denial is a place in a plugin that denies or limits requests by the names of entities.
type denial struct {
	// path is that of the field, without indexes.
	path   string
	target string
	names  []string
	// follow makes the plugin treat newName as it treats old. It is nil if that is not possible.
	follow func(old, newName string)
	// isPattern means that the place also tests names that it does not spell out.
	isPattern bool
}

// denialsOf returns the denials of a plugin. Their follow functions modify it.
func denialsOf(k *kind, plugin schema.Object) []denial {
	return append(declaredDenials(k.schema.FieldsOf(plugin), plugin, ""), conditionDenials(plugin)...)
}

// declaresDenials reports whether there is a [schema.DeniesBy] rule at any depth of the fields.
func declaresDenials(fields []schema.Field) bool {
	return slices.ContainsFunc(fields, func(f schema.Field) bool {
		record := recordOf(&f)
		return len(denialRules(record)) > 0 || declaresDenials(record.Fields)
	})
}

// recordOf returns the field of a list's elements, or else f.
func recordOf(f *schema.Field) *schema.Field {
	if f.Elements != nil {
		return f.Elements
	}
	return f
}

func denialRules(record *schema.Field) (rules []schema.Rule) {
	if record.Hints == nil {
		return nil
	}
	for _, r := range record.Hints.Rules {
		if r.Type == schema.RuleDenial {
			rules = append(rules, r)
		}
	}
	return rules
}

// declaredDenials applies the [schema.DeniesBy] rules of the records in o.
func declaredDenials(fields []schema.Field, o schema.Object, prefix string) (found []denial) {
	for i := range fields {
		f := recordOf(&fields[i])
		path := prefix + fields[i].Name + "."
		for _, record := range recordsIn(o[fields[i].Name]) {
			for _, rule := range denialRules(f) {
				found = append(found, ruleDenials(rule, record, path)...)
			}
			found = append(found, declaredDenials(f.Fields, record, path)...)
		}
	}
	return found
}

// recordsIn returns a record, or the records of a list.
func recordsIn(v any) (records []schema.Object) {
	switch v := v.(type) {
	case schema.Object:
		records = append(records, v)
	case []any:
		for _, element := range v {
			records = append(records, recordsIn(element)...)
		}
	}
	return records
}

func ruleDenials(rule schema.Rule, record schema.Object, prefix string) (found []denial) {
	for _, clause := range rule.When {
		matches := slices.ContainsFunc(clause.Fields, func(name string) bool {
			value := record[name]
			return len(clause.Is) == 0 && value == true || slices.Contains(clause.Is, fmt.Sprint(value))
		})
		if matches == clause.Not {
			return nil
		}
	}
	for _, path := range rule.Fields {
		steps := strings.Split(path, ".")
		holders := []schema.Object{record}
		for _, step := range steps[:len(steps)-1] {
			var below []schema.Object
			for _, holder := range holders {
				below = append(below, recordsIn(holder[step])...)
			}
			holders = below
		}
		for _, holder := range holders {
			for _, target := range rule.Targets {
				found = append(found, listDenial(holder, steps[len(steps)-1], prefix+path, target))
			}
		}
	}
	return found
}

// listDenial follows a rename by adding the new name. The old one stays, because it may also mean something
// else, such as an ACL group. The new one comes next to it, because the order can be a precedence.
func listDenial(holder schema.Object, field, path, target string) denial {
	d := denial{path: path, target: target}
	values, _ := holder[field].([]any)
	for _, v := range values {
		d.names = append(d.names, fmt.Sprint(v))
	}
	d.follow = func(old, newName string) {
		list, _ := holder[field].([]any)
		holder[field] = slices.Insert(list, slices.Index(list, any(old))+1, any(newName))
	}
	return d
}

// conditionFields are the fields of a condition that hold names, each with its target.
var conditionFields = [][2]string{
	{"consumer.username", targetUsername},
	{"consumer.custom_id", targetCustomID},
	{"consumer_group.names", targetGroup},
	{"route.name", targetRoute},
	{"service.name", targetService},
}

const (
	literalPattern = `(?:"(?:[^"\\]|\\.)*"|'[^'\\]*')`
	fieldPattern   = `\b([a-z_]+(?:\.\w+)+)`
)

var (
	stringLiteral = regexp.MustCompile(literalPattern)
	// conditionToken matches a comparison of a field with whole names, or else a string, so that no comparison
	// is found inside of one. The group that matches is the field.
	conditionToken = regexp.MustCompile(
		fieldPattern + `\s*[=!]=\s*` + literalPattern +
			`|` + fieldPattern + `\s+in\s*\[(?:\s*` + literalPattern + `\s*,?)*\s*\]` +
			`|` + literalPattern + `\s*(?:[=!]=|in\s)\s*` + fieldPattern +
			`|` + literalPattern)
	// notNull matches the test that precedes a comparison of a nullable field.
	notNull = regexp.MustCompile(fieldPattern + `\s*[=!]=\s*null\b`)
)

// comparedField returns the field of a match of conditionToken, or "" for a string.
func comparedField(token string) string {
	return strings.Join(conditionToken.FindStringSubmatch(token)[1:], "")
}

func unquote(literal string) string {
	if text, err := strconv.Unquote(literal); err == nil {
		return text
	}
	return literal[1 : len(literal)-1]
}

func literalsIn(text string) (names []string) {
	for _, literal := range stringLiteral.FindAllString(text, -1) {
		names = append(names, unquote(literal))
	}
	return names
}

// conditionDenials returns the names by which a condition selects the requests of a plugin that can refuse them.
func conditionDenials(plugin schema.Object) (found []denial) {
	source := schema.GetString(plugin, fieldCondition)
	if source == "" || plugins.Bundled().Role(schema.GetString(plugin, "name")) == pdk.RoleOptional {
		return nil
	}
	hasNegation := strings.Contains(strings.ReplaceAll(source, "!=", ""), "!")
	compared := map[string][]string{}
	rest := conditionToken.ReplaceAllStringFunc(source, func(token string) string {
		field := comparedField(token)
		if field == "" {
			return token
		}
		// A name that is exempt from the plugin is no denial: after a rename, the plugin runs.
		if isExemption := strings.Contains(stringLiteral.ReplaceAllString(token, ""), "!="); !isExemption || hasNegation {
			compared[field] = append(compared[field], literalsIn(token)...)
		}
		return ""
	})
	rest = notNull.ReplaceAllString(rest, "")
	for _, f := range conditionFields {
		field, target := f[0], f[1]
		found = append(found, denial{path: fieldCondition, target: target, names: compared[field], follow: func(old, newName string) {
			plugin[fieldCondition] = renameInCondition(schema.GetString(plugin, fieldCondition), field, old, newName)
		}})
		if strings.Contains(rest, field) {
			found = append(found, denial{path: fieldCondition, target: target, names: literalsIn(rest), isPattern: true})
		}
	}
	return found
}

// renameInCondition replaces a name wherever it is compared with the field.
func renameInCondition(source, field, old, newName string) string {
	return conditionToken.ReplaceAllStringFunc(source, func(token string) string {
		if comparedField(token) != field {
			return token
		}
		return stringLiteral.ReplaceAllStringFunc(token, func(literal string) string {
			if unquote(literal) != old {
				return literal
			}
			return strconv.Quote(newName)
		})
	})
}
