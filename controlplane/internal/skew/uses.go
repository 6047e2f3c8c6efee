package skew

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Use is an entity that needs terms which a node lacks.
type Use struct {
	Kind, ID, Name, Workspace string
	// Terms is sorted.
	Terms []string
}

// affects reports whether a node lacks a kind or anything in it.
func (l Lacks) affects(kind string) bool {
	i, _ := slices.BinarySearch(l, kind)
	return i < len(l) && strings.HasPrefix(l[i], kind)
}

// Find returns which of the lacking terms a stored entity uses. A field that is empty or has its default
// is not used, nor is anything in a disabled entity of a known kind.
func (c *Checker) Find(lacks Lacks, kind, id string, body []byte) Use {
	def := c.kinds.ByKind(kind)
	if def == nil || body == nil || !lacks.affects(kind) {
		return Use{}
	}
	o, _ := schema.DecodeObject(body) // nodes report an entity that they cannot decode
	name := schema.GetString(o, "name")
	w := walker{lacks: lacks}
	w.visit(kind)
	if o["enabled"] != false {
		w.record(kind, def.Schema.Fields, o)
		if def.Schema.SubschemaKey == "name" {
			w.visit(kind + ":" + name)
			if sub, found := def.Schema.Subschema(name); found {
				w.record(kind+":"+name, sub.Fields, o)
			}
		}
	}
	slices.Sort(w.found)
	return Use{Kind: kind, ID: id, Name: name, Workspace: schema.GetString(o, schema.WorkspaceID), Terms: slices.Compact(w.found)}
}

// walker collects the lacking terms of an entity.
type walker struct {
	lacks Lacks
	found []string
}

func (w *walker) visit(term string) {
	if w.lacks.Has(term) {
		w.found = append(w.found, term)
	}
}

func (w *walker) record(term string, fields []schema.Field, o schema.Object) {
	for i := range fields {
		f := &fields[i]
		path := term + "." + f.Name
		if w.lacks.affects(path) && isSet(f, o[f.Name]) {
			w.visit(path)
			w.value(path, f, o[f.Name])
		}
	}
}

func (w *walker) value(term string, f *schema.Field, value any) {
	if f == nil {
		return
	}
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			w.value(term, f.Elements, element)
		}
	case schema.Object:
		w.record(term, f.Fields, value)
		for _, member := range value {
			w.value(term, f.Values, member)
		}
	default:
		w.visit(fmt.Sprint(term, "=", value))
	}
}

// isSet reports whether a value asks for something other than the field's default.
func isSet(f *schema.Field, value any) bool {
	if value == nil {
		return false
	}
	if o, isObject := value.(schema.Object); isObject && len(f.Fields) > 0 {
		// The presence of an optional record can be a setting, such as a redirect with default values.
		optional := !f.Required && f.Default == nil && !f.Extra
		return optional || slices.ContainsFunc(f.Fields, func(member schema.Field) bool { return isSet(&member, o[member.Name]) })
	}
	given, _ := schema.EncodeJSON(value)        // it was decoded from JSON
	standard, _ := schema.EncodeJSON(f.Default) // schema.Null does not encode
	if cmp.Or(string(standard), "null") == "null" {
		return string(given) != "[]" && string(given) != "{}"
	}
	return !bytes.Equal(given, standard)
}
