package declarative

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Error describes the problems of a rejected document.
type Error struct {
	// Fields mirrors the document's structure, with each message at the position of its problem.
	Fields schema.Object
	// Flattened lists the errors per entity; nil unless requested.
	Flattened []any
	// Lines has one line for each error, with entity and field, for the command line.
	Lines []string
	// Hints say what to write instead. Lines include them.
	Hints []string
}

func newError(fields schema.Object) *Error {
	return &Error{Fields: fields, Lines: errorLines("", fields)}
}

func (e *Error) Error() string {
	var b strings.Builder
	writeLuaTable(&b, e.Fields)
	return "declarative config is invalid: " + b.String()
}

// Body returns the body of the 400 response to POST /config.
func (e *Error) Body() any {
	body := schema.Object{"code": int64(reject.CodeInvalidDeclarative), "name": "invalid declarative configuration", "message": e.Error(), "fields": e.Fields}
	if e.Flattened != nil {
		body["flattened_errors"] = e.Flattened
	}
	if e.Hints != nil {
		body["hints"] = e.Hints
	}
	return body
}

// writeLuaTable formats errors as a Lua table, as Kong does: {services={{host="required"}}}.
func writeLuaTable(b *strings.Builder, v any) {
	switch v := v.(type) {
	case schema.Object:
		b.WriteByte('{')

		names := slices.Sorted(maps.Keys(v))
		for i, name := range names {
			if i > 0 {
				b.WriteByte(',')
			}
			if !identifier.MatchString(name) {
				name = "[" + luaQuote(name) + "]"
			}
			b.WriteString(name + "=")
			writeLuaTable(b, v[names[i]])
		}

		b.WriteByte('}')
	case []any:
		b.WriteByte('{')

		first := true
		gap := false
		for i, e := range v {
			if e == nil {
				gap = true
				continue
			}
			if !first {
				b.WriteByte(',')
			}
			first = false
			if gap {
				b.WriteString("[" + strconv.Itoa(i+1) + "]=")
			}
			writeLuaTable(b, e)
		}

		b.WriteByte('}')
	case string:
		b.WriteString(luaQuote(v))
	default:
		_, _ = fmt.Fprint(b, v)
	}
}

// identifier matches the keys that need no quotes.
var identifier = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

var luaEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", `\r`)

// luaQuote quotes a string as a Lua literal, with long brackets if it has several lines.
func luaQuote(s string) string {
	if strings.Contains(s, "\n") && !strings.Contains(s, "\r") {
		return "[[" + s + "]]"
	}
	return `"` + luaEscaper.Replace(s) + `"`
}

// maxPaddedErrorListLen limits the length of an error list, in which valid entities appear as null. A longer list
// becomes an object keyed by index.
const maxPaddedErrorListLen = 1000

// putErrorAt stores a message at a path in an error tree, and keeps the messages along that path.
func putErrorAt(into schema.Object, at docPath, message any) {
	name, _ := at[0].(string)
	if len(at) == 1 {
		into[name] = mergeMessages(into[name], message)
		return
	}

	index, isIndex := at[1].(int)
	if _, sparse := into[name].(schema.Object); !isIndex || sparse || index >= maxPaddedErrorListLen {
		child := asErrorObject(into[name])
		rest := at[1:]
		if isIndex {
			rest = append(docPath{strconv.Itoa(index + 1)}, at[2:]...)
		}
		into[name] = child
		putErrorAt(child, rest, message)
		return
	}

	list, _ := into[name].([]any)
	for len(list) <= index {
		list = append(list, nil)
	}

	into[name] = list
	if len(at) == 2 {
		list[index] = mergeMessages(list[index], message)
		return
	}

	child := asErrorObject(list[index])
	list[index] = child
	putErrorAt(child, at[2:], message)
}

// asErrorObject converts a node of an error tree to an object, so that other errors fit beside its own.
// A message moves below "@entity", and a list is keyed by index.
func asErrorObject(node any) schema.Object {
	o := schema.Object{}
	switch node := node.(type) {
	case schema.Object:
		return node
	case string:
		o["@entity"] = []any{node}
	case []any:
		for i, e := range node {
			if e != nil {
				o[strconv.Itoa(i+1)] = e
			}
		}
	}
	return o
}

// mergeMessages combines two nodes at one position of an error tree. Several messages become a list.
func mergeMessages(old, added any) any {
	if text, ok := old.(string); old == nil || (ok && text == added) {
		return added
	}
	_, oldHasFields := old.(schema.Object)
	_, addedHasFields := added.(schema.Object)
	if !oldHasFields && !addedHasFields {
		return slices.Concat(asMessageList(old), asMessageList(added))
	}
	fields := asErrorObject(old)
	for name, node := range asErrorObject(added) {
		fields[name] = mergeMessages(fields[name], node)
	}
	return fields
}

func asMessageList(node any) []any {
	if list, ok := node.([]any); ok {
		return list
	}
	return []any{node}
}

// String formats a path as in "services[3].routes[1]", counting from 1.
func (p docPath) String() string {
	out := ""
	for _, step := range p {
		if index, ok := step.(int); ok {
			out += "[" + strconv.Itoa(index+1) + "]"
		} else {
			out = joinPath(out, fmt.Sprint(step))
		}
	}
	return out
}

// errorLines returns "prefix field: message" for each message, without line breaks.
func errorLines(prefix string, errs any) (lines []string) {
	for _, r := range flattenMessages(errs) {
		reason, _ := r.(schema.Object)
		line := prefix
		if field, ok := reason["field"].(string); ok {
			line += field + ": "
		}
		lines = append(lines, strings.Join(strings.Fields(line+fmt.Sprint(reason["message"])), " "))
	}
	return lines
}

// label identifies an entity by path and name. It never shows a credential.
func (d errorEntity) label() string {
	if name := nameOf(d.shown); name != "" {
		return fmt.Sprintf("%s %.100q: ", d.path, name)
	}
	return d.path.String() + ": "
}
