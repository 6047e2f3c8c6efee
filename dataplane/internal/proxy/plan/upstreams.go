package plan

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// affectedUpstreams returns the ids of the upstreams that the update affects.
func (n *buildState) affectedUpstreams(p *Plan) map[string]struct{} {
	ids := map[string]struct{}{}
	for _, c := range n.changes["upstreams"] {
		ids[c.id] = struct{}{}
	}

	for _, c := range n.changes["targets"] {
		if t, ok := c.value.(*entity.Target); ok && t != nil {
			ids[entity.RefID(t.Upstream)] = struct{}{}
		}
		if old := getEntity[entity.Target](n.from, "targets", c.id); old != nil {
			ids[entity.RefID(old.Upstream)] = struct{}{}
		}
	}

	// Deleting a manual health mark has no effect, because the mark has already been applied to its
	// target.
	for _, c := range n.changes["target_marks"] {
		if m, ok := c.value.(*entity.TargetMark); ok && m != nil {
			if t := getEntity[entity.Target](p, "targets", entity.RefID(m.Target)); t != nil {
				ids[entity.RefID(t.Upstream)] = struct{}{}
			}
		}
	}

	for _, c := range n.changes["certificates"] {
		for _, u := range entitiesReferringTo[entity.Upstream](p, "upstreams", "client_certificate", c.id) {
			ids[u.ID] = struct{}{}
		}
	}
	n.addProbedUpstreams(p, ids)
	return ids
}

// buildUpstreams rebuilds the balancer's views of the affected upstreams.
func (n *buildState) buildUpstreams(p *Plan) {
	ids := n.affectedUpstreams(p)
	if len(ids) == 0 {
		return
	}

	edits := map[string]*cow.Edit[*balancer.Upstream]{}
	edit := func(space string) *cow.Edit[*balancer.Upstream] {
		if edits[space] == nil {
			edits[space] = n.from.upstreamsOf(space).Edit()
		}
		return edits[space]
	}

	for id := range ids {
		if old := getEntity[entity.Upstream](n.from, "upstreams", id); old != nil {
			edit(n.from.workspaceOf("upstreams", id)).Delete(old.Name)
		}
	}

	probed := probedServices(p, ids)
	for id := range ids {
		if e := getEntity[entity.Upstream](p, "upstreams", id); e != nil {
			view := n.buildUpstream(p, id, e, probed[upstreamName{p.workspaceOf("upstreams", id), e.Name}])
			edit(p.workspaceOf("upstreams", id)).Set(e.Name, view)
		}
	}

	for space, edited := range edits {
		if space == "" {
			p.upstreams = edited.Done()
		} else {
			p.spaces[space].upstreams = edited.Done()
		}
	}
}

// buildUpstream returns the balancer's view of one upstream.
func (n *buildState) buildUpstream(p *Plan, id string, e *entity.Upstream, services []balancer.ServiceTLS) *balancer.Upstream {
	n.holds.unbuilt.Delete("upstreams/" + id)
	targets := entitiesReferringTo[entity.Target](p, "targets", "upstream", id)

	client := n.b.options.ClientCertificate
	if e.ClientCertificate != nil {
		var err error
		client, err = clientCertificate(p, e.ClientCertificate.ID)
		if err != nil {
			targets = nil // without targets, the upstream's requests fail instead of being sent without the certificate
			held := p.heldEntity("upstreams", id, e.Name, config.Blocking)
			_ = n.recordBuildFailure(held, &failure{message: err.Error()})
		}
	}

	return n.b.options.Balancer.Upstream(e, targets, marksOf(p, targets), client, services...)
}

// marksOf returns the health marks that operators set on the targets.
func marksOf(p *Plan, targets []*entity.Target) []*entity.TargetMark {
	t := p.tables["target_marks"]
	if t == nil || t.byID.Len() == 0 {
		return nil
	}
	var out []*entity.TargetMark
	for _, target := range targets {
		out = append(out, entitiesReferringTo[entity.TargetMark](p, "target_marks", "target", target.ID)...)
	}
	return out
}
