package accesscontrol

import (
	"maps"
	"net/http"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/openapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Operations describes the package's endpoints for the OpenAPI document.
func Operations() openapi.Operations {
	role := openapi.Named("rbac_role", openapi.Extend(openapi.Like(renderRole(&access.RBACRole{})), openapi.Members{
		"is_default?": openapi.Boolean, // decK gets neither
		"builtin?":    openapi.Boolean,
	}))
	heldRoles := openapi.Array(openapi.Extend(role, openapi.Members{"role_source": openapi.Enum("local", "idp"), "ws_id?": openapi.String}))

	action := openapi.Object(openapi.Members{"negative": openapi.Boolean})
	permissions := openapi.Named("permissions", openapi.Object(openapi.Members{
		"endpoints": openapi.Map(openapi.Map(openapi.Object(openapi.Members{"actions": openapi.Map(action)}))),
		"entities":  openapi.AnyObject,
	}))

	all := tokenOperations()
	maps.Copy(all, rbacOperations(role, heldRoles, permissions))
	maps.Copy(all, adminOperations(heldRoles, permissions))
	maps.Copy(all, groupOperations())
	maps.Copy(all, auditOperations())
	return all
}

func tokenOperations() openapi.Operations {
	token := openapi.Named("admin_token", openapi.Extend(openapi.Like(renderToken(&access.Token{})), openapi.Members{
		"expires_at": openapi.Nullable(openapi.Integer),
	}))
	created := openapi.Extend(token, openapi.Members{"token": openapi.String})

	return openapi.Operations{
		"GET /whoami":                         {Summary: "Get the current token's identity and permissions", Responses: openapi.OK(whoamiSchema())},
		"GET /admin-tokens":                   {Summary: "List admin tokens", Responses: openapi.OK(openapi.Page(token))},
		"POST /admin-tokens":                  {Summary: "Create an admin token", Body: openapi.Input(tokenSchema), Responses: openapi.Created(created)},
		"GET /admin-tokens/{admin_tokens}":    {Summary: "Get an admin token", Responses: openapi.OK(token)},
		"DELETE /admin-tokens/{admin_tokens}": {Summary: "Revoke an admin token", Responses: openapi.NoContent()},
	}
}

func whoamiSchema() openapi.Schema {
	may := openapi.Members{}
	for _, s := range whoamiAreas {
		may[s.Area.String()] = openapi.Array(openapi.Enum(access.Actions()...))
	}

	text := openapi.Nullable(openapi.String)
	user := openapi.Object(openapi.Members{"admin": openapi.Boolean, "weak_token": openapi.Boolean, "workspaces": openapi.TypeOf[[]string]()})
	return openapi.Object(openapi.Members{
		"enforced":   openapi.Boolean,
		"name":       text,
		"role":       text,
		"roles":      openapi.Strings,
		"workspace":  text,
		"expires_at": openapi.Nullable(openapi.Integer),
		"masked?":    openapi.Boolean,
		"user?":      user,
		"may":        openapi.Object(may),
	})
}

// recordOperations describes a collection of users, roles, admins or groups. The path of a PUT can give the name.
func recordOperations(collection, key string, s *schema.Schema, record openapi.Schema) openapi.Operations {
	item := collection + "/{" + key + "}"
	filter := openapi.Parameter(rest.ParamNameContains, "Case-insensitive substring of the name.", openapi.String)
	return openapi.Operations{
		"GET " + collection:  {Parameters: openapi.Paging(filter), Responses: openapi.OK(openapi.Page(record))},
		"POST " + collection: {Summary: "Create one of the " + key, Body: openapi.Input(s), Responses: openapi.Created(record)},
		"GET " + item:        {Responses: openapi.OK(record)},
		"PUT " + item:        {Body: openapi.PartialInput(s), Responses: openapi.OK(record)},
		"PATCH " + item:      {Body: openapi.PartialInput(s), Responses: openapi.OK(record)},
		"DELETE " + item:     {Responses: openapi.NoContent()},
	}
}

func rbacOperations(role, heldRoles, permissions openapi.Schema) openapi.Operations {
	const userPath, rolePath = "/rbac/users/{rbac_users}", "/rbac/roles/{rbac_roles}"
	const rulePath = rolePath + "/endpoints/{workspace}/{endpoint}"

	user := openapi.Named("rbac_user", openapi.Like(renderUser(&access.User{})))
	userRoles := openapi.Object(openapi.Members{"user": user, "roles": heldRoles})
	rule := openapi.Named("rbac_endpoint", openapi.Extend(openapi.Like(renderRule(&access.RBACRole{}, &access.Rule{})), openapi.Members{
		"scopes?":       openapi.TypeOf[[]string](),
		"write_scopes?": openapi.TypeOf[[]string](),
	}))

	all := openapi.Operations{
		"GET " + userPath + "/roles":       {Responses: openapi.OK(userRoles)},
		"POST " + userPath + "/roles":      {Summary: "Give roles to a user", Body: openapi.Input(userRolesSchema), Responses: openapi.Created(userRoles)},
		"DELETE " + userPath + "/roles":    {Body: openapi.Input(userRolesSchema), Responses: openapi.NoContent()},
		"GET " + userPath + "/permissions": {Responses: openapi.OK(permissions)},
		"GET " + rolePath + "/permissions": {Responses: openapi.OK(permissions)},
		"GET " + rolePath + "/entities":    {Responses: openapi.OK(openapi.Page(openapi.AnyObject))},
		"POST " + rolePath + "/entities":   {Summary: "Refuse to add an entity permission"},
		"GET " + rolePath + "/endpoints":   {Responses: openapi.OK(openapi.Page(rule))},
		"POST " + rolePath + "/endpoints":  {Summary: "Add a rule to a role", Body: openapi.Input(ruleSchema), Responses: openapi.Created(rule)},
		"GET " + rulePath:                  {Responses: openapi.OK(rule)},
		"PATCH " + rulePath:                {Body: openapi.PartialInput(ruleSchema), Responses: openapi.OK(rule)},
		"DELETE " + rulePath:               {Responses: openapi.NoContent()},
	}
	maps.Copy(all, recordOperations("/rbac/users", "rbac_users", userSchema, user))
	maps.Copy(all, recordOperations("/rbac/roles", "rbac_roles", roleSchema, role))
	return all
}

func adminOperations(heldRoles, permissions openapi.Schema) openapi.Operations {
	const path = "/admins/{admins}"

	admin := openapi.Named("admin", openapi.Like(renderAdmin(&access.User{Account: access.NewAccount()})))
	invited := openapi.Extend(admin, openapi.Members{"token?": openapi.String, "register_url?": openapi.String})
	created := openapi.Extend(invited, openapi.Members{"admin": admin})
	roles := openapi.Object(openapi.Members{"roles": heldRoles})
	identity := openapi.Like(schema.Object{"issuer": nil, "subject": nil})
	workspace := openapi.Object(openapi.Members{"id": openapi.String, "name": openapi.String})
	userInfo := openapi.Object(openapi.Members{
		"admin":       admin,
		"groups":      openapi.Strings,
		"workspaces":  openapi.Array(openapi.Object(openapi.Members{"name": openapi.String})),
		"permissions": permissions,
	})
	invite := openapi.BoolParameter("generate_register_url", "Also create an invitation, with which the admin sets a password.")
	logout := openapi.BoolParameter("session_logout", "Accepted for Kong's clients.")
	empty := openapi.Object(nil)

	all := recordOperations("/admins", "admins", adminSchema, admin)
	maps.Copy(all, openapi.Operations{
		"POST /admins":                 {Summary: "Invite an admin", Body: openapi.Input(adminSchema), Responses: openapi.OK(created)},
		"GET " + path:                  {Parameters: []any{invite}, Responses: openapi.OK(invited)},
		"GET " + path + "/roles":       {Responses: openapi.OK(roles)},
		"POST " + path + "/roles":      {Summary: "Give roles to an admin", Body: openapi.Input(userRolesSchema), Responses: openapi.Created(roles)},
		"DELETE " + path + "/roles":    {Body: openapi.Input(userRolesSchema), Responses: openapi.NoContent()},
		"GET " + path + "/identity":    {Responses: openapi.OK(identity)},
		"PUT " + path + "/identity":    {Body: openapi.Input(identitySchema), Responses: openapi.OK(identity)},
		"DELETE " + path + "/identity": {Responses: openapi.NoContent()},
		"GET " + path + "/workspaces":  {Responses: openapi.OK(openapi.Array(workspace))},

		"GET /userinfo":               {Responses: openapi.OK(userInfo)},
		"GET /auth":                   {Summary: "Log in", Responses: openapi.Responses{http.StatusOK: empty, http.StatusFound: nil}, HTMLErrors: true},
		"POST /auth":                  {Summary: "Log in", Responses: openapi.OK(empty)},
		"DELETE /auth":                {Summary: "Log out", Parameters: []any{logout}, Responses: openapi.OK(empty)},
		"POST /admins/register":       {Summary: "Accept an invitation", Body: openapi.Input(registrationSchema), Responses: openapi.Created(nil)},
		"PATCH /admins/self/password": {Body: openapi.Input(passwordSchema), Responses: openapi.OK(empty)},
		"PATCH /admins/self/token":    {Responses: openapi.OK(openapi.Object(openapi.Members{"token": openapi.String}))},
	})
	return all
}

func groupOperations() openapi.Operations {
	const path = "/groups/{groups}/roles"

	role := openapi.Like(renderGroupRole(&access.Group{}, &access.RBACRole{}))
	body := openapi.Input(groupRoleSchema)
	query := openapi.Query([][2]string{
		{rest.ParamRoleID, "The id or name of the role, unless the body has it."},
		{rest.ParamWorkspaceID, "The role's workspace."},
	})

	all := recordOperations("/groups", "groups", groupSchema, openapi.Named("group", openapi.Like(renderGroup(&access.Group{}))))
	maps.Copy(all, openapi.Operations{
		"GET " + path:    {Responses: openapi.OK(openapi.Page(role))},
		"POST " + path:   {Summary: "Give a role to a group", Parameters: query, Body: body, Responses: openapi.Created(role)},
		"DELETE " + path: {Parameters: query, Body: body, Responses: openapi.NoContent()},
	})
	return all
}

func auditOperations() openapi.Operations {
	list := func(name string, sample schema.Object, filters []string, more openapi.Members) openapi.Operation {
		var query [][2]string
		for _, filter := range filters {
			query = append(query, [2]string{filter, "Only the entries with this " + filter + "."})
		}
		times := [][2]string{{"before", "Unix seconds or an RFC 3339 time."}, {"after", "Unix seconds or an RFC 3339 time."}}

		more["revision"] = openapi.Nullable(openapi.Integer)
		entry := openapi.Named(name, openapi.Extend(openapi.Like(sample), more))
		return openapi.Operation{
			Parameters: openapi.Paging(openapi.Query(slices.Concat(query, times), "revision", "status")...),
			Responses:  openapi.OK(openapi.Extend(openapi.Page(entry), openapi.Members{"total": openapi.Integer})),
		}
	}

	request, object := audit.SampleEntries()
	names := openapi.TypeOf[[]string]()
	return openapi.Operations{
		"GET /audit/requests": list("audit_request", request, requestFilters, openapi.Members{}),
		"GET /audit/objects":  list("audit_object", object, objectFilters, openapi.Members{"removed_from_entity": names, "changed": names}),
	}
}
