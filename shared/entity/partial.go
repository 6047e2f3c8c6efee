package entity

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Partial is a typed partials entity: a block of configuration that several plugins share. Data planes
// do not read Config, because the control plane copies it into every plugin that links to the partial.
type Partial struct {
	ID        string          `json:"id"`
	Name      string          `json:"name"`
	Type      string          `json:"type"`
	Config    json.RawMessage `json:"config"`
	Tags      []string        `json:"tags"`
	CreatedAt int64           `json:"created_at"`
	UpdatedAt int64           `json:"updated_at"`
}

// PartialLink is a plugin's reference to a partial.
type PartialLink struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Path string `json:"path"`
}

// Types of partials.
const (
	PartialRedisCE = "redis-ce"
	PartialRedisEE = "redis-ee"
	PartialModel   = "model"
)

// PartialSlot is the part of a plugin's config that a partial fills.
type PartialSlot struct {
	Type string
	// Path is the dotted path of the record to fill. If it ends in "[]", it names a list that the
	// partial is appended to.
	Path string
}

// partialSlots finds the slot of a plugin by its name.
type partialSlots func(plugin string) (PartialSlot, bool)

// slotOf is a partialSlots. A clone has the schema of its original, and so its slot.
func (o Options) slotOf(plugin string) (PartialSlot, bool) {
	if o.Plugins != nil {
		if s, known := o.Plugins(plugin); known {
			plugin = s.Name
		}
	}
	slot, ok := o.PartialSlots[plugin]
	return slot, ok
}

// PartialSlot returns the slot of a plugin, and whether the plugin supports partials.
func (k *Kinds) PartialSlot(plugin string) (PartialSlot, bool) { return k.o.slotOf(plugin) }

func (s PartialSlot) isList() bool { return strings.HasSuffix(s.Path, "[]") }

func (s PartialSlot) pathParts() []string {
	return strings.Split(strings.TrimSuffix(s.Path, "[]"), ".")
}

// recordField returns the field at the slot's path in a plugin's schema, or nil. For a list, it returns
// the field of the elements.
func (s PartialSlot) recordField(plugin *schema.Schema) *schema.Field {
	f := &schema.Field{Fields: plugin.Fields}
	for _, name := range s.pathParts() {
		f = findMemberField(f, name)
		if f == nil {
			return nil
		}
	}
	if s.isList() {
		return f.Elements
	}
	return f
}

func findMemberField(record *schema.Field, name string) *schema.Field {
	if i := slices.IndexFunc(record.Fields, func(f schema.Field) bool { return f.Name == name }); i >= 0 {
		return &record.Fields[i]
	}
	return nil
}

// newPartialsDef returns the kind "partials": blocks of configuration that several plugins share.
func newPartialsDef(o Options) *Def {
	types := partialTypes(o.Plugins, o.PartialSlots)
	kind := schema.OneOf(PartialRedisCE, PartialRedisEE, PartialModel).
		Named("type").
		AsRequired().
		Described("What the partial configures. It cannot be changed.")
	kind.Immutable = true

	return &Def{
		New: func() any { return new(Partial) },
		Schema: schema.Describe(partialsDescriptions, &schema.Schema{
			Name:          "partials",
			PrimaryKey:    []string{"id"},
			EndpointKey:   "name",
			Workspaceable: true,
			Fields: []schema.Field{
				schema.ID(),
				schema.Name().Named("name").AsUnique(),
				kind,
				{Name: "config", Type: schema.Record, Abstract: true},
				schema.Tags(),
				schema.CreatedAt(),
				schema.UpdatedAt(),
			},
			SubschemaKey:   "type",
			Subschema:      func(name string) (*schema.Schema, bool) { return types[name], types[name] != nil },
			SubschemaError: "'%s' is " + schema.MsgUnsupported + "; expected one of: redis-ce, redis-ee, model",
		}),
		Traits: trait.Entity{Additive: true},
	}
}

func partialTypes(lookup func(name string) (*schema.Schema, bool), slots map[string]PartialSlot) map[string]*schema.Schema {
	types := map[string]*schema.Schema{}
	add := func(name string, config schema.Field) {
		config.Check = withSizeLimit(config.Check)
		types[name] = &schema.Schema{Name: name, Fields: []schema.Field{config.Named("config").AsRequired()}}
	}

	add(PartialRedisCE, schema.Redis())
	enterprise := schema.RedisEnterprise()
	for i := range enterprise.Shorthands {
		enterprise.Shorthands[i].Translate = nil // decK ignores unused older names only in plugins
	}

	add(PartialRedisEE, enterprise)
	if lookup == nil {
		return types
	}

	// A model has the fields of the first enabled plugin that takes one.
	for _, name := range slices.Sorted(maps.Keys(slots)) {
		if slots[name].Type != PartialModel {
			continue
		}
		if plugin, ok := lookup(name); ok {
			if record := slots[name].recordField(plugin); record != nil {
				add(PartialModel, *record)
				break
			}
		}
	}

	return types
}

// maxPartialBytes limits the JSON size of a partial's config, because it is copied into every plugin
// that links to it.
const maxPartialBytes = 16 << 10

// withSizeLimit adds the maxPartialBytes limit to a check, which may be nil.
func withSizeLimit(check func(any) error) func(any) error {
	return func(config any) error {
		if text, _ := schema.EncodeJSON(config); len(text) > maxPartialBytes {
			return fmt.Errorf("too large: the limit is %d bytes", maxPartialBytes)
		}
		if check == nil {
			return nil
		}
		return check(config)
	}
}

// maxPartialLinks bounds the partials of one plugin.
const maxPartialLinks = 100

func partialsField() schema.Field {
	f := schema.ArrayOf(schema.RecordOf(
		schema.UUID().Named("id").Described("ID of the partial."),
		schema.Name().Named("name").Described("Name of the partial, instead of its ID."),
		schema.Field{
			Name:        "path",
			Type:        schema.String,
			Visibility:  schema.Public,
			Description: "Part of the plugin that the partial fills, such as config.redis.",
		},
	)).Named("partials")
	f.LenMax = new(maxPartialLinks)
	return extraField(f, "Partials whose configuration the plugin uses.")
}
