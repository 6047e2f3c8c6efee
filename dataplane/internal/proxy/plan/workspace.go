package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Workspace is the view of a plan that requests in one workspace see. For the default workspace, the
// Plan itself is the view.
type Workspace struct {
	id        string
	name      string
	plan      *Plan
	scopes    [numTrafficKinds][]*scopeIndex // in execution order
	upstreams cow.Map[*balancer.Upstream]    // by name
}

var _ fullView = (*Workspace)(nil)

// View returns a workspace's view of the plan, and the workspace's name, which is "" if unknown.
func (p *Plan) View(workspace string) (v pdk.View, name string) {
	if s := p.spaces[workspace]; s != nil {
		return s, s.name
	}
	return p, ""
}

// Workspaces returns the views of all workspaces under the names that logs and metrics use.
func (p *Plan) Workspaces() map[string]pdk.View {
	views := make(map[string]pdk.View, len(p.spaces)+1)
	for id, s := range p.spaces {
		views[cmp.Or(s.name, id)] = s
	}
	views["default"] = p
	return views
}

// HasRoute reports whether a route with that id exists in any workspace and sends traffic to that service.
func (p *Plan) HasRoute(id, serviceID string) bool {
	r := getEntity[entity.Route](p, "routes", id)
	if r == nil {
		return false
	}
	if entity.RefID(r.Service) == serviceID {
		return true
	}
	backends := entitiesReferringTo[entity.RouteBackend](p, "route_backends", "route", id)
	return slices.ContainsFunc(backends, func(b *entity.RouteBackend) bool { return entity.RefID(b.Service) == serviceID })
}

// ByID implements pdk.View.
func (s *Workspace) ByID(def *entity.Def, id string) any { return s.plan.byID(def, s.id, id) }

// ByKey implements pdk.View.
func (s *Workspace) ByKey(def *entity.Def, field, value string) any {
	return s.plan.byKey(def, s.id, field, value)
}

// ByForeign implements pdk.View. References never cross workspaces.
func (s *Workspace) ByForeign(def *entity.Def, field, id string) []any {
	return s.plan.ByForeign(def, field, id)
}

// ConsumerGroups implements pdk.View.
func (s *Workspace) ConsumerGroups(consumer string) []*entity.ConsumerGroup {
	return s.plan.ConsumerGroups(consumer)
}

// buildWorkspaces creates the workspaces that the updated entities belong to.
func (n *buildState) buildWorkspaces(p *Plan) {
	if len(n.from.spaces) == 0 && len(n.spaces) == 0 {
		return
	}

	p.spaces = make(map[string]*Workspace, len(n.from.spaces))
	for id, s := range n.from.spaces {
		same := *s
		same.plan = p
		p.spaces[id] = &same
	}

	for _, spaces := range n.spaces {
		for _, id := range spaces {
			if p.spaces[id] == nil {
				p.spaces[id] = &Workspace{id: id, plan: p}
			}
		}
	}

	for id, s := range p.spaces {
		s.name = ""
		if e := getEntity[entity.WorkspaceName](p, "workspace_names", id); e != nil {
			s.name = e.Name
		}
	}
}

// workspaceOf returns the workspace of an entity, or "" for the default one.
func (p *Plan) workspaceOf(kind, id string) string {
	t := p.tables[kind]
	if t == nil || t.spaces.Len() == 0 {
		return ""
	}
	space, _ := t.spaces.Get(id)
	return space
}

// upstreamsOf returns the upstreams of a workspace by name.
func (p *Plan) upstreamsOf(space string) cow.Map[*balancer.Upstream] {
	if space == "" {
		return p.upstreams
	}
	if s := p.spaces[space]; s != nil {
		return s.upstreams
	}
	return cow.Map[*balancer.Upstream]{}
}

// scopesOf returns a workspace's plugin configs for one kind of traffic.
func (p *Plan) scopesOf(space string, traffic trafficKind) []*scopeIndex {
	if space == "" {
		return p.scopes[traffic]
	}
	if s := p.spaces[space]; s != nil {
		return s.scopes[traffic]
	}
	return nil
}

// buildGroups recomputes the groups of each affected consumer, sorted by name.
func (n *buildState) buildGroups(p *Plan) {
	members := n.changes["consumer_group_consumers"]
	groups := n.changes["consumer_groups"]
	if len(members) == 0 && len(groups) == 0 {
		return
	}

	affected := map[string]struct{}{}
	for _, c := range members {
		if m, ok := c.value.(*entity.GroupMember); ok && m != nil {
			affected[entity.RefID(m.Consumer)] = struct{}{}
		}
		if old := getEntity[entity.GroupMember](n.from, "consumer_group_consumers", c.id); old != nil {
			affected[entity.RefID(old.Consumer)] = struct{}{}
		}
	}
	for _, c := range groups {
		for _, m := range entitiesReferringTo[entity.GroupMember](p, "consumer_group_consumers", "consumer_group", c.id) {
			affected[entity.RefID(m.Consumer)] = struct{}{}
		}
	}

	edit := n.from.groups.Edit()
	for consumer := range affected {
		var list []*entity.ConsumerGroup
		for _, m := range entitiesReferringTo[entity.GroupMember](p, "consumer_group_consumers", "consumer", consumer) {
			if g := getEntity[entity.ConsumerGroup](p, "consumer_groups", entity.RefID(m.ConsumerGroup)); g != nil {
				list = append(list, g)
			}
		}
		if len(list) == 0 {
			edit.Delete(consumer)
			continue
		}

		slices.SortFunc(list, func(a, b *entity.ConsumerGroup) int {
			return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
		})
		edit.Set(consumer, slices.Compact(list))
	}
	p.groups = edit.Done()
}
