package accesscontrol

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addRBACRoutes adds Kong Enterprise's RBAC API.
func (a *api) addRBACRoutes() {
	const user, role = "/rbac/users/{rbac_users}", "/rbac/roles/{rbac_roles}"
	const get, post, put, patch, remove = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete
	for pattern, methods := range map[string]map[string]rest.Handler{
		"/rbac/users": {get: a.realmHandler(nil, listUsers), post: a.saveUser},
		user:          {get: a.realmHandler(nil, getUser), put: a.saveUser, patch: a.saveUser, remove: a.realmHandler(nil, deleteUser)},
		user + "/roles": {
			get:    a.realmHandler(nil, handleUserRoles),
			post:   a.realmHandler(userRolesSchema, handleUserRoles),
			remove: a.realmHandler(userRolesSchema, handleUserRoles),
		},
		user + "/permissions": {get: a.realmHandler(nil, userPermissions)},
		"/rbac/roles":         {get: a.realmHandler(nil, listRoles), post: a.realmHandler(roleSchema, saveRole)},
		role: {
			get:    a.roleHandler(nil, getRole),
			put:    a.realmHandler(roleSchema, saveRole),
			patch:  a.realmHandler(roleSchema, saveRole),
			remove: a.realmHandler(nil, deleteRole),
		},
		role + "/permissions": {get: a.roleHandler(nil, rolePermissions)},
		role + "/entities":    {get: a.roleHandler(nil, handleRoleEntities), post: a.roleHandler(nil, handleRoleEntities)},
		role + "/endpoints":   {get: a.roleHandler(nil, listRules), post: a.roleHandler(ruleSchema, addRule)},

		role + "/endpoints/{workspace}/{endpoint}": {
			get:    a.roleHandler(nil, handleRule),
			patch:  a.roleHandler(ruleSchema, handleRule),
			remove: a.roleHandler(nil, handleRule),
		},
	} {
		a.router.Add(pattern, methods)
	}
}

// rbacCall is a request to the RBAC API inside its transaction.
type rbacCall struct {
	*rest.Call
	realm *access.Realm
	// in holds the validated fields of the request body.
	in schema.Object
}

// realmHandler returns a handler that decodes the body (unless s is nil) and runs fn in one transaction.
func (a *api) realmHandler(s *schema.Schema, fn func(*rbacCall) (rest.Response, error)) rest.Handler {
	return func(c *rest.Call) (rest.Response, error) {
		in, err := decodeRBACBody(c, s)
		if err != nil {
			return rest.Response{}, err
		}
		return a.runInTransaction(c, in, fn)
	}
}

func (a *api) runInTransaction(c *rest.Call, in schema.Object, fn func(*rbacCall) (rest.Response, error)) (rest.Response, error) {
	return a.runInRealm(c, cmp.Or(c.WorkspaceName, access.DefaultWorkspace), rest.ActionOf(c.Request.Method), in, fn)
}

func (a *api) runInRealm(
	c *rest.Call, workspace string, action access.Action, in schema.Object, fn func(*rbacCall) (rest.Response, error),
) (out rest.Response, err error) {
	run := func(r *access.Realm) (err error) {
		out, err = fn(&rbacCall{c, r, in})
		return err
	}
	if action == access.Read {
		err = a.o.Tokens.View(c.Ctx, workspace, run)
	} else {
		collection := rest.SplitPath(strings.TrimPrefix(c.Pattern, "/rbac"))[0]
		err = a.o.Tokens.Update(c.Ctx, workspace, string(action)+" RBAC "+collection, run)
	}
	return out, accessError(err, in)
}

// decodeRBACBody decodes and validates the fields present in the request body.
func decodeRBACBody(c *rest.Call, s *schema.Schema) (schema.Object, error) {
	if s == nil {
		return nil, nil
	}

	in, err := c.DecodeBody(s, nil)
	if err != nil {
		return nil, err
	}

	// Ignore generated fields, because clients send back what they have read.
	for _, generated := range []string{"created_at", "updated_at", "ws_id", "user_token_ident", "is_default", "builtin", "role", "role_source", "name_or_id"} {
		delete(in, generated)
	}

	for _, f := range s.Fields {
		if f.Type == schema.Array && in[f.Name] != nil {
			list := splitCommas(in[f.Name])
			if len(list) > rest.MaxArguments {
				return nil, schema.Violate(f.Name, fmt.Sprintf("length must be at most %d", rest.MaxArguments))
			}
			in[f.Name] = list
		}
		if _, given := in[f.Name]; f.Required && !given && c.Request.Method != http.MethodPatch && c.Request.Method != http.MethodPut {
			in[f.Name] = nil
		}
	}

	if reason := s.Partial(in); reason != nil {
		return nil, &schema.Violation{Fields: reason}
	}
	return in, nil
}

// splitCommas turns "a,b" and ["a,b"] into ["a", "b"]. It stops once the list exceeds
// rest.MaxArguments.
func splitCommas(v any) []any {
	list, isList := v.([]any)
	if !isList {
		list = []any{v}
	}

	out := []any{}
	for _, e := range list {
		text, isText := e.(string)
		if !isText {
			return list // the schema rejects it
		}
		for part := range strings.SplitSeq(text, ",") {
			out = append(out, strings.TrimSpace(part))
			if len(out) > rest.MaxArguments {
				return out
			}
		}
	}

	return out
}

