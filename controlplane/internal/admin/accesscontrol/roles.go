package accesscontrol

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	roleSchema = &schema.Schema{Name: access.KindRoles, Fields: []schema.Field{rbacID, rbacName, rbacComment}}
	ruleSchema = &schema.Schema{Name: "rbac_role_endpoints", Fields: []schema.Field{
		{Name: "workspace", Type: schema.String, LenMax: new(256)},
		{Name: "endpoint", Type: schema.String, Required: true, LenMax: new(1024), Check: checkEndpoint},
		{
			Name:     "actions",
			Type:     schema.Array,
			Elements: new(schema.OneOf(access.Any, "read", "create", "update", "delete")),
			Required: true,
			LenMin:   new(1),
			LenMax:   new(16),
		},
		{Name: "negative", Type: schema.Boolean, Default: false},
		rbacComment,
	}}
	endpointPattern = regexp.MustCompile(`^(\*|(/(\*|[^/*?]+))*/?)$`)
)

// checkEndpoint rejects endpoint patterns that can never match. A negative rule with such a pattern
// would silently deny nothing.
func checkEndpoint(v any) error {
	if text, _ := v.(string); !endpointPattern.MatchString(text) {
		return errors.New("expected * or a path starting with /, in which * stands for a whole segment")
	}
	return nil
}

// roleHandler is like realmHandler, but also looks up the role named in the path and passes it to fn.
func (a *api) roleHandler(s *schema.Schema, fn func(*rbacCall, *access.RBACRole) (rest.Response, error)) rest.Handler {
	return a.realmHandler(s, func(c *rbacCall) (rest.Response, error) {
		role, err := c.realm.Role(c.Params[0])
		if err != nil {
			return rest.Response{}, err
		}
		return fn(c, role)
	})
}

func renderRole(r *access.RBACRole) schema.Object {
	out := renderRecord(&r.Record)
	out["builtin"] = r.Builtin
	out["is_default"] = false
	return out
}

// listRoles hides the built-in roles from decK, which deletes every listed role that its file lacks, and
// whose files cannot express their scopes. It would also report is_default as a change.
func listRoles(c *rbacCall) (rest.Response, error) {
	if !c.FromDecK() {
		return listPage(c, c.realm.Roles, renderRole, "name", "comment", "builtin")
	}
	custom := func() ([]*access.RBACRole, error) {
		roles, err := c.realm.Roles()
		return slices.DeleteFunc(roles, func(r *access.RBACRole) bool { return r.Builtin }), err
	}
	return listPage(c, custom, func(r *access.RBACRole) schema.Object { return renderRecord(&r.Record) })
}

func getRole(_ *rbacCall, role *access.RBACRole) (rest.Response, error) {
	return rest.OK(renderRole(role))
}

func saveRole(c *rbacCall) (rest.Response, error) {
	role, err := findOrNewRecord(c, roleSchema, c.realm.Role)
	if err != nil {
		return rest.Response{}, err
	}
	c.assignRecord(&role.Record)
	err = c.realm.SaveRole(role)
	return c.respond(renderRole(role)), err
}

func deleteRole(c *rbacCall) (rest.Response, error) {
	return deleteRecord(c, c.realm.Role, c.realm.DeleteRole, c.realm.Roles, renderRole)
}

func handleRoleEntities(c *rbacCall, _ *access.RBACRole) (rest.Response, error) {
	if c.Request.Method == http.MethodPost {
		return rest.Response{}, schema.Violate("entity_id", "entity permissions are "+schema.MsgUnsupported)
	}
	return rest.OK(schema.Object{"data": []any{}, "next": nil})
}

func renderRule(role *access.RBACRole, r *access.Rule) schema.Object {
	out := schema.Object{
		"role": schema.Object{"id": role.ID}, "workspace": r.Workspace, "endpoint": r.Endpoint, "actions": r.Actions, "negative": r.Negative,
		"comment": rest.OrNull(r.Comment), "created_at": max(r.CreatedAt, role.CreatedAt), "updated_at": max(r.UpdatedAt, role.CreatedAt),
	}
	if !role.Builtin {
		return out
	}
	out["scopes"] = scopeNames(r)
	// A built-in role may have a second rule, for writes. Clients identify a rule by its workspace and
	// endpoint, so they see both as one.
	if len(role.Rules) > 1 {
		out["actions"] = slices.Concat(r.Actions, role.Rules[1].Actions)
		out["write_scopes"] = scopeNames(&role.Rules[1])
	}
	return out
}

