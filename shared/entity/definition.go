package entity

import (
	"math"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// The kinds whose entities define plugins. Both are global, as the names of plugins are.
const (
	KindCustomPlugins = "custom_plugins"
	KindClonedPlugins = "cloned_plugins"
)

// DefinitionKinds lists the kinds whose entities define plugins.
var DefinitionKinds = []string{KindCustomPlugins, KindClonedPlugins}

// DefinesPlugins reports whether a kind is one of DefinitionKinds.
func DefinesPlugins(kind string) bool { return kind == KindCustomPlugins || kind == KindClonedPlugins }

// CustomPlugin is a typed custom_plugins entity: a plugin whose Lua code is a part of the configuration.
type CustomPlugin struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Schema  string `json:"schema"`
	Handler string `json:"handler"`
	// Role is the handler's SLUICE_ROLE, for a node that cannot run the handler. "" means policy.
	Role      string   `json:"role,omitempty"`
	Tags      []string `json:"tags"`
	CreatedAt int64    `json:"created_at"`
	UpdatedAt int64    `json:"updated_at"`
}

// ClonedPlugin is a typed cloned_plugins entity: a second name for a bundled plugin.
type ClonedPlugin struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Ref  string `json:"ref"`
	// Priority is nil for that of Ref.
	Priority  *int     `json:"priority"`
	Tags      []string `json:"tags"`
	CreatedAt int64    `json:"created_at"`
	UpdatedAt int64    `json:"updated_at"`
}

// DefinitionCheck refuses a valid entity of one of DefinitionKinds whose plugin does not load, and completes the others.
// stored may be nil.
type DefinitionCheck func(kind string, o, stored schema.Object) error

func newCustomPluginsDef(check DefinitionCheck) *Def {
	role := schema.OneOf("authentication", "authorization", "policy", "optional").Named("role").AsExtra()
	role.Default = "policy"

	s := definitionSchema(KindCustomPlugins, "custom-plugins", check,
		schema.Field{Name: "schema", Type: schema.String, Visibility: schema.Public, Required: true},
		schema.Field{Name: "handler", Type: schema.String, Visibility: schema.Public, Required: true},
		role,
	)
	s.Slow = schema.Always
	return &Def{New: func() any { return new(CustomPlugin) }, Schema: schema.Describe(customPluginsDescriptions, s)}
}

func newClonedPluginsDef(check DefinitionCheck) *Def {
	s := definitionSchema(KindClonedPlugins, "cloned-plugins", check,
		schema.Field{Name: "ref", Type: schema.String, Visibility: schema.Public, Required: true},
		schema.Field{Name: "priority", Type: schema.Integer, Between: []float64{math.MinInt32, math.MaxInt32}},
	)
	return &Def{New: func() any { return new(ClonedPlugin) }, Schema: schema.Describe(clonedPluginsDescriptions, s)}
}

// maxPluginName bounds the name of a defined plugin, in bytes.
const maxPluginName = 128

func definitionSchema(kind, collection string, check DefinitionCheck, own ...schema.Field) *schema.Schema {
	name := schema.Field{
		Name:       "name",
		Type:       schema.String,
		Visibility: schema.Public,
		Required:   true,
		Unique:     true,
		LenMax:     new(maxPluginName),
		Match:      "^%w[%w_-]*$",
		Err:        "must start with a letter or digit, and have only letters, digits, '-' and '_'",
	}

	s := &schema.Schema{Name: kind, AdminName: collection, PrimaryKey: []string{"id"}, EndpointKey: "name"}
	s.Fields = append([]schema.Field{schema.ID(), name}, own...)
	s.Fields = append(s.Fields, schema.CreatedAt(), schema.UpdatedAt(), schema.Tags())
	if check != nil {
		s.TransformFor = func(o schema.Object, _ schema.Op, stored schema.Object) error { return check(kind, o, stored) }
	}
	return s
}
