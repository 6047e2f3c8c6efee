package accesscontrol

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/login"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Kong's values of an admin's status.
const (
	statusApproved = 0
	statusInvited  = 4
)

// providerName is a name that an identity provider may have chosen.
var providerName = schema.Field{Type: schema.String, LenMax: new(access.MaxNameLength), NotMatch: "%c", Err: "must not contain control characters"}

var adminSchema = &schema.Schema{Name: "admins", Fields: []schema.Field{
	rbacID,
	providerName.Named("username").AsRequired(),
	providerName.Named("email"),
	providerName.Named("custom_id"),
	{Name: "rbac_token_enabled", Type: schema.Boolean},
	{Name: "enabled", Type: schema.Boolean},
	{Name: "status", Type: schema.Integer}, // generated, but clients send back what they have read
}}

// addAdminRoutes adds Kong Enterprise's endpoints for admins and groups.
func (a *api) addAdminRoutes() {
	const admin, group = "/admins/{admins}", "/groups/{groups}"
	const get, post, put, patch, remove = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete
	h := a.adminHandler
	for pattern, methods := range map[string]map[string]rest.Handler{
		"/admins":             {get: h(nil, listAdmins), post: h(adminSchema, a.createAdmin)},
		admin:                 {get: a.getAdmin, put: h(adminSchema, updateAdmin), patch: h(adminSchema, updateAdmin), remove: h(nil, deleteAdmin)},
		admin + "/roles":      {get: h(nil, handleAdminRoles), post: h(userRolesSchema, handleAdminRoles), remove: h(userRolesSchema, handleAdminRoles)},
		admin + "/identity":   {get: h(nil, handleIdentity), put: h(identitySchema, handleIdentity), remove: h(nil, handleIdentity)},
		admin + "/workspaces": {get: h(nil, adminWorkspaces)},
		"/groups":             {get: h(nil, listGroups), post: h(groupSchema, saveGroup)},
		group:                 {get: h(nil, getGroup), put: h(groupSchema, saveGroup), patch: h(groupSchema, saveGroup), remove: h(nil, deleteGroup)},
		group + "/roles":      {get: h(nil, listGroupRoles), post: h(groupRoleSchema, setGroupRole), remove: h(groupRoleSchema, setGroupRole)},
	} {
		a.router.Add(pattern, methods)
	}
}

// adminHandler is like realmHandler, but runs fn in the default workspace, which has all admins and groups.
func (a *api) adminHandler(s *schema.Schema, fn func(*rbacCall) (rest.Response, error)) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		in, err := decodeRBACBody(c, s)
		if err != nil {
			return rest.Response{}, err
		}
		return a.runInRealm(c, access.DefaultWorkspace, rest.ActionOf(c.Request.Method), in, fn)
	}
}

func renderAdmin(u *access.User) schema.Object {
	status := statusInvited
	if u.Account.Active {
		status = statusApproved
	}
	return schema.Object{
		"id": u.ID, "username": u.Name, "email": rest.OrNull(u.Account.Email), "custom_id": rest.OrNull(u.Account.CustomID), "status": status,
		"enabled": u.Enabled, "rbac_token_enabled": u.Account.TokenEnabled, "created_at": u.CreatedAt, "updated_at": u.UpdatedAt,
	}
}

func listAdmins(c *rbacCall) (rest.Response, error) {
	return listPage(c, c.realm.Admins, renderAdmin, "username", "email", "custom_id", "status", "enabled", "rbac_token_enabled")
}

func (a *api) getAdmin(c *rest.Call) (rest.Response, error) {
	action := access.Read
	switch c.Request.URL.Query().Get("generate_register_url") {
	case "", "false":
	case "true":
		if a.o.Logins.Method() != login.Basic {
			return rest.Response{}, rest.NewError(http.StatusBadRequest, "generate_register_url: requires admin_gui_auth = "+login.Basic)
		}
		action = access.Update
	default:
		return rest.Response{}, rest.NewError(http.StatusBadRequest, "generate_register_url: expected true or false")
	}

	return a.runInRealm(c, access.DefaultWorkspace, action, nil, func(c *rbacCall) (rest.Response, error) {
		u, err := c.realm.Admin(c.Params[0])
		if err != nil {
			return rest.Response{}, err
		}
		body := renderAdmin(u)
		if action == access.Update {
			body["token"], body["register_url"], err = a.o.Logins.Invite(c.Request, c.realm, u)
		}
		return uncached(body), err
	})
}

