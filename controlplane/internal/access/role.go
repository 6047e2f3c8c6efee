package access

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxRules limits the rules of a role, which are read on every request of its users.
const maxRules = 1000

// RBACRole is a named set of rules.
type RBACRole struct {
	Record
	Rules      []Rule `json:"endpoints"`
	Builtin    bool   `json:"-"`
	sluiceOnly bool   // see builtinRole.sluiceOnly
}

// Roles lists the custom and built-in roles.
func (r *Realm) Roles() ([]*RBACRole, error) {
	roles, err := scanIndex[RBACRole](r.tx, KindRoles, workspaceIndex, r.workspace.ID)
	for _, b := range builtinRoles(r.workspace) {
		if !slices.ContainsFunc(roles, func(custom *RBACRole) bool { return custom.Name == b.Name }) {
			roles = append(roles, b)
		}
	}
	return roles, err
}

// Role finds a role by id or name, or returns ErrNotFound.
func (r *Realm) Role(key string) (*RBACRole, error) {
	role, err := findRecord[RBACRole](r, KindRoles, key)
	for _, b := range builtinRoles(r.workspace) {
		if b.ID == key || (b.Name == key && errors.Is(err, ErrNotFound)) {
			return b, nil
		}
	}
	return role, err
}

// SaveRole creates or updates a custom role.
func (r *Realm) SaveRole(role *RBACRole) error {
	if role.Builtin {
		return ErrBuiltin
	}

	for _, b := range builtinRoles(r.workspace) {
		switch {
		case b.ID == role.ID:
			return ErrIDTaken
		case b.Name == role.Name && !b.sluiceOnly:
			return ErrNameTaken
		}
	}

	stored, err := prepareRecord[RBACRole](r, KindRoles, &role.Record)
	if err != nil {
		return err
	}

	affected := role.Rules
	if stored != nil {
		affected = slices.Concat(stored.Rules, role.Rules)
	}
	if err := r.grant.checkCanManage(affected); err != nil {
		return err
	}
	return role.putAs(r.write, KindRoles, role)
}

// AddRule adds a rule to a role and saves it. The rule's workspace may be an id; "" means the
// role's own. A second rule for the same workspace and endpoint is ErrNameTaken.
func (r *Realm) AddRule(role *RBACRole, rule *Rule) error {
	if rule.Workspace == "" || rule.Workspace == r.workspace.ID {
		rule.Workspace = r.workspace.Name
	}

	// Check permissions before looking up the workspace, so that a confined caller cannot find out
	// which workspaces exist.
	if err := r.grant.checkCanManage([]Rule{*rule}); err != nil {
		return err
	}
	switch {
	case role.Builtin:
		return ErrBuiltin
	case len(role.Rules) >= maxRules:
		return schema.Violate("endpoint", fmt.Sprintf("a role can have at most %d endpoints", maxRules))
	case r.workspace.Name != DefaultWorkspace && rule.Workspace != r.workspace.Name:
		return schema.Violate("workspace", "expected '"+r.workspace.Name+"': only roles of the default workspace can cover other workspaces")
	}

	name, err := r.WorkspaceName(rule.Workspace)
	if errors.Is(err, ErrNoWorkspace) {
		return schema.Violate("workspace", "there is no workspace '"+rule.Workspace+"'")
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(role.Rules, func(other Rule) bool { return other.Is(name, rule.Endpoint) }) {
		return ErrNameTaken
	}

	now := r.d.now().Unix()
	rule.Workspace = name
	rule.CreatedAt = now
	rule.UpdatedAt = now
	role.Rules = append(role.Rules, *rule)
	return r.SaveRole(role)
}

// DeleteRole deletes a custom role and removes it from its users.
func (r *Realm) DeleteRole(role *RBACRole) error {
	if role.Builtin {
		return ErrBuiltin
	}
	if err := r.grant.checkCanManage(role.Rules); err != nil {
		return err
	}

	users, err := r.Users()
	if err != nil {
		return err
	}

	for _, u := range users {
		if i := slices.Index(u.Roles, role.ID); i >= 0 {
			u.Roles = slices.Delete(u.Roles, i, i+1)
			if err := u.put(r.write); err != nil {
				return err
			}
		}
	}

	deleted := RoleRef{role.WorkspaceID, role.ID} // a built-in role of another workspace may have the same id
	if err := dropRoleRefs(r.write, func(ref RoleRef) bool { return ref == deleted }); err != nil {
		return err
	}
	return r.write.DeleteLocal(KindRoles, role.ID)
}
