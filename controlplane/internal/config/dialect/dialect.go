// Package dialect presents the entities as a Kong version after 3.9 does, for the setting kong_version.
//
// A dialect derives schemas for input and output, and never changes what a stored entity means. Data
// planes therefore know nothing of it, and it can be switched on and off at any time.
package dialect

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Dialect lists how a version of Kong Enterprise differs from Kong 3.9. A nil Dialect is Kong 3.9.
//
// A path is the name of a schema, followed by field names, with dots between them.
type Dialect struct {
	version string
	// defaults holds the changed defaults by path. They are stored in each entity that gets them.
	defaults map[string]any
	// unset holds, by path, how the version shows an Extra field that is not set.
	unset map[string]any
	// required lists the paths of the unset records that the version shows with their defaults, not as null.
	required []string
	// has reports whether the version has the Extra field at a path.
	has func(path string) bool

	// derived holds a *derivedSchema for each name and direction. The configuration can define a plugin anew, which replaces its entry.
	derived sync.Map
}

// derivation identifies a derived schema.
type derivation struct {
	from          *schema.Schema
	input, output bool
}

// Of returns the dialect for a value of kong_version.
func Of(setting string) *Dialect {
	if setting == "3.15" {
		return All()[1]
	}
	return nil
}

// All returns the dialect of each value of kong_version, oldest first.
var All = sync.OnceValue(func() []*Dialect { return []*Dialect{nil, kong315()} })

// Version returns the version that clients are told.
func (d *Dialect) Version() string {
	if d == nil {
		return version.Kong
	}
	return d.version
}

// Edition returns the edition that clients are told.
func (d *Dialect) Edition() string {
	if d == nil {
		return "community"
	}
	return "enterprise"
}

// Input returns the schema that validates a write. An update gets no new defaults, because it must not
// change what it does not name.
func (d *Dialect) Input(s *schema.Schema, op schema.Op) *schema.Schema {
	if op == schema.Update {
		return s
	}
	return d.derive(derivation{from: s, input: true})
}

// Output returns the schema that renders stored entities.
func (d *Dialect) Output(s *schema.Schema) *schema.Schema {
	return d.derive(derivation{from: s, output: true})
}

// Published returns the schema that /schemas shows.
func (d *Dialect) Published(s *schema.Schema) *schema.Schema {
	return d.derive(derivation{from: s, input: true, output: true})
}

func (d *Dialect) derive(how derivation) *schema.Schema {
	if d == nil || how.from == nil {
		return how.from
	}

	key := derivedKey{how.from.Name, how.from.PrimaryKey != nil, how.input, how.output}
	entry, _ := d.derived.Load(key)
	cached, _ := entry.(*derivedSchema)
	if cached == nil || cached.from != how.from {
		cached = &derivedSchema{how.from, d.build(how)}
		d.derived.Store(key, cached)
	}
	return cached.to
}

type derivedKey struct {
	name                  string
	isKind, input, output bool
}

type derivedSchema struct{ from, to *schema.Schema }

func (d *Dialect) build(how derivation) *schema.Schema {
	s := uncompiledCopy(how.from)
	s.Fields = d.fields(how, s.Name, s.Fields)
	if s.Subschema != nil {
		s.Subschema = func(name string) (*schema.Schema, bool) {
			sub, found := how.from.Subschema(name)
			return d.derive(derivation{sub, how.input, how.output}), found
		}
	}
	return s
}

// uncompiledCopy copies the exported fields of a schema.
func uncompiledCopy(s *schema.Schema) *schema.Schema {
	out := new(schema.Schema)
	for f, value := range reflect.ValueOf(s).Elem().Fields() {
		if f.IsExported() {
			reflect.ValueOf(out).Elem().FieldByIndex(f.Index).Set(value)
		}
	}
	return out
}

func (d *Dialect) fields(how derivation, parent string, list []schema.Field) []schema.Field {
	list = slices.Clone(list)
	for i := range list {
		f := &list[i]
		path := parent + "." + f.Name
		f.Fields = d.fields(how, path, f.Fields)
		if how.output && f.Extra && !f.Hidden && d.has(path) {
			f.Extra = false
		}
		if how.output && slices.Contains(d.required, path) {
			f.Required = true
		}
		if value, found := d.unset[path]; found && how.output {
			f.Default = value
		}

		if value, found := d.defaults[path]; found && how.input {
			f.Default = value
			f.Extra = false // the default of an Extra field would not be stored
		}
	}

	return list
}

// setAll sets the paths that consist of one of the space-separated prefixes and the suffix.
func setAll(values map[string]any, prefixes, suffix string, value any) {
	for prefix := range strings.FieldsSeq(prefixes) {
		values[prefix+"."+suffix] = value
	}
}
