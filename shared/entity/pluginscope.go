package entity

import "github.com/sluice-gateway/sluice/shared/schema"

// PluginScope holds the IDs of the entities that a plugin's config is attached to; "" means none.
type PluginScope struct{ Service, Route, ConsumerGroup, Consumer string }

// Scope returns the scope of the config.
func (p *Plugin) Scope() PluginScope {
	return PluginScope{Service: RefID(p.Service), Route: RefID(p.Route), ConsumerGroup: RefID(p.ConsumerGroup), Consumer: RefID(p.Consumer)}
}

// PluginScopeOf returns the scope of a stored plugins entity.
func PluginScopeOf(plugin schema.Object) PluginScope {
	id := func(field string) string {
		ref, _ := plugin[field].(schema.Object)
		return schema.GetString(ref, "id")
	}
	return PluginScope{Service: id("service"), Route: id("route"), ConsumerGroup: id("consumer_group"), Consumer: id("consumer")}
}

// IsPerConsumer reports whether the scope names a consumer or a group.
func (s PluginScope) IsPerConsumer() bool { return s.Consumer != "" || s.ConsumerGroup != "" }

// Precedence orders the configs of one plugin that apply to a request: the highest runs. As in Kong, a scope with
// more entities wins. Among scopes with as many, a consumer counts most, then a group, then a route.
func (s PluginScope) Precedence() (precedence int) {
	const perEntity = 1 << 4
	for i, id := range [...]string{s.Service, s.Route, s.ConsumerGroup, s.Consumer} {
		if id != "" {
			precedence += perEntity + 1<<i
		}
	}
	return precedence
}
