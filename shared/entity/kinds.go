package entity

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Options configures the list of kinds.
type Options struct {
	// Flavor is the router flavor; "" means TraditionalCompatible.
	Flavor Flavor
	// Plugins looks up a plugin's schema by name. If it is nil, all plugins are unknown.
	Plugins func(name string) (*schema.Schema, bool)
	// PartialSlots has the slots by plugin name, also of plugins that are not enabled. If it is nil, no plugin
	// takes a partial.
	PartialSlots map[string]PartialSlot
	// Expression validates a route's expression for its protocols. If it is nil, only data planes
	// compile expressions.
	Expression func(expression string, protocols []string) error
	// ExpressionHints returns warnings about a route's expression. It may be nil.
	ExpressionHints func(expression string, protocols []string) []string
	// ConditionHints returns warnings about a plugin's condition. It may be nil.
	ConditionHints func(condition string) []string
	// ExpressionRegexSize measures the regular expressions in a route's expression or a plugin's
	// condition; nil sets no limit on them.
	ExpressionRegexSize func(expression string) int
	// CheckDefinition judges the entities that define plugins. It may be nil.
	CheckDefinition DefinitionCheck
	// Filters describes the WebAssembly filters that filter_chains may use.
	Filters FilterRules
	// Extra lists additional kinds, such as the credentials that plugins define.
	Extra []*Def
}

// Kinds is the list of all kinds of entities. It is immutable.
type Kinds struct {
	o       Options
	all     []*Def
	byKind  map[string]*Def
	byAdmin map[string]*Def
}

// NewKinds returns the list of kinds. It panics if two kinds share a name or a schema is malformed.
func NewKinds(o Options) *Kinds {
	k := &Kinds{o: o, byKind: map[string]*Def{}, byAdmin: map[string]*Def{}}
	for _, d := range All(o) {
		if k.byKind[d.Kind()] != nil {
			panic("duplicate entity type " + d.Kind())
		}

		d.Schema.Compile()
		k.all = append(k.all, d)
		k.byKind[d.Kind()] = d
		if d.Schema.NoAdmin {
			continue
		}

		name := d.Schema.Collection()
		if k.byAdmin[name] != nil {
			panic("two entity types use the Admin collection " + name)
		}
		k.byAdmin[name] = d
	}

	return k
}

// WithDisabled returns a copy of k with the kinds in defs added, unless k already has their names. The added kinds get
// no Admin API collections. The result describes a store that may hold the entities of disabled plugins.
func (k *Kinds) WithDisabled(defs []*Def) *Kinds {
	out := &Kinds{o: k.o, all: slices.Clone(k.all), byKind: maps.Clone(k.byKind), byAdmin: k.byAdmin}
	for _, d := range defs {
		if out.byKind[d.Kind()] == nil {
			d.Schema.Compile()
			out.all = append(out.all, d)
			out.byKind[d.Kind()] = d
		}
	}
	return out
}

// WithPlugins returns a copy of k that looks up the schemas of plugins with another function, such as that of one revision.
func (k *Kinds) WithPlugins(lookup func(name string) (*schema.Schema, bool)) *Kinds {
	out := &Kinds{o: k.o, all: slices.Clone(k.all), byKind: maps.Clone(k.byKind), byAdmin: maps.Clone(k.byAdmin)}
	out.o.Plugins = lookup

	old := k.byKind["plugins"]
	d := newPluginsDef(out.o)
	d.Schema.SubschemaError = old.Schema.SubschemaError
	d.Schema.SubschemaErrors = old.Schema.SubschemaErrors
	d.Schema.SubschemaHint = old.Schema.SubschemaHint

	out.all[slices.Index(out.all, old)] = d
	out.byKind[d.Kind()] = d
	out.byAdmin[d.Schema.Collection()] = d
	return out
}

// All returns the kinds in dependency order: referenced kinds come first.
func All(o Options) []*Def {
	defs := []*Def{
		Workspaces, CACertificates, Certificates, SNIs, Listeners, KeySets, Keys, Vaults,
		Services, newRoutesDef(o), RouteBackends, RouteMirrors,
		Upstreams, Targets, TargetMarks, Consumers, ConsumerGroups, GroupMembers,
		newCustomPluginsDef(o.CheckDefinition), newClonedPluginsDef(o.CheckDefinition), newPartialsDef(o), newPluginsDef(o), FilterChains(o.Filters),
	}
	defs = append(defs, o.Extra...)
	return append(defs, WorkspaceNames, Tags, Parameters, ClusteringDataPlanes)
}

// All returns the kinds in dependency order: referenced kinds come first.
func (k *Kinds) All() []*Def { return k.all }

// ByKind returns the kind of that name, such as "key_sets", or nil.
func (k *Kinds) ByKind(kind string) *Def { return k.byKind[kind] }

// ByCollection returns the kind that the Admin API serves under that name, such as
// "key-sets", or nil.
func (k *Kinds) ByCollection(name string) *Def { return k.byAdmin[name] }

func newRoutesDef(o Options) *Def {
	d := Routes(o.Flavor, o.Expression)
	if f := d.Schema.Field("expression"); f != nil {
		f.RegexSize = o.ExpressionRegexSize
	}
	d.Hints = routeHints(d.Schema, o.ExpressionHints)
	return d
}

func newPluginsDef(o Options) *Def {
	d := Plugins(o.Plugins, o.Expression)
	d.Schema.Present = partialSlots(o.slotOf).withoutPartialElements
	d.Schema.PresentOn = "partials"
	d.Schema.Field("condition").RegexSize = o.ExpressionRegexSize
	if o.ConditionHints != nil {
		d.Hints = func(plugin schema.Object) (out []string) {
			if text, ok := plugin["condition"].(string); ok {
				for _, hint := range o.ConditionHints(text) {
					out = append(out, "condition: "+hint)
				}
			}
			return out
		}
	}
	return d
}
