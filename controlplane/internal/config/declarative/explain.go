package declarative

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// buildError combines the document's structural errors and the catalog's failures, if any, into an Error.
func (f *flattener) buildError(rejected *bulk.ReplaceError, flatten bool) error {
	e := newError(f.errs)
	for i, line := range e.Lines {
		if name, ok := strings.CutSuffix(line, unknownFieldSuffix); ok {
			e.Lines[i] += f.suggestTopLevel(name)
		}
	}

	var failures []bulk.Failure
	if rejected != nil {
		failures = rejected.Failures
	}
	type explained struct {
		bulk.Failure
		errorEntity
	}

	wanted := map[string]map[int]bool{}
	for _, failure := range failures {
		if wanted[failure.Kind] == nil {
			wanted[failure.Kind] = map[int]bool{}
		}
		wanted[failure.Kind][failure.Index] = true
	}
	found := map[string]map[int]flatEntity{}
	for kind, indexes := range wanted {
		found[kind] = f.entitiesAt(kind, indexes)
	}

	list := make([]explained, len(failures))
	for i, failure := range failures {
		list[i] = explained{failure, f.describeFailure(failure, found[failure.Kind])}
	}
	sort.SliceStable(list, func(i, j int) bool { return list[i].order < list[j].order })

	hasViolations := len(f.errs) > 0 || slices.ContainsFunc(list, func(e explained) bool { _, ok := errors.AsType[*schema.Violation](e.Err); return ok })
	for _, failure := range list {
		def := f.s.names[failure.Kind]
		masked := reject.Mask(failure.Err, def.Schema, f.s.o.Plugins, failure.Entity)
		errs, named := f.entityErrors(def, masked, failure.errorEntity)

		lines := errorLines(failure.label(), errs)
		if text := describeDuplicate(def, masked, failure.errorEntity); text != "" {
			lines = errorLines(failure.label(), text)
		}
		for _, line := range lines {
			e.Lines = append(e.Lines, f.suggestInEntity(line, def, failure.errorEntity))
		}
		e.addHints(def, failure.errorEntity)

		switch {
		case flatten:
			e.Flattened = append(e.Flattened, flattenedError(def, failure.errorEntity, errs))
		case !named:
			putErrorAt(e.Fields, failure.path, errs)
		case !hasViolations: // like Kong, report reference and uniqueness errors only if there are no others
			putErrorAt(e.Fields, docPath{failure.Kind, failure.name(def)}, errs)
		}
	}

	f.nameOwners(e.Lines)
	if f.errorCount > schema.MaxErrors || (rejected != nil && rejected.Truncated) {
		putErrorAt(e.Fields, docPath{"@entity"}, []any{schema.MsgMoreErrors})
		e.Lines = append(e.Lines, schema.MsgMoreErrors)
	}
	if flatten && e.Flattened == nil {
		e.Flattened = []any{}
	}
	return e
}

// errorEntity is an entity as it is reported in errors.
type errorEntity struct {
	entity schema.Object // as passed to the catalog
	given  schema.Object // without the fields added by nesting
	shown  schema.Object // given with its secrets masked, for messages
	path   docPath
	order  int
}

func (f *flattener) describeFailure(failure bulk.Failure, found map[int]flatEntity) errorEntity {
	d := findFailure(failure, found)
	if def := f.s.o.Kinds.ByKind(failure.Kind); def != nil {
		d.shown, _ = mask.Entity(def.Schema, d.given)
	}
	return d
}

