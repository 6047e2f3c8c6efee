package isolation

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/flow"
)

// exposureSearch follows the secret of one plugin.
type exposureSearch struct {
	*topology

	plugin *member
	found  risks
	// hosts are the lower-case names that the request may be sent to. toProvider adds those of all AI providers.
	hosts      map[string]bool
	toProvider bool
}

func (t *topology) findExposures(p *member, found risks) {
	if p.sends == flow.Nowhere {
		return
	}

	s := exposureSearch{topology: t, plugin: p, found: found, hosts: map[string]bool{}}
	scope := p

	callers := t.callersWithSecretOf(p)
	if len(callers) > 0 {
		scope = &member{} // as if it were global
	}

	s.followPlugins(t.beside(scope, kindPlugins), len(callers) > 0)
	for _, chain := range t.beside(scope, kindFilters) {
		s.add(chain, reveals, chain.id+chain.values("filters", "route", "service"))
	}

	routes, services := t.scopeOf(scope)
	for _, id := range routes {
		s.followRoute(id)
	}

	for _, caller := range callers {
		s.followCalls(caller)
	}

	for _, id := range services {
		s.followService(id, p.sends != flow.ToProvider)
	}
	s.followUpstreams()
}

func (s *exposureSearch) add(m *member, effect, state string) {
	r := risk{s.plugin, effect, m.kind + state}
	if other := s.found[r]; other == nil || m.id < other.id {
		s.found[r] = m
	}
}

// mayRunFirst reports whether a plugin may run before the others, whatever their priorities.
func (m *member) mayRunFirst(others []*member) bool {
	reordered := m.movesUp(m.name) || slices.ContainsFunc(others, func(q *member) bool { return q.movesUp(m.name) })
	return reordered || m.bundled == nil || len(stringsAt(m.fields, "config.rewrite")) > 0
}

// mayFollow reports whether a bundled plugin may see the request after another one has run, if no ordering moves that one.
func (m *member) mayFollow(other *member) bool {
	const anyTraffic = chain.Requests | chain.WebSockets | chain.Streams
	first := &pluginConfig{Plugin: other.bundled, Stage: other.config.Stage, Traffic: anyTraffic}
	// Any ordering that names a guard keeps a stage from moving it up, so the result must hold with one.
	second := &pluginConfig{Plugin: m.bundled, Stage: m.config.Stage, Traffic: anyTraffic, Ordering: &entity.Ordering{}}

	pair := chain.Resolve(chain.Place{Traffic: anyTraffic}, []*pluginConfig{first, second})
	return pair.MayPrecede(first, second)
}

func (s *exposureSearch) followPlugins(others []*member, inSubrequest bool) {
	p := s.plugin
	mayRunFirst := inSubrequest || p.mayRunFirst(others)
	s.addHostsOf(p)

	for _, q := range others {
		if q.name == p.name && !inSubrequest {
			continue // only one of the two runs
		}

		s.addHostsOf(q)
		exposes := false
		switch q.access {
		case flow.Redirects:
			exposes = true
		case flow.Reads:
			exposes = mayRunFirst || q.mayFollow(p)
		case flow.Logs, flow.Blind: // log entries are redacted
		}

		if exposes && !q.reserved {
			s.add(q, reveals, q.behavior())
		}
	}
}

// behavior returns what a plugin does, and where. A tag can change its stage.
func (m *member) behavior() string {
	return fmt.Sprint(m.config.Stage) + m.values("name", "config", "condition", "protocols", "ordering", "route", "service", "consumer", "consumer_group")
}

var hostName = regexp.MustCompile(`[\w.-]+`)

// addHostsOf assumes that a plugin that can redirect requests may send them to any name in its config.
func (s *exposureSearch) addHostsOf(p *member) {
	if p.access != flow.Redirects {
		return
	}
	s.toProvider = s.toProvider || s.choosesProvider(p.name)
	for _, name := range hostName.FindAllString(strings.ToLower(p.values("config")), -1) {
		s.hosts[name] = true
	}
}

// choosesProvider reports whether a plugin sends requests to an AI provider, or is named like a copy of one that does.
func (w *Workspace) choosesProvider(name string) bool {
	for _, p := range w.bundled.Ordered() {
		if p.Traits.SendsSecrets.ToProvider() && strings.HasPrefix(name, p.Name) {
			return true
		}
	}
	return false
}

// isProviderHost reports whether a plugin may call a host as an AI provider.
func (w *Workspace) isProviderHost(host string) bool {
	return slices.ContainsFunc(w.bundled.Ordered(), func(p *pdk.Plugin) bool {
		return p.Traits.SendsSecrets.ToProvider() && p.Traits.IsProviderHost(host)
	})
}

func (s *exposureSearch) followRoute(id string) {
	for _, mirror := range s.children[entityKey{kindMirrors, id}] {
		s.add(mirror, reveals, mirror.values("route", "service"))
		s.followService(mirror.service, true)
	}
	route := s.members[kindRoutes][id]
	if route == nil || s.plugin.sends == flow.ToProvider {
		return
	}
	// The Host header selects the application on a server that several teams share.
	if route.fields["preserve_host"] == true {
		s.add(route, reveals, route.values("hosts", "expression"))
	}
	for _, m := range append([]*member{route}, s.children[entityKey{kindBackends, id}]...) {
		if host := m.values("filters.rewrite.host"); host != "" {
			s.add(m, reveals, host)
		}
	}
}

// followService adds a service's TLS settings, which also apply to a provider, and its address if that is used.
func (s *exposureSearch) followService(id string, usesAddress bool) {
	service := s.members[kindServices][id]
	if service == nil {
		return
	}
	state := service.values("tls_verify", "tls_server_name", "tls_sans", "ca_certificates")
	if usesAddress {
		host := schema.GetString(service.fields, "host")
		s.hosts[strings.ToLower(host)] = true
		state += fmt.Sprint(service.values("protocol", "host", "port", "path"), s.upstreamNames[host])
	}
	if state != "" {
		s.add(service, receives, state)
	}
}

func (s *exposureSearch) followUpstreams() {
	for _, upstream := range s.members[kindUpstreams] {
		isProvider := s.toProvider && s.isProviderHost(upstream.name)
		if !isProvider && !s.hosts[strings.ToLower(upstream.name)] {
			continue
		}
		s.add(upstream, receives, upstream.values("name", "host_header"))
		for _, target := range s.children[entityKey{kindTargets, upstream.id}] {
			s.add(target, receives, upstream.name+target.values("target"))
		}
	}
}
