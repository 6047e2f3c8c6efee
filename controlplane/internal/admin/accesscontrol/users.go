package accesscontrol

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const enabledByDefault = true

var (
	userSchema = &schema.Schema{Name: access.KindUsers, Fields: []schema.Field{
		rbacID,
		rbacName,
		rbacComment,
		{Name: "user_token", Type: schema.String, Required: true},
		{Name: "enabled", Type: schema.Boolean, Default: enabledByDefault},
	}}
	userRolesSchema = &schema.Schema{Name: "rbac_user_roles", Fields: []schema.Field{
		{Name: "roles", Type: schema.Array, Elements: &schema.Field{Type: schema.String}, Required: true, LenMin: new(1), LenMax: new(1000)},
		schema.RecordOf(schema.Field{Name: "id", Type: schema.String}).Named("user"), // Terraform repeats the user of the path
	}}
)

// Schemas returns the schemas of RBAC users, roles and rules, for /schemas.
func Schemas() []*schema.Schema { return []*schema.Schema{userSchema, roleSchema, ruleSchema} }

func renderUser(u *access.User) schema.Object {
	out := renderRecord(&u.Record)
	out["enabled"] = u.Enabled
	out["user_token"] = audit.Masked
	out["user_token_ident"] = u.TokenIdent()
	return out
}

func listUsers(c *rbacCall) (rest.Response, error) {
	return listPage(c, c.realm.Users, renderUser, "name", "comment", "enabled")
}

func getUser(c *rbacCall) (rest.Response, error) {
	u, err := c.realm.User(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	return rest.OK(renderUser(u))
}

func (a *api) saveUser(c *rest.Call) (rest.Response, error) {
	in, err := decodeRBACBody(c, userSchema)
	if err != nil {
		return rest.Response{}, err
	}

	var token *access.UserToken
	if text, given := in["user_token"].(string); given && text != audit.Masked {
		if token, err = access.NewUserToken(text); err != nil {
			return rest.Response{}, schema.Violate("user_token", err.Error())
		}
		if access.IsGuessableToken(text) {
			c.Writer.Header().Add(rest.HeaderWarning, "user_token "+access.GuessableAdvice)
			a.o.Logger.Warn("a user_token "+access.GuessableAdvice, "path", a.maskPath(c.Request.URL.Path), "name", in["name"])
		}
	}

	return a.runInTransaction(c, in, func(c *rbacCall) (rest.Response, error) {
		u, err := findOrNewRecord(c, userSchema, c.realm.User)
		if err != nil {
			return rest.Response{}, err
		}
		created := u.ID == ""
		if created && token == nil {
			return rest.Response{}, schema.Violate("user_token", msgMissingField)
		}

		c.assignRecord(&u.Record)
		assignField(c, "enabled", &u.Enabled, enabledByDefault)
		// As in Kong, a new user gets the role of the same name, such as super-admin.
		switch role, err := c.realm.Role(u.Name); {
		case err == nil && created:
			u.Roles = []string{role.ID}
		case err != nil && !errors.Is(err, access.ErrNotFound):
			return rest.Response{}, err
		}

		err = c.realm.SaveUser(u, token)
		return c.respond(renderUser(u)), err
	})
}

func deleteUser(c *rbacCall) (rest.Response, error) {
	return deleteRecord(c, c.realm.User, c.realm.DeleteUser, c.realm.Users, renderUser)
}

// deleteRecord deletes the user or role named in the path. As with entities, deleting one that does not
// exist succeeds, unless another was meant.
func deleteRecord[T any](
	c *rbacCall, find func(string) (T, error), remove func(T) error, all func() ([]T, error), show func(T) schema.Object,
) (rest.Response, error) {
	v, err := find(c.Params[0])
	switch {
	case err == nil:
		err = remove(v)
		c.ReportDeletionByKey(true, "name")
	case errors.Is(err, access.ErrNotFound):
		records, _ := all() // without them, this is an ordinary miss
		if err = refuseNearMiss(c.Call, records, show); err == nil {
			c.ReportDeletionByKey(false, "name")
		}
	}
	return c.respond(nil), err
}

// refuseNearMiss returns a 404 if the key of a DELETE is a record's name in another case, or its custom_id.
func refuseNearMiss[T any](c *rest.Call, records []T, show func(T) schema.Object) error {
	for _, record := range records {
		row := show(record)
		for _, field := range []string{"name", "username", "custom_id"} {
			value := schema.GetString(row, field)
			id := schema.GetString(row, "id")
			if strings.EqualFold(value, c.Params[0]) && c.CanReadSibling(id, value) {
				return rest.NearMissError(fmt.Sprintf("the %s %.100q belongs to %s/%s", field, value, path.Dir(c.Path()), id))
			}
		}
	}
	return nil
}

// reportRoleRemoval warns of a DELETE that names a role that the user, admin or group does not have.
func (c *rbacCall) reportRoleRemoval(role *access.RBACRole, removed bool) {
	if c.Request.Method != http.MethodDelete {
		return
	}
	c.ReportDeletion(removed, role.WorkspaceID+role.ID, func() string {
		return fmt.Sprintf("the role %.100q of this workspace is not assigned here. List the roles at this path to find the right one", role.Name)
	})
}

// handleUserRoles lists, adds or removes the roles of a user.
func handleUserRoles(c *rbacCall) (rest.Response, error) {
	u, err := c.realm.User(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	if id := schema.GetString(c.in, "user.id"); id != "" && id != u.ID && id != u.Name {
		return rest.Response{}, schema.Violate("user", "must be the user in the path")
	}

	names, changes := c.in["roles"].([]any)
	for _, name := range names {
		role, err := c.realm.Role(fmt.Sprint(name))
		if errors.Is(err, access.ErrNotFound) {
			return rest.Response{}, schema.Violate("roles", fmt.Sprintf("role not found with name '%v'", name))
		}
		if err != nil {
			return rest.Response{}, err
		}

		before := len(u.Roles)
		u.Roles = slices.DeleteFunc(u.Roles, func(id string) bool {
			// Compare by name, not by id: a custom role can shadow a built-in role of the same name
			// that the user still has.
			held, err := c.realm.Role(id)
			return err == nil && held.Name == role.Name
		})
		c.reportRoleRemoval(role, len(u.Roles) < before)
		if c.Request.Method == http.MethodPost {
			u.Roles = append(u.Roles, role.ID)
		}
	}
	if changes {
		if err := c.realm.SaveUser(u, nil); err != nil {
			return rest.Response{}, err
		}
	}

	roles, err := c.realm.RolesOf(u)
	// Terraform takes the first role of the response for the one that it added.
	if i := slices.IndexFunc(roles, func(r *access.RBACRole) bool { return slices.Contains(names, any(r.Name)) }); i > 0 {
		roles[0], roles[i] = roles[i], roles[0]
	}

	shown := make([]any, len(roles))
	for i, role := range roles {
		row := renderRole(role)
		row["ws_id"] = role.WorkspaceID
		row["role_source"] = "local"
		shown[i] = row
	}
	return c.respond(schema.Object{"user": renderUser(u), "roles": shown}), err
}

func userPermissions(c *rbacCall) (rest.Response, error) {
	u, err := c.realm.User(c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}
	assigned, mapped, err := c.realm.AllRolesOf(u)
	roles := slices.Concat(assigned, mapped)
	if c.Confined() {
		roles = slices.DeleteFunc(roles, func(role *access.RBACRole) bool { return role.WorkspaceID != u.WorkspaceID })
	}
	return c.respond(renderPermissions(roles...)), err
}
