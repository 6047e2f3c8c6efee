package schema

import (
	"cmp"
	"path"
	"slices"
)

// Descriptions maps dotted field paths to descriptions. A * matches any text; patterns must not
// overlap. The members of a list of records have the path of the list as their prefix.
type Descriptions map[string]string

var commonDescriptions = Descriptions{
	"id":         "Unique ID.",
	"created_at": "Creation time, in Unix seconds.",
	"updated_at": "Time of the last update, in Unix seconds.",
	"tags":       "Labels for grouping and filtering.",
}

// Describe fills in the missing field descriptions of s, including those of the fields that most
// entities share, and returns s. Call it before the schema's first use.
func Describe(d Descriptions, s *Schema) *Schema {
	s.Fields = d.apply("", s.Fields)
	return s
}

// apply returns a copy, because schemas share fields.
func (d Descriptions) apply(prefix string, fields []Field) []Field {
	fields = slices.Clone(fields)
	for i := range fields {
		f := &fields[i]
		name := prefix + f.Name
		f.Description = cmp.Or(f.Description, d.find(name), commonDescriptions[name])
		f.Fields = d.apply(name+".", f.Fields)
		if f.Elements != nil {
			f.Elements = new(*f.Elements)
			f.Elements.Fields = d.apply(name+".", f.Elements.Fields)
		}
	}
	return fields
}

func (d Descriptions) find(name string) string {
	if text, ok := d[name]; ok {
		return text
	}
	for pattern, text := range d {
		if ok, _ := path.Match(pattern, name); ok {
			return text
		}
	}
	return ""
}
