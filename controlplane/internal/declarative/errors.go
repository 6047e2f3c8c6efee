package declarative

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Error says what is wrong with a document.
type Error struct {
	// Fields mirror the document: what is wrong is where it is wrong.
	Fields schema.Object
	// Flattened lists what is wrong entity by entity; nil when that was not asked for.
	Flattened []any
	// Lines has one line for each error, with entity and field, for the command line.
	Lines []string
}

func refuse(fields schema.Object) *Error {
	return &Error{Fields: fields, Lines: errorLines("", fields)}
}

func (e *Error) Error() string {
	var b strings.Builder
	show(&b, e.Fields)
	return "declarative config is invalid: " + b.String()
}

// Body is what POST /config answers, with 400.
func (e *Error) Body() any {
	body := schema.Object{"code": int64(catalog.CodeInvalidDeclarative), "name": "invalid declarative configuration", "message": e.Error(), "fields": e.Fields}
	if e.Flattened != nil {
		body["flattened_errors"] = e.Flattened
	}
	return body
}

// show writes what is wrong as clients know it: {services={{host="required"}}}.
func show(b *strings.Builder, v any) {
	switch v := v.(type) {
	case schema.Object:
		b.WriteByte('{')
		names := slices.Sorted(maps.Keys(v))
		for i, name := range names {
			if i > 0 {
				b.WriteByte(',')
			}
			if !identifier.MatchString(name) {
				name = "[" + quoted(name) + "]"
			}
			b.WriteString(name + "=")
			show(b, v[names[i]])
		}
		b.WriteByte('}')
	case []any:
		b.WriteByte('{')
		first, gap := true, false
		for i, e := range v {
			if e == nil {
				gap = true
				continue
			}
			if !first {
				b.WriteByte(',')
			}
			if first = false; gap {
				b.WriteString("[" + strconv.Itoa(i+1) + "]=")
			}
			show(b, e)
		}
		b.WriteByte('}')
	case string:
		b.WriteString(quoted(v))
	default:
		_, _ = fmt.Fprint(b, v)
	}
}

// identifier is a key that stands without quotes.
var identifier = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", `\r`)

// quoted writes a text as Lua does, one of several lines between brackets.
func quoted(s string) string {
	if strings.Contains(s, "\n") && !strings.Contains(s, "\r") {
		return "[[" + s + "]]"
	}
	return `"` + escapes.Replace(s) + `"`
}

// maxPadding bounds the nulls that stand for valid entities in a list of errors. Beyond it the
// list becomes an object keyed by position.
const maxPadding = 1000

// putAt puts a message, or joins messages by field, at a place.
func putAt(into schema.Object, at place, message any) {
	name, _ := at[0].(string)
	if len(at) == 1 {
		into[name] = joined(into[name], message)
		return
	}
	index, isIndex := at[1].(int)
	if !isIndex {
		below, ok := into[name].(schema.Object)
		if !ok {
			below = schema.Object{}
			into[name] = below
		}
		putAt(below, at[1:], message)
		return
	}
	list, _ := into[name].([]any)
	if sparse, ok := into[name].(schema.Object); ok || index >= maxPadding {
		if !ok {
			sparse = schema.Object{}
			for i, e := range list {
				if e != nil {
					sparse[strconv.Itoa(i+1)] = e
				}
			}
			into[name] = sparse
		}
		putAt(sparse, append(place{strconv.Itoa(index + 1)}, at[2:]...), message)
		return
	}
	for len(list) <= index {
		list = append(list, nil)
	}
	into[name] = list
	if len(at) == 2 {
		list[index] = joined(list[index], message)
		return
	}
	below, ok := list[index].(schema.Object)
	if !ok {
		below = schema.Object{}
		list[index] = below
	}
	putAt(below, at[2:], message)
}

func joined(old, message any) any {
	a, isA := old.(schema.Object)
	b, isB := message.(schema.Object)
	if isA && isB {
		maps.Copy(a, b)
		return a
	}
	if old != nil && isA {
		return old
	}
	return message
}

// String returns a place as in "services[3].routes[1]", counting from 1.
func (p place) String() string {
	out := ""
	for _, step := range p {
		if index, ok := step.(int); ok {
			out += "[" + strconv.Itoa(index+1) + "]"
		} else {
			out = join(out, fmt.Sprint(step))
		}
	}
	return out
}

// errorLines returns "prefix field: message" for each message, without line breaks.
func errorLines(prefix string, why any) (lines []string) {
	for _, r := range reasons(why) {
		reason, _ := r.(schema.Object)
		line := prefix
		if field, ok := reason["field"].(string); ok {
			line += field + ": "
		}
		lines = append(lines, strings.Join(strings.Fields(line+fmt.Sprint(reason["message"])), " "))
	}
	return lines
}

// label names an entity by place and name. It never shows a credential.
func (d shown) label() string {
	for _, field := range []string{"name", "username", "target"} {
		if name, ok := d.given[field].(string); ok {
			return fmt.Sprintf("%s %.100q: ", d.place, name)
		}
	}
	return d.place.String() + ": "
}
