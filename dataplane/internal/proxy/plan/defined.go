package plan

import (
	"encoding/json"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// registry finds the plugins of one revision: those of the node, and those that the revision defines. It is immutable.
type registry struct {
	options *Options
	defined *pluginset.Defined
	// bundled also has the clones.
	bundled *pluginset.Set
	// configs is the kind "plugins", which knows the schemas of the defined plugins.
	configs *entity.Def
}

func (b *Builder) newRegistry(defined *pluginset.Defined) *registry {
	r := &registry{options: &b.options, defined: defined, bundled: b.options.Bundled, configs: b.options.Kinds.ByKind("plugins")}
	if defined == nil {
		return r
	}

	installed := r.configs.Schema.Subschema
	r.bundled = r.bundled.At(defined).Bundled()
	r.configs = b.options.Kinds.WithPlugins(func(name string) (*schema.Schema, bool) {
		if defined.Get(name) == nil {
			return installed(name)
		}
		if p, err := defined.Get(name).Plugin(); err == nil {
			return p.Schema, true
		}
		return nil, false
	}).ByKind("plugins")
	return r
}

// find returns a plugin, or why this node cannot run it.
func (r *registry) find(name string) (*pdk.Plugin, *failure) {
	if d := r.defined.Get(name); d != nil {
		p, err := d.Plugin()
		if err != nil {
			return nil, &failure{field: "name", message: "this node cannot load " + d.Kind + " " + name + ": " + reasonOf(err), transient: true}
		}
		return p, nil
	}

	p, ok := r.options.Plugin(name)
	if !ok {
		return nil, &failure{field: "name", message: "this node does not have the plugin"}
	}
	return p, nil
}

// schemaOf returns the schema of a kind that this node has, with the defined plugins.
func (n *buildState) schemaOf(kind string) *schema.Schema {
	if kind == "plugins" {
		return n.registry.configs.Schema
	}
	return n.b.schemas[kind].def.Schema
}

// define sets the registry of the build.
func (n *buildState) define(changes []config.Change) {
	n.registry = n.old.registry
	isDefinition := func(c config.Change) bool { return entity.DefinesPlugins(c.Kind) }
	if n.b.options.Definer == nil || (!n.full && !slices.ContainsFunc(changes, isDefinition)) {
		return
	}

	sources := n.from.registry.defined.Sources()
	for _, c := range changes {
		if !isDefinition(c) {
			continue
		}
		if !n.full {
			sources = slices.DeleteFunc(sources, func(s pluginset.Source) bool { return s.Kind == c.Kind && s.ID == c.ID })
		}
		if c.Op == config.Put {
			sources = append(sources, pluginset.Source{Kind: c.Kind, ID: c.ID, Body: string(c.Body)})
		}
	}

	before := n.old.registry.defined
	defined := n.b.options.Definer.Resolve(before, sources)
	if defined != before {
		n.registry = n.b.newRegistry(defined)
	}
}

// withRedefined appends the configs of the plugins whose definitions have changed.
func (n *buildState) withRedefined(changes []config.Change) []config.Change {
	if n.registry == n.old.registry {
		return changes
	}

	redefined := n.from.configsOf(n.registry.defined.ChangedSince(n.old.registry.defined), changes)
	n.clearFailures(redefined)
	return slices.Concat(changes, redefined)
}

// configsOf returns the configs of some plugins as changes, except those that an update has already.
func (p *Plan) configsOf(plugins map[string]bool, update []config.Change) (configs []config.Change) {
	if len(plugins) == 0 {
		return nil
	}

	inUpdate := map[string]bool{}
	for _, c := range update {
		if c.Kind == "plugins" {
			inUpdate[c.ID] = true
		}
	}

	for id, value := range p.tables["plugins"].byID.All {
		if e, _ := value.(*entity.Plugin); plugins[e.Name] && !inUpdate[id] {
			configs = append(configs, p.changeOf(e))
		}
	}
	return configs
}

// changeOf returns a change that writes a config of the plan again, with its vault references.
func (p *Plan) changeOf(e *entity.Plugin) config.Change {
	if s := p.withSecrets["plugins/"+e.ID]; s != nil {
		return s.change
	}

	body, _ := json.Marshal(struct { // it was decoded from JSON
		*entity.Plugin

		Workspace string `json:"ws_id,omitempty"`
	}{e, p.workspaceOf("plugins", e.ID)})
	return config.Change{Op: config.Put, Kind: "plugins", ID: e.ID, Body: body}
}