// createAdmin responds with the admin both at the top level and in "admin", because Kong's clients differ.
func (a *api) createAdmin(c *rbacCall) (rest.Response, error) {
	u := &access.User{Account: access.NewAccount()}
	err := saveAdmin(c, u)
	body := renderAdmin(u)
	body["admin"] = renderAdmin(u)
	if err == nil && a.o.Logins.Method() == login.Basic {
		body["token"], body["register_url"], err = a.o.Logins.Invite(c.Request, c.realm, u)
	}
	return uncached(body), err
}

func updateAdmin(c *rbacCall) (rest.Response, error) {
	u, err := c.realm.Admin(c.Params[0])
	if errors.Is(err, access.ErrNotFound) && c.Request.Method == http.MethodPut {
		key := rest.ParseKey(c.Params[0])
		u = &access.User{Record: access.Record{ID: key.ID}, Account: access.NewAccount()}
		if key.ID == "" {
			c.in["username"] = key.Value
		}
	} else if err != nil {
		return rest.Response{}, err
	}
	err = saveAdmin(c, u)
	return c.respond(renderAdmin(u)), err
}

func saveAdmin(c *rbacCall, u *access.User) error {
	if u.ID == "" {
		assignField(c, "id", &u.ID, uuid.New().String())
	}
	assignField(c, "username", &u.Name, u.Name)
	assignField(c, "enabled", &u.Enabled, enabledByDefault)
	assignField(c, "email", &u.Account.Email, "")
	assignField(c, "custom_id", &u.Account.CustomID, "")
	assignField(c, "rbac_token_enabled", &u.Account.TokenEnabled, true)
	if reason := adminSchema.Partial(schema.Object{"username": u.Name}); reason != nil {
		return &schema.Violation{Fields: reason}
	}
	err := c.realm.SaveUser(u, nil)
	if errors.Is(err, access.ErrNameTaken) {
		return rest.NewError(http.StatusConflict, "an admin or RBAC user already has this username, email or custom_id")
	}
	return err
}

func deleteAdmin(c *rbacCall) (rest.Response, error) {
	return deleteRecord(c, c.realm.Admin, c.realm.DeleteUser, c.realm.Admins, renderAdmin)
}

// handleAdminRoles lists, adds or removes the roles of an admin in the workspace of the path.
func handleAdminRoles(c *rbacCall) (rest.Response, error) {
	u, err := c.realm.Admin(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}

	workspace := cmp.Or(c.WorkspaceName, access.DefaultWorkspace)
	names, changes := c.in["roles"].([]any)
	for _, name := range names {
		role, err := c.findRole("roles", workspace, fmt.Sprint(name))
		if err != nil {
			return rest.Response{}, err
		}
		before := len(u.Roles) + len(u.Account.Roles)
		u.SetRole(role, c.Request.Method == http.MethodPost)
		c.reportRoleRemoval(role, len(u.Roles)+len(u.Account.Roles) < before)
	}
	if changes {
		if err := c.realm.SaveUser(u, nil); err != nil {
			return rest.Response{}, err
		}
	}

	assigned, mapped, err := c.realm.AllRolesOf(u)
	shown := []any{}
	for i, role := range slices.Concat(assigned, mapped) {
		row := renderRole(role)
		row["role_source"] = "local"
		if i >= len(assigned) {
			row["role_source"] = "idp"
		}
		if role.WorkspaceID == cmp.Or(c.WorkspaceID, u.WorkspaceID) {
			shown = append(shown, row)
		}
	}
	return c.respond(schema.Object{"roles": shown}), err
}

// findRole returns the role that a field of the request names.
func (c *rbacCall) findRole(field, workspace, key string) (*access.RBACRole, error) {
	role, err := c.realm.RoleIn(workspace, key)
	if errors.Is(err, access.ErrNotFound) {
		return nil, schema.Violate(field, fmt.Sprintf("there is no role '%s' in workspace '%s'", key, workspace))
	}
	return role, err
}

// adminWorkspaces lists the default workspace and those in which an admin has a role.
func adminWorkspaces(c *rbacCall) (rest.Response, error) {
	u, err := c.realm.Admin(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}

	assigned, mapped, err := c.realm.AllRolesOf(u)
	if err != nil {
		return rest.Response{}, err
	}

	ids := []string{u.WorkspaceID}
	for _, role := range slices.Concat(assigned, mapped) {
		ids = append(ids, role.WorkspaceID)
	}

	slices.Sort(ids)
	var shown []any
	for _, id := range slices.Compact(ids) {
		name, err := c.realm.WorkspaceName(id)
		if err != nil {
			return rest.Response{}, err
		}
		shown = append(shown, schema.Object{"id": id, "name": name})
	}
	return rest.OK(shown)
}
