package accesscontrol

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// whoamiAreas are the areas that /whoami reports on, each with a representative endpoint.
var whoamiAreas = []access.Attributes{
	{Area: access.Entities, Path: []string{rest.KindServices}},
	{Area: access.Configuration, Path: []string{"config"}, Bulk: true},
	{Area: access.Operations, Path: []string{"clustering", "data-planes"}},
	{Area: access.Workspaces, Path: []string{rest.KindWorkspaces}},
	{Area: access.Security, Path: []string{"admin-tokens"}},
	{Area: access.RBAC, Path: []string{"rbac", "users"}},
}

// handleWhoami responds with the caller's identity and its permissions in the workspace of the path, so that
// a client can hide actions that would be denied.
func (a *api) handleWhoami(c *rest.Call) (rest.Response, error) {
	body := schema.Object{"enforced": a.o.EnforceTokens, "name": nil, "role": nil, "roles": []string{}, "workspace": nil, "expires_at": nil}
	g := c.Caller.Grant
	if g != nil {
		p := g.Principal
		body["name"] = p.Name
		body["workspace"] = rest.OrNull(p.Workspace)
		body["roles"] = append([]string{}, p.Roles...)
		body["role"] = rest.OrNull(strings.Join(p.Roles, ", "))
		if p.Token != nil {
			body["role"] = string(p.Token.Role)
			body["expires_at"] = renderToken(p.Token)["expires_at"]
		}
		if p.Token == nil {
			body["user"] = schema.Object{"admin": p.Account != nil, "workspaces": p.Workspaces(), "weak_token": c.HasWeakToken()}
		}

		read := p.Authorize(access.Attributes{
			Area:      access.Entities,
			Action:    access.Read,
			Workspace: c.WorkspaceName,
			Path:      []string{"plugins"},
		})
		if read != nil && read.Masked {
			body["masked"] = true
		}
	}

	may := schema.Object{}
	for _, attrs := range whoamiAreas {
		attrs.Workspace = c.WorkspaceName
		may[attrs.Area.String()] = slices.DeleteFunc(access.Actions(), func(action access.Action) bool {
			attrs.Action = action
			return g != nil && !a.allowsAnyInArea(g.Principal, attrs)
		})
	}
	body["may"] = may
	return uncached(body), nil
}

// allowsAnyInArea reports whether p may use the endpoint in attrs, or any other endpoint of the same
// area that one of its rules names.
func (a *api) allowsAnyInArea(p *access.Principal, attrs access.Attributes) bool {
	return p.Allows(attrs) || slices.ContainsFunc(p.Rules, func(r access.Rule) bool {
		e, _, found := a.router.Find(r.Endpoint)
		attrs.Path = rest.SplitPath(strings.TrimSuffix(r.Endpoint, "/"))
		return found && e.Scope.Area == attrs.Area && p.Allows(attrs)
	})
}
