package plan

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// roleOf returns the role of a plugin. A bundled plugin has its role even if this node does not enable it. The
// control plane's declaration applies only if the node's own role for the plugin is undeclared or optional.
func (b *Builder) roleOf(name string) pdk.Role {
	own := b.options.Bundled.Role(name)
	if p, ok := b.options.Plugin(name); ok {
		own = p.Role
	}
	if own != pdk.RoleUndeclared && own != pdk.RoleOptional {
		return own
	}
	if announced := b.announcedRoles.Load(); announced != nil {
		own = cmp.Or((*announced)[name], own)
	}
	if own == pdk.RoleUndeclared && slices.Contains(b.presumedOptional, name) {
		return pdk.RoleOptional
	}
	return own
}

// AnnounceRoles records the roles of a control plane's plugins, by name, and applies them to the configs that are
// missing now. Other plugins keep their roles, because that control plane may be older or lack them. A role that
// was only presumed ends here.
func (b *Builder) AnnounceRoles(ctx context.Context, roles map[string]pdk.Role) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string]pdk.Role{}
	if old := b.announcedRoles.Load(); old != nil {
		maps.Copy(all, *old)
	}
	maps.Copy(all, roles)
	b.announcedRoles.Store(&all)
	b.presumedOptional = nil

	p := b.Current()
	var changes []config.Change
	for _, h := range p.holds.unbuilt.All {
		if h.Kind != "plugins" || h.missing == nil {
			continue
		}
		if b.roleOfConfig(p.registry, getEntity[entity.Plugin](p, h.Kind, h.ID)) != h.missing.role || h.missing.requiredIfUnconfirmed {
			changes = append(changes, h.change)
		}
	}
	return b.rebuild(ctx, changes)
}

// roleOfConfig is roleOf, except that a defined plugin has the role of its definition, and a log-only config protects nothing.
func (b *Builder) roleOfConfig(r *registry, e *entity.Plugin) pdk.Role {
	role := b.roleOf(e.Name)
	if d := r.defined.Get(e.Name); d != nil {
		role = d.Role()
	}
	if e.LogOnly && role != pdk.RoleAuthentication {
		return pdk.RoleOptional
	}
	return role
}

func controlsAccess(p *pdk.Plugin) bool {
	if p.Role == pdk.RoleUndeclared {
		return p.Priority >= chain.AccessControlPriority
	}
	return p.Role == pdk.RoleAuthentication || p.Role == pdk.RoleAuthorization
}

// omitting returns a chain in which a plugin does not run where one of its missing configs would.
func (c *Chain) omitting(missing Step) *Chain {
	if !c.Has(missing.name) {
		return c
	}
	next := *c
	next.Steps = slices.Clone(c.Steps)
	for i := range next.Steps {
		s := &next.Steps[i]
		if s.name != missing.name {
			continue
		}
		s.omitted = &missing
		if missing.Base != nil && !c.overrides(missing.Base.Entity) {
			s.Base = nil
		}
	}
	next.summarize()
	return &next
}
