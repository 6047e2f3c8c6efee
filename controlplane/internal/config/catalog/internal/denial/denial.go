// Package denial finds the names by which plugins deny requests, and keeps those denials in force when the named
// entities are renamed.
package denial

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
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
}

// Rules tells which plugin entities deny requests.
type Rules struct {
	Kinds *model.Kinds
	// CanRefuse reports whether a plugin can deny a request. If it is nil, all can.
	CanRefuse func(plugin string) bool
}

// IsGuard reports whether a plugin is enforced, and can refuse requests.
func (r Rules) IsGuard(plugin schema.Object) bool {
	return isEnforced(plugin) && r.canRefuse(plugin)
}

func (r Rules) canRefuse(plugin schema.Object) bool {
	return r.CanRefuse == nil || r.CanRefuse(schema.GetString(plugin, "name"))
}

func isEnforced(plugin schema.Object) bool {
	return plugin != nil && plugin["enabled"] != false && plugin["log_only"] != true
}

// Names returns the names of the entities by which a plugin denies or limits requests.
func (r Rules) Names(plugin schema.Object) (names []string) {
	for _, d := range r.denialsOf(plugin) {
		names = append(names, d.names...)
	}
	return names
}

// denialsOf returns the denials of a plugin. Their follow functions modify it.
func (r Rules) denialsOf(plugin schema.Object) []denial {
	found := declaredDenials(r.Kinds.ByName[model.Plugins].Schema.FieldsOf(plugin), plugin, "")
	if !r.canRefuse(plugin) {
		return found
	}
	return append(found, conditionDenials(plugin)...)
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
			if len(clause.Is) == 0 {
				return value == true
			}
			return slices.Contains(clause.Is, fmt.Sprint(value))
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

// stringLiteral matches a string in either language of conditions.
var stringLiteral = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^'\\]*'`)

// conditionDenials treats each string of a condition as a name, if the condition reads such names. It never
// edits the condition, and does not tell whether a name selects or exempts requests.
func conditionDenials(plugin schema.Object) (found []denial) {
	source := schema.GetString(plugin, fieldCondition)
	var names []string
	for _, literal := range stringLiteral.FindAllString(source, -1) {
		name, err := strconv.Unquote(literal)
		if err != nil {
			name = literal[1 : len(literal)-1]
		}
		names = append(names, name)
	}
	for _, f := range conditionFields {
		if field, target := f[0], f[1]; strings.Contains(source, field) {
			found = append(found, denial{path: fieldCondition, target: target, names: names})
		}
	}
	return found
}
