package plan

import (
	"encoding/json"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// replaceSuspect holds back an entity that may have crashed the process, and returns the change to
// build instead. previous is the entity's earlier body, or nil if it is new.
//
// An earlier process may have served the suspect version, so the replacement must not allow a request
// that the suspect version refused. Changes that only revoke access are applied unchanged.
func (n *buildState) replaceSuspect(c config.Change, previous []byte, reason string) config.Change {
	if c.Kind == "upstreams" || c.Kind == "targets" {
		return c // the upstreams and targets that they replace are already deleted
	}

	s := n.b.schemas[c.Kind]
	if s == nil {
		return c
	}
	if !isRoutingKind(c.Kind) {
		onlyAddsAccess := previous == nil && s.grantsAccess(n.b.options.Bundled)
		if !onlyAddsAccess {
			return c
		}
	}
	if isDisabled(c.Body) {
		return c
	}

	h := n.withholdChange(&c, config.Previous, reason)
	switch {
	case c.Kind == "routes":
		// Without the route, its requests would match another one, which may have fewer plugins.
		var was, now entity.Route
		if json.Unmarshal(previous, &was) != nil || json.Unmarshal(c.Body, &now) != nil || !SameTraffic(&was, &now) {
			h.Outcome = config.Blocking
			return c
		}
	case isPluginKind(c.Kind):
		// Do not fall back to the plugin's previous version: it may allow requests that the suspect
		// version refuses.
		_, running := n.old.instances.Get(c.ID)
		n.markPluginMissing(h, decodePluginScope(c.Body), running)
		previous = nil
	}

	c.Body = previous
	if previous == nil {
		h.Outcome = config.Omitted
		c.Op = config.Delete
	}
	return c
}

// grantsAccess reports whether adding an entity of this kind can only allow more requests. That is true
// of consumers and credentials, but not of group memberships, which can also deny requests.
func (s *tableSchema) grantsAccess(plugins *pluginset.Set) bool {
	switch kind := s.def.Kind(); {
	case kind == "consumers":
		return true
	case kind == "consumer_group_consumers", plugins.DeclaredEntity(kind).Traits.GroupField != "":
		return false
	}
	return slices.ContainsFunc(s.refs, func(c column) bool { return c.name == "consumer" })
}

// isDisabled reports whether a body describes a disabled entity.
func isDisabled(body []byte) bool { return !decodePluginScope(body).Enabled }
