// Package hint says what to write in place of a refused value. Validation errors keep Kong's texts, so hints
// travel beside them.
package hint

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Max bounds the hints of one response.
const Max = 8

// QuoteBoolean is the advice for a boolean in the place of a string.
const QuoteBoolean = "put it in quotes, because YAML reads a bare yes, no, on, off, true or false as a boolean"

// Hint is advice about one field. It quotes no text of the input, which can be secret.
type Hint struct {
	// Path is as in a validation error: indexes count from 1, and the keys of maps are left out.
	Path string
	Text string
}

func (h Hint) String() string { return h.Path + ": " + h.Text }

// For returns the hints about the input of a refused write. stored is the entity that it updates, or nil.
func For(s *schema.Schema, in, stored schema.Object) []Hint {
	named := in
	if in[s.SubschemaKey] == nil {
		named = stored
	}
	root := schema.Field{Fields: s.FieldsOf(named), Shorthands: s.Shorthands}
	if s.TTL {
		root.Fields = append(slices.Clip(root.Fields), schema.Field{Name: "ttl", Type: schema.Integer, Description: "Seconds until it expires."})
	}
	var found hints
	found.walkRecord(&root, in, "")
	return found
}

type hints []Hint

func (h *hints) walkRecord(record *schema.Field, o schema.Object, prefix string) {
	for i := range record.Fields {
		f := &record.Fields[i]
		h.walk(f, f.Description, o[f.Name], prefix+f.Name)
		h.findDottedMember(f, o, prefix)
		h.findNestedSibling(record, f, o, prefix)
	}
	for i := range record.Shorthands {
		f := &record.Shorthands[i].Field
		h.walk(f, f.Description, o[f.Name], prefix+f.Name)
	}
}

// findDottedMember adds a hint if o has a member of the record f under a dotted key, as in a form: "config.minute".
func (h *hints) findDottedMember(f *schema.Field, o schema.Object, prefix string) {
	for i := range f.Fields {
		member := f.Fields[i].Name
		if dotted := f.Name + "." + member; o[dotted] != nil && len(*h) < Max {
			*h = append(*h, Hint{prefix + dotted, "nest it, as in " + f.Name + ": {" + member + ": ...}"})
		}
	}
}

// findNestedSibling adds a hint if o has a field of record one level too deep, inside the sibling field f.
func (h *hints) findNestedSibling(record, f *schema.Field, o schema.Object, prefix string) {
	nested, _ := o[f.Name].(schema.Object)
	if len(f.Fields) == 0 {
		return
	}
	for i := range record.Fields {
		name := record.Fields[i].Name
		if nested[name] != nil && name != f.Name && !hasMember(f, name) && len(*h) < Max {
			*h = append(*h, Hint{prefix + f.Name + "." + name, "a field of this name belongs beside " + f.Name + ", not in it"})
		}
	}
}

func hasMember(record *schema.Field, name string) bool {
	return slices.ContainsFunc(record.Fields, func(f schema.Field) bool { return f.Name == name }) ||
		slices.ContainsFunc(record.Shorthands, func(s schema.Shorthand) bool { return s.Field.Name == name })
}

// walk visits a value. The elements of a container have its description.
func (h *hints) walk(f *schema.Field, description string, value any, path string) {
	if f == nil || len(*h) == Max {
		return
	}

	isForbiddenScope := f.Type == schema.Foreign && f.Eq != nil
	if isForbiddenScope && value != nil {
		*h = append(*h, Hint{path, "this plugin cannot be scoped to a " + f.Name + "; give it another scope, or none"})
		return
	}

	switch v := value.(type) {
	case schema.Object:
		if f.Type == schema.String {
			*h = append(*h, Hint{path, `this is a map; write it as a string in quotes, such as "NAME:VALUE"`})
		}
		h.walkRecord(f, v, path+".")
		for _, key := range slices.Sorted(maps.Keys(v)) {
			h.walk(f.Values, description, v[key], path)
		}
	case []any:
		if f.Type == schema.Map && len(v) > 0 {
			*h = append(*h, Hint{path, "this is a list; write a map, as in {NAME: ...}"})
		}
		for i, element := range v {
			h.walk(f.Elements, description, element, path+"."+strconv.Itoa(i+1))
		}
	case bool:
		if f.Type == schema.String || f.Type == schema.Foreign {
			*h = append(*h, Hint{path, QuoteBoolean})
		}
	case string:
		if text := forString(f, description, v); text != "" {
			*h = append(*h, Hint{path, text})
		}
	}
}

// The values of Field.CheckName for URLs and for hosts.
var (
	urlChecks  = []string{"url", "redirect_uri"}
	hostChecks = []string{"host", "host_with_optional_port", "wildcard_host", "sni", "target"}
)

// unixSocket matches the ways in which nginx, Docker, gRPC and HTTP clients write the address of a Unix socket.
var unixSocket = regexp.MustCompile(`^(\w+://)?unix:/|^\w+\+unix:|^/.*\.sock(et)?$`)

// forString returns "" unless the field cannot take the value.
func forString(f *schema.Field, description, value string) string {
	hasScheme := strings.Contains(value, "://")
	wantsURL := slices.Contains(urlChecks, f.CheckName) || f.Name == "url"
	wantsHost := slices.Contains(hostChecks, f.CheckName)
	switch {
	case value == "", schema.IsReference(value):
		return ""
	case f.Type == schema.Integer, f.Type == schema.Number:
		return forNumber(f.Type, description, value)
	case (wantsURL || wantsHost) && unixSocket.MatchString(value):
		return "Unix sockets are not supported here; have the server listen on a TCP port"
	case wantsURL && !hasScheme:
		return "write a URL that starts with its scheme, such as http://HOST:PORT"
	case wantsHost && hasScheme:
		return "write the host without a scheme or path"
	case pemdata.IsEncrypted(value):
		return pemdata.ErrEncrypted.Error()
	}

	return forWrongCase(f, value)
}

// httpMethods are the standard methods. A hint names no others, because it quotes no input.
var httpMethods = []any{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT", "QUERY"}

// forWrongCase returns the hint for a method or another choice that is valid in another case.
func forWrongCase(f *schema.Field, value string) string {
	choices := slices.Concat(f.OneOf, f.OneOfExtra)
	isMethod := f.Match == schema.HTTPMethod().Match
	if isMethod {
		choices = httpMethods
	}
	if slices.Contains(choices, any(value)) {
		return ""
	}

	for _, choice := range choices {
		if text, _ := choice.(string); strings.EqualFold(text, value) {
			return "write " + text
		}
	}
	if isMethod && value != strings.ToUpper(value) {
		return "write the method in upper case, such as GET"
	}
	return ""
}