func findFailure(failure bulk.Failure, found map[int]flatEntity) errorEntity {
	d, ok := found[failure.Index]
	if !ok {
		return errorEntity{entity: failure.Entity, given: failure.Entity, path: docPath{failure.Kind}}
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

	if cause, ok := errors.AsType[*reject.Error](failure.Err); ok && cause.Code == reject.CodeUniqueViolation && cause.Fields["id"] != nil {
		given = maps.Clone(given)
		given["id"] = cause.Fields["id"] // the error message mentions the ID
	}
	return errorEntity{entity: o, given: given, path: d.path, order: d.order}
}

// name returns the entity's name for reference errors, or its position if the name is secret.
func (d errorEntity) name(def *entity.Def) string {
	for _, key := range []string{def.Schema.EndpointKey, "id"} {
		if text, ok := d.shown[key].(string); ok && text != mask.Placeholder {
			return schema.Shorten(text)
		}
	}
	index, _ := d.path[len(d.path)-1].(int)
	return strconv.Itoa(index + 1)
}

// entityErrors returns an entity's errors: an object of messages by field, a list of entity-level messages,
// or a single message. named means that they are reported under the entity's name instead of its path.
func (f *flattener) entityErrors(def *entity.Def, err error, d errorEntity) (errs any, named bool) {
	if v, ok := errors.AsType[*schema.Violation](err); ok {
		fields := schema.Clone(v.Fields)
		for name := range fields {
			if f.childKind(def, name, nil) != nil {
				fields[name] = "expected an array"
			}
		}
		return fields, false
	}

	cause, ok := errors.AsType[*reject.Error](err)
	if !ok {
		return err.Error(), false
	}

	switch cause.Code {
	case reject.CodeForeignUnresolved, reject.CodeForeignKeyViolation:
		if messages := unresolvedMessages(def, cause, d); messages != nil {
			return messages, true
		}
	case reject.CodeUniqueViolation:
		for name := range cause.Fields {
			named = len(cause.Fields) == 1 && name != "id" && name != def.Schema.EndpointKey
		}
	}
	return schema.Shorten(cause.Message), named
}

// unresolvedMessages returns a message for each unresolved reference.
func unresolvedMessages(def *entity.Def, cause *reject.Error, d errorEntity) []any {
	var messages []any
	for i := range def.Schema.Fields {
		fd := &def.Schema.Fields[i]
		if cause.Fields[fd.Name] == nil {
			continue
		}
		target, isText := d.entity[fd.Name].(string)
		if !isText {
			b, _ := schema.EncodeJSON(d.entity[fd.Name]) // it was decoded from JSON
			target = string(b)
		}
		messages = append(messages, fmt.Sprintf("invalid reference '%s: %s' (no such entry in '%s')", fd.Name, schema.Shorten(target), fd.Reference))
	}
	return messages
}

// flattenedError returns the flattened_errors entry for one entity.
func flattenedError(def *entity.Def, d errorEntity, errs any) schema.Object {
	entity := maps.Clone(d.given)
	for i := range def.Schema.Fields {
		fd := &def.Schema.Fields[i]
		ref, ok := entity[fd.Name].(schema.Object)
		if fd.Type != schema.Foreign || !ok {
			continue
		}
		if isID(ref["id"]) {
			entity[fd.Name] = schema.Object{"id": ref["id"]}
		} else {
			delete(entity, fd.Name)
		}
	}

	out := schema.Object{"entity": entity, "entity_type": strings.TrimSuffix(def.Kind(), "s"), "errors": flattenMessages(errs)}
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

// isID reports whether a value is a UUID.
func isID(v any) bool {
	text, _ := v.(string)
	return uuids.IsValid(text)
}

// flattenMessages converts nested messages to a list of field and entity errors.
func flattenMessages(errs any) []any {
	switch messages := errs.(type) {
	case string:
		errs = schema.Object{"@entity": []any{messages}}
	case []any:
		errs = schema.Object{"@entity": messages}
	}

	var out []any
	var walk func(path string, errs any)
	walk = func(path string, errs any) {
		switch errs := errs.(type) {
		case nil:
		case schema.Object:
			for _, name := range slices.Sorted(maps.Keys(errs)) {
				if name == "@entity" {
					list, _ := errs[name].([]any)
					for _, m := range list {
						out = append(out, schema.Object{"type": "entity", "message": m})
					}
					continue
				}
				walk(joinPath(path, name), errs[name])
			}
		case []any:
			for i, e := range errs {
				walk(joinPath(path, strconv.Itoa(i+1)), e)
			}
		default:
			out = append(out, schema.Object{"type": "field", "field": path, "message": errs})
		}
	}

	walk("", errs)
	return out
}

func joinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
