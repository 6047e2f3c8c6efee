package plan

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// buildPlugins builds the plugin configs that changed, and indexes them.
func (n *buildState) buildPlugins(p *Plan) {
	changes := n.changes["plugins"]
	if len(changes) == 0 {
		return
	}

	p.updateGlobalConfigs(changes)
	edit := n.from.instances.Edit()
	for _, c := range changes {
		e, _ := c.value.(*entity.Plugin)
		if e == nil || !e.Enabled || n.b.options.Filters.Has(e.Name) {
			edit.Delete(c.id)
			continue
		}
		if i := n.instanceOrPrevious(e, n.spaces["plugins"][c.id]); i != nil {
			edit.Set(c.id, i)
		} else {
			edit.Delete(c.id)
		}
	}
	p.instances = edit.Done()

	n.reindexPlugins(p)
	n.reindexCredentials(p)
	n.reindexClaims(p)
	p.countryUsers, _ = n.updatedSubset(p, p.countryUsers, (*Instance).needsCountries)
	p.chains = nil

	p.Global = resolveGlobal(p.scopes[requests], chain.WebSockets) // which has those for other requests too
	p.GlobalStreams = resolveGlobal(p.scopes[streams], chain.Streams)
	p.Handshakes = nil
	p.Rewrites = nil
	for _, s := range p.Global.Steps {
		if s.Base != nil && s.Base.Phases.Certificate != nil {
			p.Handshakes = append(p.Handshakes, s.Base)
		}
		if s.Base != nil && s.Base.Phases.Rewrite != nil {
			p.Rewrites = append(p.Rewrites, s.Base)
		}
	}
}

func (p *Plan) updateGlobalConfigs(changes []change) {
	edit := p.globalConfigs.Edit()
	for _, c := range changes {
		e, _ := c.value.(*entity.Plugin)
		if e != nil && e.Scope() == (entity.PluginScope{}) {
			edit.Set(c.id, e)
		} else {
			edit.Delete(c.id)
		}
	}
	p.globalConfigs = edit.Done()
}

// instanceOrPrevious returns the instance that runs for a plugin config: its own, that of its last
// good version, or nil.
func (n *buildState) instanceOrPrevious(e *entity.Plugin, space string) *Instance {
	var i *Instance
	why := n.withSecrets["plugins/"+e.ID].unresolvedFailure()
	if why == nil {
		i, why = n.buildInstance(e, space)
		if why == nil {
			i.Secrets = n.registry.sentSecretsOf(e, space, n.withSecrets["plugins/"+e.ID])
			return i
		}
	}

	h := n.recordBuildFailure(config.Held{EntityError: config.EntityError{Kind: "plugins", ID: e.ID, Name: e.Name}, Workspace: space}, why)
	old, running := n.old.instances.Get(e.ID)
	if running && old.Workspace == space && samePlacement(old.Entity, e) {
		if current, ok := n.keepPrevious(h); ok {
			if rotated, _ := current.(*entity.Plugin); rotated != nil {
				i, why = n.buildInstance(rotated, space)
				if why == nil {
					_, references := n.resolveSecrets(&h.previous.change)
					i.Secrets = n.registry.sentSecretsOf(rotated, space, references)
					return i
				}
			}
			return old
		}
	}

	n.markPluginMissing(h, e, running)
	return nil
}

// buildInstance builds a plugin config, or reuses the active instance if the config is unchanged.
func (n *buildState) buildInstance(e *entity.Plugin, space string) (*Instance, *failure) {
	var when *condition.Condition
	if e.Condition != "" {
		var err error
		if when, err = condition.Compile(e.Condition); err != nil {
			return nil, &failure{field: "condition", message: err.Error()}
		}
	}

	definition := n.registry.defined.Get(e.Name).Digest()
	if i, ok := n.old.instances.Get(e.ID); ok && i.Workspace == space && sameConfig(i.Entity, e) && i.definition == definition {
		same := *i
		same.setEntity(e)
		same.setCondition(when)
		if same.Stage.Responds() == i.Stage.Responds() {
			return &same, nil
		}
	}

	i, why := n.b.newInstance(n.registry, e, space)
	if why == nil {
		i.setCondition(when)
	}
	return i, why
}

// newInstance runs a plugin's Build. The caller must call Drop on the instance's env when the instance
// is no longer used.
func (b *Builder) newInstance(r *registry, e *entity.Plugin, space string) (*Instance, *failure) {
	plugin, why := r.find(e.Name)
	if why != nil {
		return nil, why
	}
	if b.options.Adapt != nil {
		plugin = b.options.Adapt(plugin)
	}

	if e.LogOnly {
		if err := plugin.CheckLogOnly(); err != nil {
			return nil, &failure{field: "log_only", message: err.Error()}
		}
	}

	i := &Instance{Plugin: plugin, Entity: e, Workspace: space, definition: r.defined.Get(e.Name).Digest()}
	if !b.draft {
		if why := b.buildPhases(i); why != nil {
			return nil, why
		}
	}
	i.setEntity(e)
	i.SecretNames = r.localSecretNames(i)
	if e.LogOnly {
		i.makeLogOnly()
	}
	return i, nil
}

func (b *Builder) buildPhases(i *Instance) *failure {
	e := i.Entity
	scope := pluginhost.Scope{
		PluginID:        e.ID,
		RouteID:         entity.RefID(e.Route),
		ServiceID:       entity.RefID(e.Service),
		ConsumerID:      entity.RefID(e.Consumer),
		ConsumerGroupID: entity.RefID(e.ConsumerGroup),
		WorkspaceID:     i.Workspace,
		SharedCounters:  e.CounterScope,
		LogOnly:         e.LogOnly,
	}

	body := e.Config
	if len(body) == 0 {
		body = []byte("{}")
	}

	phases, env, err := b.options.Host.Build(i.Plugin, scope, body)
	if err != nil {
		return &failure{field: "config", message: reasonOf(err), transient: true}
	}

	late := phases.Response != nil || phases.HeaderFilter != nil || phases.BodyFilter != nil || phases.Log != nil
	i.Phases = phases
	i.ScriptedAfterAccess = late && env.UsesLua()
	i.env = env
	return nil
}

func reasonOf(err error) string {
	if v, ok := errors.AsType[*schema.Violation](err); ok {
		return strings.Join(v.Reasons(), "; ")
	}
	return err.Error()
}

// samePlacement reports whether two versions of a config are for the same plugin, mode and traffic.
func samePlacement(a, b *entity.Plugin) bool {
	return a.Name == b.Name && a.LogOnly == b.LogOnly && a.Scope() == b.Scope() && slices.Equal(a.Protocols, b.Protocols)
}

// appliesTo reports whether a plugin config lists any protocol of the given kind of traffic.
func appliesTo(e *entity.Plugin, traffic trafficKind) bool {
	wanted := chain.Requests | chain.WebSockets
	if traffic == streams {
		wanted = chain.Streams
	}
	return chain.TrafficOfPlugin(e.Protocols)&wanted != 0
}

func sameConfig(a, b *entity.Plugin) bool {
	return a.Name == b.Name && a.LogOnly == b.LogOnly && a.Scope() == b.Scope() && bytes.Equal(a.Config, b.Config)
}
