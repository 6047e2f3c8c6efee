package access

import (
	"cmp"
	"slices"
)

// Principal is an authenticated caller with the rules of all its roles.
type Principal struct {
	ID, Name string
	// Workspace is the name of the workspace that the caller is bound to, or "".
	Workspace string
	Roles     []string
	Rules     []Rule
	// Token is nil for an RBAC user.
	Token *Token
	// Account is set for an admin.
	Account *Account
}

// Workspaces returns the sorted names of the workspaces in the principal's positive rules, including Any.
func (p *Principal) Workspaces() []string {
	names := []string{}
	for _, r := range p.Rules {
		if !r.Negative {
			names = append(names, r.Workspace)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Allows reports whether the principal may make a request.
func (p *Principal) Allows(u Attributes) bool { return p.Authorize(u) != nil }

// Denies reports whether a negative rule decides a request. It is false if the principal merely lacks a grant.
func (p *Principal) Denies(u Attributes) bool {
	u.Workspace = cmp.Or(u.Workspace, DefaultWorkspace)
	r := p.decidingRule(&u, func(*Rule) bool { return true })
	return r != nil && r.Negative
}

// MayDenyReading reports whether a negative rule could deny reading some path of a collection, in any workspace.
func (p *Principal) MayDenyReading(collection string) bool {
	return slices.ContainsFunc(p.Rules, func(r Rule) bool {
		covers := r.firstSegment() == Any || r.firstSegment() == collection
		return r.Negative && covers && slices.Contains(r.Actions, Read)
	})
}

// HasGrantBelow reports whether a positive rule names u's path with some key, or Any, as its second segment.
func (p *Principal) HasGrantBelow(u Attributes) bool {
	u.Workspace = cmp.Or(u.Workspace, DefaultWorkspace)
	u.Path = slices.Clone(u.Path)
	return slices.ContainsFunc(p.Rules, func(r Rule) bool {
		parts := r.segments()
		if r.Negative || len(parts) != len(u.Path) {
			return false
		}
		u.Path[1] = parts[1]
		return r.matches(&u)
	})
}

// Authorize returns the grant for a request, or nil if it is denied.
func (p *Principal) Authorize(u Attributes) *Grant {
	u.Workspace = cmp.Or(u.Workspace, DefaultWorkspace)
	if u.Area == Workspaces && len(u.Path) > 1 && p.IsDeniedWorkspace(u.Action, append([]string{u.Path[1]}, u.Aliases.Names...)...) {
		return nil
	}

	g := &Grant{Principal: p, Attributes: u}
	if !p.allowedByRules(&u, func(r *Rule) bool { return !r.masked }) {
		g.Masked = true
		if u.Unmaskable || !p.allowedByRules(&u, func(*Rule) bool { return true }) {
			return nil
		}
	}

	// The caller is confined to this workspace unless it could make the same request in every
	// workspace.
	allowedEverywhere := p.allowedByRules(&u, func(r *Rule) bool { return r.Workspace == Any && (g.Masked || !r.masked) })
	g.Confined = !allowedEverywhere || slices.ContainsFunc(p.Rules, func(r Rule) bool {
		return r.Workspace != Any && r.Workspace != u.Workspace && r.restrictsBulkAction(u.Action)
	})
	return g
}

// restrictsBulkAction reports whether r is a negative rule on entities that a bulk request with action a could
// bypass. A bulk write can also read and delete entities, so every such rule restricts writes.
func (r *Rule) restrictsBulkAction(a Action) bool {
	return r.hidesEntities() && (a != Read || slices.Contains(r.Actions, Read))
}

// IsDeniedWorkspace reports whether a negative rule of the workspace with one of the names forbids an action on
// the workspace itself. A rule for any one endpoint forbids deleting the workspace, because that deletes
// the data of all its endpoints.
func (p *Principal) IsDeniedWorkspace(a Action, names ...string) bool {
	return slices.ContainsFunc(p.Rules, func(r Rule) bool {
		applies := r.Negative && slices.Contains(names, r.Workspace) && slices.Contains(r.Actions, a)
		return applies && (r.Endpoint == Any || a == Delete)
	})
}

// allowedByRules reports whether the matching rule with the highest precedence allows the request. It
// considers only the rules that include accepts. If no rule matches, the request is denied.
func (p *Principal) allowedByRules(u *Attributes, include func(*Rule) bool) bool {
	best := p.decidingRule(u, include)
	if best == nil || best.Negative {
		return false
	}
	// Where an endpoint would bypass a negative rule, a wildcard rule is not enough: a rule must name it.
	return best.firstSegment() != Any || !slices.ContainsFunc(p.Rules, func(r Rule) bool { return include(&r) && r.isBypassedBy(u) })
}

// decidingRule returns the matching rule with the highest precedence among those that include accepts, or nil.
func (p *Principal) decidingRule(u *Attributes, include func(*Rule) bool) (best *Rule) {
	for i := range p.Rules {
		r := &p.Rules[i]
		if !include(r) || !r.matches(u) {
			continue
		}
		if best == nil || r.precedence() > best.precedence() {
			best = r
		}
	}
	return best
}

// HasNegativeRules reports whether the principal has a negative rule. Only negative rules match
// Attributes.Aliases.
func (p *Principal) HasNegativeRules() bool {
	return slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.Negative })
}

// holdsPermissions reports whether the principal has every permission that rules mention. Negative
// rules count too, because removing one grants what it denied.
func (p *Principal) holdsPermissions(rules []Rule) bool {
	for i := range rules {
		for _, action := range rules[i].Actions {
			held := false
			for j := range p.Rules {
				switch own := &p.Rules[j]; {
				case own.Negative && own.mayOverlap(&rules[i], action):
					return false
				case !own.Negative && slices.Contains(own.Actions, action):
					held = held || own.includes(&rules[i])
				}
			}
			if !held {
				return false
			}
		}
	}
	return true
}

var allPermissions = []Rule{{Workspace: Any, Endpoint: Any, Actions: Actions()}}

func (p *Principal) isSuperAdmin() bool { return p.holdsPermissions(allPermissions) }