// accessError maps the errors of package access to responses; in is the request's body.
func accessError(err error, in schema.Object) error {
	switch {
	case errors.Is(err, access.ErrNotFound), errors.Is(err, access.ErrNoWorkspace):
		return rest.ErrNotFound
	case errors.Is(err, access.ErrNameTaken):
		return uniqueViolation("name", in["name"])
	case errors.Is(err, access.ErrIDTaken):
		return uniqueViolation("id", in["id"])
	case errors.Is(err, access.ErrTokenTaken), errors.Is(err, access.ErrIdentityTaken):
		return rest.NewError(http.StatusConflict, err.Error())
	case errors.Is(err, access.ErrEscalation):
		return rest.NewError(http.StatusForbidden, err.Error())
	case errors.Is(err, access.ErrBuiltin), errors.Is(err, access.ErrLastAdmin):
		return rest.NewError(http.StatusBadRequest, err.Error())
	}
	return err
}

func uniqueViolation(field string, value any) error {
	return &reject.Error{
		Code:    reject.CodeUniqueViolation,
		Name:    "unique constraint violation",
		Message: fmt.Sprintf(`UNIQUE violation detected on '{%s="%v"}'`, field, value),
		Fields:  schema.Object{field: value},
	}
}

const msgMissingField = "required field missing"

var (
	rbacID   = schema.Field{Name: "id", Type: schema.String, UUID: true}
	rbacName = schema.Field{
		Name:     "name",
		Type:     schema.String,
		Required: true,
		LenMax:   new(128),
		NotMatch: "[%c,/]",
		Err:      "must not contain commas, slashes or control characters",
	}
	rbacComment = schema.Field{Name: "comment", Type: schema.String, LenMin: new(0), LenMax: new(1024)}
)

// findOrNewRecord returns the user or role that a POST, PUT or PATCH writes: the stored one, or a new one.
func findOrNewRecord[T any](c *rbacCall, s *schema.Schema, find func(key string) (*T, error)) (*T, error) {
	if c.Request.Method == http.MethodPost {
		return new(T), nil
	}

	key := rest.ParseKey(c.Params[0])
	v, err := find(cmp.Or(key.ID, key.Value))
	if c.Request.Method == http.MethodPatch {
		return v, err
	}

	if key.ID != "" {
		c.in["id"] = key.ID
	} else {
		c.in["name"] = key.Value
	}

	if reason := s.Partial(schema.Object{"name": c.in["name"]}); reason != nil {
		return nil, &schema.Violation{Fields: reason}
	}
	if errors.Is(err, access.ErrNotFound) {
		return new(T), c.AuthorizeCreate()
	}
	return v, err
}

// assignField copies a field of the request body to dst. If the field is null or absent, dst is set to
// fallback, except that PATCH leaves dst unchanged for an absent field.
func assignField[T any](c *rbacCall, field string, dst *T, fallback T) {
	v, given := c.in[field]
	if typed, set := v.(T); set {
		*dst = typed
	} else if given || c.Request.Method != http.MethodPatch {
		*dst = fallback
	}
}

func (c *rbacCall) assignRecord(r *access.Record) {
	if r.ID == "" {
		assignField(c, "id", &r.ID, uuid.New().String())
		r.ID = strings.ToLower(r.ID)
	}
	assignField(c, "name", &r.Name, "")
	assignField(c, "comment", &r.Comment, "")
}

func renderRecord(r *access.Record) schema.Object {
	return schema.Object{"id": r.ID, "name": r.Name, "comment": rest.OrNull(r.Comment), "created_at": r.CreatedAt, "updated_at": r.UpdatedAt}
}

// respond returns a response whose status depends on the request method.
func (c *rbacCall) respond(body schema.Object) rest.Response {
	switch c.Request.Method {
	case http.MethodPost:
		return rest.Response{Status: http.StatusCreated, Body: body}
	case http.MethodDelete:
		return rest.Response{Status: http.StatusNoContent}
	}
	return rest.Response{Status: http.StatusOK, Body: body}
}

// listPage responds with one page of users or roles, sorted by id. It filters by id and by fields.
func listPage[T any](c *rbacCall, all func() ([]T, error), show func(T) schema.Object, fields ...string) (rest.Response, error) {
	// Kong's all_workspaces changes nothing here, because admins belong to no workspace.
	accepts, err := c.RowFilter(append([]string{"id"}, fields...), rest.ParamNameContains, "all_workspaces")
	if err != nil {
		return rest.Response{}, err
	}

	query := c.Request.URL.Query()
	size, offset, err := rest.ParsePaging(query)
	if err != nil {
		return rest.Response{}, err
	}
	if offset != "" && !rest.IsUUID(offset) {
		return rest.Response{}, rest.InvalidOffset(offset)
	}

	list, err := all()
	if err != nil {
		return rest.Response{}, err
	}

	var p catalog.Page
	id := func(row schema.Object) string { return fmt.Sprint(row["id"]) }
	name := func(row schema.Object) string { return fmt.Sprint(cmp.Or(row["name"], row["username"])) }
	search := strings.ToLower(query.Get(rest.ParamNameContains))
	for _, v := range list {
		row := show(v)
		if id(row) > offset && accepts(row) && strings.Contains(strings.ToLower(name(row)), search) {
			p.Entities = append(p.Entities, row)
		}
	}

	slices.SortFunc(p.Entities, func(a, b schema.Object) int { return strings.Compare(id(a), id(b)) })
	if len(p.Entities) > size {
		p.Entities = p.Entities[:size]
		p.Next = id(p.Entities[size-1])
	}
	return rest.OK(rest.PageBody(c.Call, p, query, true))
}
