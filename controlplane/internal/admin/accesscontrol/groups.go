package accesscontrol

import (
	"cmp"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	groupSchema     = &schema.Schema{Name: "groups", Fields: []schema.Field{rbacID, providerName.Named("name").AsRequired(), rbacComment}}
	groupRoleSchema = &schema.Schema{Name: "group_rbac_roles", Fields: []schema.Field{
		{Name: rest.ParamRoleID, Type: schema.String},
		{Name: rest.ParamWorkspaceID, Type: schema.String},
		{Name: "group_id", Type: schema.String}, // repeats the path
	}}
)

func renderGroup(g *access.Group) schema.Object { return renderRecord(&g.Record) }

func listGroups(c *rbacCall) (rest.Response, error) {
	return listPage(c, c.realm.Groups, renderGroup, "name", "comment")
}

func getGroup(c *rbacCall) (rest.Response, error) {
	g, err := c.realm.Group(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	return rest.OK(renderGroup(g))
}

func saveGroup(c *rbacCall) (rest.Response, error) {
	g, err := findOrNewRecord(c, groupSchema, c.realm.Group)
	if err != nil {
		return rest.Response{}, err
	}
	c.assignRecord(&g.Record)
	err = c.realm.SaveGroup(g)
	return c.respond(renderGroup(g)), err
}

func deleteGroup(c *rbacCall) (rest.Response, error) {
	return deleteRecord(c, c.realm.Group, c.realm.DeleteGroup, c.realm.Groups, renderGroup)
}

func renderGroupRole(g *access.Group, role *access.RBACRole) schema.Object {
	return schema.Object{
		"group":     schema.Object{"id": g.ID, "name": g.Name, "comment": rest.OrNull(g.Comment)},
		"rbac_role": schema.Object{"id": role.ID, "name": role.Name},
		"workspace": schema.Object{"id": role.WorkspaceID},
	}
}

func listGroupRoles(c *rbacCall) (rest.Response, error) {
	g, err := c.realm.Group(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	roles, err := c.realm.Resolve(g.Roles)
	if err != nil {
		return rest.Response{}, err
	}

	shown := make([]any, len(roles))
	for i, role := range roles {
		shown[i] = renderGroupRole(g, role)
	}
	return c.FilteredRows(shown, "rbac_role.id", "rbac_role.name", "workspace.id")
}

// setGroupRole adds or removes the role that the body or the query names.
func setGroupRole(c *rbacCall) (rest.Response, error) {
	g, err := c.realm.Group(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	argument := func(name string) string { return cmp.Or(schema.GetString(c.in, name), c.Request.URL.Query().Get(name)) }
	key := argument(rest.ParamRoleID)
	if key == "" {
		return rest.Response{}, schema.Violate(rest.ParamRoleID, msgMissingField)
	}
	role, err := c.findRole(rest.ParamRoleID, cmp.Or(argument(rest.ParamWorkspaceID), c.WorkspaceName, access.DefaultWorkspace), key)
	if err != nil {
		return rest.Response{}, err
	}
	before := len(g.Roles)
	g.SetRole(role, c.Request.Method == http.MethodPost)
	c.reportRoleRemoval(role, len(g.Roles) < before)
	err = c.realm.SaveGroup(g)
	return c.respond(renderGroupRole(g, role)), err
}