func scopeNames(r *access.Rule) (names []string) {
	for _, area := range access.Areas() {
		if r.Covers(area) {
			names = append(names, area.String())
		}
	}
	return names
}

func listRules(c *rbacCall, role *access.RBACRole) (rest.Response, error) {
	rules := role.Rules
	if role.Builtin {
		rules = rules[:1] // see renderRule
	}
	list := make([]any, len(rules))
	for i := range rules {
		list[i] = renderRule(role, &rules[i])
	}
	return c.FilteredRows(list, "workspace", "endpoint", "negative", "comment")
}

func (c *rbacCall) assignRule(r *access.Rule) {
	assignField(c, "negative", &r.Negative, false)
	assignField(c, "comment", &r.Comment, "")
	if given, changed := c.in["actions"].([]any); changed {
		r.Actions = slices.DeleteFunc(access.Actions(), func(a access.Action) bool {
			return !slices.Contains(given, any(access.Any)) && !slices.Contains(given, any(string(a)))
		})
	}
}

func addRule(c *rbacCall, role *access.RBACRole) (rest.Response, error) {
	rule := new(access.Rule)
	assignField(c, "workspace", &rule.Workspace, "")
	assignField(c, "endpoint", &rule.Endpoint, "")
	c.assignRule(rule)
	err := c.realm.AddRule(role, rule)
	if errors.Is(err, access.ErrNameTaken) {
		err = uniqueViolation("endpoint", rule.Endpoint)
	}
	return c.respond(renderRule(role, rule)), err
}

// handleRule reads, updates or deletes the rule for a workspace and an endpoint.
func handleRule(c *rbacCall, role *access.RBACRole) (rest.Response, error) {
	workspace, err := c.realm.WorkspaceName(c.Params[1])
	if errors.Is(err, access.ErrNoWorkspace) {
		workspace = c.Params[1] // a negative rule outlasts its workspace
	} else if err != nil {
		return rest.Response{}, err
	}

	// Clients put either one or two slashes between the workspace and the endpoint, so try both.
	i := slices.IndexFunc(role.Rules, func(r access.Rule) bool { return r.Is(workspace, c.Params[2][1:]) })
	if i < 0 {
		i = slices.IndexFunc(role.Rules, func(r access.Rule) bool { return r.Is(workspace, c.Params[2]) })
	}
	if i < 0 {
		return rest.Response{}, rest.ErrNotFound
	}

	rule := &role.Rules[i]
	switch c.Request.Method {
	case http.MethodDelete:
		role.Rules = slices.Delete(role.Rules, i, i+1)
		return c.respond(nil), c.realm.SaveRole(role)
	case http.MethodPatch:
		for field, stored := range map[string]string{"workspace": rule.Workspace, "endpoint": rule.Endpoint} {
			if v := c.in[field]; v != nil && v != stored {
				return rest.Response{}, schema.Violate(field, "cannot be changed: delete the rule and add a new one")
			}
		}
		c.assignRule(rule)
		rule.UpdatedAt = time.Now().Unix()
		err = c.realm.SaveRole(role)
	}
	return c.respond(renderRule(role, rule)), err
}

func rolePermissions(_ *rbacCall, role *access.RBACRole) (rest.Response, error) {
	return rest.OK(renderPermissions(role))
}

// renderPermissions merges rules by workspace, endpoint and action.
func renderPermissions(roles ...*access.RBACRole) schema.Object {
	endpoints := schema.Object{}
	for _, role := range roles {
		for _, r := range role.Rules {
			for _, action := range r.Actions {
				node := endpoints
				for _, key := range []string{r.Workspace, r.Endpoint, "actions", string(action)} {
					if node[key] == nil {
						node[key] = schema.Object{}
					}
					node, _ = node[key].(schema.Object)
				}
				denied, _ := node["negative"].(bool)
				node["negative"] = denied || r.Negative
			}
		}
	}
	return schema.Object{"endpoints": endpoints, "entities": schema.Object{}}
}
