package plan

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/dial/tlsclient"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// upstreamName identifies an upstream as the host of a service does.
type upstreamName struct{ space, name string }

// addProbedUpstreams adds the ids of the upstreams whose active checks verify as a changed service does, or did.
func (n *buildState) addProbedUpstreams(p *Plan, ids map[string]struct{}) {
	for id := range n.builtServices {
		for _, version := range []*Plan{n.from, p} {
			s, ok := version.services.Get(id)
			if !ok || s.TLS == nil {
				continue
			}
			u, ok := n.from.UpstreamIn(version.workspaceOf("services", id), s.Entity.Host)
			if ok && balancer.ProbesVerify(u.Entity) {
				ids[u.Entity.ID] = struct{}{}
			}
		}
	}
}

// probedServices returns the distinct TLS settings of the services of these upstreams, in a fixed order.
// It omits the upstreams whose active checks verify no certificate.
func probedServices(p *Plan, ids map[string]struct{}) map[upstreamName][]balancer.ServiceTLS {
	settings := map[upstreamName]map[string]*UpstreamTLS{}
	for id := range ids {
		if e := getEntity[entity.Upstream](p, "upstreams", id); e != nil && balancer.ProbesVerify(e) {
			settings[upstreamName{p.workspaceOf("upstreams", id), e.Name}] = map[string]*UpstreamTLS{}
		}
	}
	if len(settings) == 0 {
		return nil
	}

	for id, s := range p.services.All {
		if s.TLS == nil {
			continue
		}
		if byID := settings[upstreamName{p.workspaceOf("services", id), s.Entity.Host}]; byID != nil {
			byID[s.TLS.ID] = s.TLS
		}
	}

	out := map[upstreamName][]balancer.ServiceTLS{}
	for upstream, byID := range settings {
		for _, id := range slices.Sorted(maps.Keys(byID)) {
			out[upstream] = append(out[upstream], byID[id].forProbes(upstream.name))
		}
	}
	return out
}

// forProbes returns u as the active checks of the upstream named host need it.
func (u *UpstreamTLS) forProbes(host string) balancer.ServiceTLS {
	return balancer.ServiceTLS{
		ID:         u.ID,
		ServerName: u.serverName,
		CAs:        u.advice.CAs,
		Identity: func(target string) tlsclient.Identity {
			return u.identity(ServerNames{Sent: target, Target: target, Host: host})
		},
	}
}
