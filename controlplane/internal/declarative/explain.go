package declarative

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// explain turns what is wrong with the document itself and the catalog's failures, if there
// are any, into an Error.
func (f *flat) explain(refused *catalog.ReplaceError, flatten bool) error {
	e := refuse(f.wrong)
	var failures []catalog.Failure
	if refused != nil {
		failures = refused.Failures
	}
	type explained struct {
		catalog.Failure
		shown
	}
	wanted := map[string]map[int]bool{}
	for _, failure := range failures {
		if wanted[failure.Kind] == nil {
			wanted[failure.Kind] = map[int]bool{}
		}
		wanted[failure.Kind][failure.Index] = true
	}
	found := map[string]map[int]declared{}
	for kind, indexes := range wanted {
		found[kind] = f.pick(kind, indexes)
	}
	list := make([]explained, len(failures))
	for i, failure := range failures {
		list[i] = explained{failure, f.of(failure, found[failure.Kind])}
	}
	sort.SliceStable(list, func(i, j int) bool { return list[i].order < list[j].order })
	judged := len(f.wrong) > 0 || slices.ContainsFunc(list, func(e explained) bool { _, ok := errors.AsType[*schema.Violation](e.Err); return ok })
	for _, failure := range list {
		def := f.s.names[failure.Kind]
		why, named := f.why(def, failure.Err, failure.shown)
		e.Lines = append(e.Lines, errorLines(failure.label(), why)...)
		switch {
		case flatten:
			e.Flattened = append(e.Flattened, flattened(def, failure.shown, why))
		case !named:
			putAt(e.Fields, failure.place, why)
		case !judged: // as in Kong, which looks at these when all else is right
			putAt(e.Fields, place{failure.Kind, failure.name(def)}, why)
		}
	}
	if f.faults > schema.MaxErrors || refused != nil && refused.Truncated {
		e.Fields["@entity"] = []any{schema.MsgMoreErrors}
		e.Lines = append(e.Lines, schema.MsgMoreErrors)
	}
	if flatten && e.Flattened == nil {
		e.Flattened = []any{}
	}
	return e
}

// shown is an entity as errors show it.
type shown struct {
	entity schema.Object // as it was taken
	given  schema.Object // without what nesting added
	place  place
	order  int
}

func (f *flat) of(failure catalog.Failure, found map[int]declared) shown {
	d, ok := found[failure.Index]
	if !ok {
		return shown{entity: failure.Entity, given: failure.Entity, place: place{failure.Kind}}
	}
	o, err := schema.DecodeObject(d.body)
	if err != nil {
		o = failure.Entity
	}
	given := o
	if d.added != "" {
		given = maps.Clone(o)
		for name := range strings.FieldsSeq(d.added) {
			delete(given, name)
		}
	}
	if wrong, ok := errors.AsType[*catalog.Error](failure.Err); ok && wrong.Code == catalog.CodeUniqueViolation && wrong.Fields["id"] != nil {
		given = maps.Clone(given)
		given["id"] = wrong.Fields["id"] // which the message names
	}
	return shown{entity: o, given: given, place: d.place, order: d.order}
}

// name is what errors of references call an entity.
func (d shown) name(def *entity.Def) string {
	for _, key := range []string{def.Schema.EndpointKey, "id"} {
		if text, ok := d.given[key].(string); ok {
			return schema.Shorten(text)
		}
	}
	index, _ := d.place[len(d.place)-1].(int)
	return strconv.Itoa(index + 1)
}

// why returns what is wrong with an entity: messages by field, some about all of it, or one.
// named tells that it is shown by the entity's name instead of its place.
func (f *flat) why(def *entity.Def, err error, d shown) (why any, named bool) {
	if v, ok := errors.AsType[*schema.Violation](err); ok {
		fields := schema.Clone(v.Fields)
		for name := range fields {
			if f.child(def, name, nil) != nil {
				fields[name] = "expected an array"
			}
		}
		return fields, false
	}
	wrong, ok := errors.AsType[*catalog.Error](err)
	if !ok {
		return err.Error(), false
	}
	switch wrong.Code {
	case catalog.CodeForeignUnresolved, catalog.CodeForeignKeyViolation:
		if messages := unresolved(def, wrong, d); messages != nil {
			return messages, true
		}
	case catalog.CodeUniqueViolation:
		for name := range wrong.Fields {
			named = len(wrong.Fields) == 1 && name != "id" && name != def.Schema.EndpointKey
		}
	}
	return schema.Shorten(wrong.Message), named
}

// unresolved lists the references that lead nowhere.
func unresolved(def *entity.Def, wrong *catalog.Error, d shown) []any {
	var messages []any
	for i := range def.Schema.Fields {
		fd := &def.Schema.Fields[i]
		if wrong.Fields[fd.Name] == nil {
			continue
		}
		target, isText := d.entity[fd.Name].(string)
		if !isText {
			b, _ := schema.EncodeJSON(d.entity[fd.Name]) // it was JSON
			target = string(b)
		}
		messages = append(messages, fmt.Sprintf("invalid reference '%s: %s' (no such entry in '%s')", fd.Name, schema.Shorten(target), fd.Reference))
	}
	return messages
}

// flattened is one entity of the list.
func flattened(def *entity.Def, d shown, why any) schema.Object {
	entity := maps.Clone(d.given)
	for i := range def.Schema.Fields {
		fd := &def.Schema.Fields[i]
		ref, ok := entity[fd.Name].(schema.Object)
		switch {
		case fd.Type != schema.Foreign || !ok:
		case isID(ref["id"]):
			entity[fd.Name] = schema.Object{"id": ref["id"]}
		default:
			delete(entity, fd.Name)
		}
	}
	out := schema.Object{"entity": entity, "entity_type": strings.TrimSuffix(def.Kind(), "s"), "errors": reasons(why)}
	if name, _ := entity["name"].(string); name != "" {
		out["entity_name"] = name
	}
	if isID(entity["id"]) {
		out["entity_id"] = entity["id"]
	}
	tags, ok := entity["tags"].([]any)
	if ok && !slices.ContainsFunc(tags, func(tag any) bool { _, isText := tag.(string); return !isText }) {
		out["entity_tags"] = tags
	}
	return out
}

// isID tells whether a value is a UUID.
func isID(v any) bool {
	text, _ := v.(string)
	_, err := uuid.Parse(text)
	return err == nil && len(text) == 36
}

// reasons lists messages with their fields.
func reasons(why any) []any {
	switch messages := why.(type) {
	case string:
		why = schema.Object{"@entity": []any{messages}}
	case []any:
		why = schema.Object{"@entity": messages}
	}
	var out []any
	var walk func(path string, why any)
	walk = func(path string, why any) {
		switch why := why.(type) {
		case nil:
		case schema.Object:
			for _, name := range slices.Sorted(maps.Keys(why)) {
				if name == "@entity" {
					list, _ := why[name].([]any)
					for _, m := range list {
						out = append(out, schema.Object{"type": "entity", "message": m})
					}
					continue
				}
				walk(join(path, name), why[name])
			}
		case []any:
			for i, e := range why {
				walk(join(path, strconv.Itoa(i+1)), e)
			}
		default:
			out = append(out, schema.Object{"type": "field", "field": path, "message": why})
		}
	}
	walk("", why)
	return out
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
