package access

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const kindWorkspaces = "workspaces"

type workspace struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	CreatedAt int64  `json:"created_at"`
}

func findWorkspace(tx store.Tx, name string) (*workspace, error) {
	all, err := readAll[workspace](tx, kindWorkspaces, "")
	if err != nil {
		return nil, err
	}
	for _, w := range all {
		if w.Name == name {
			return w, nil
		}
	}
	return nil, ErrNoWorkspace
}

// WorkspaceName resolves a workspace name, id or Any to the name used in rules.
func (r *Realm) WorkspaceName(key string) (string, error) {
	if key == Any {
		return Any, nil
	}
	w, err := findWorkspace(r.tx, key)
	if errors.Is(err, ErrNoWorkspace) {
		w, err = getRecord[workspace](r.tx, kindWorkspaces, key)
		if errors.Is(err, ErrNotFound) {
			err = ErrNoWorkspace
		}
	}
	if err != nil {
		return "", err
	}
	return w.Name, nil
}

// WorkspaceChange is the creation (Before is ""), rename or deletion (After is "") of a workspace.
type WorkspaceChange struct{ ID, Before, After string }

// SyncWorkspacePermissions must be called in the transaction that makes the changes. It moves permissions
// to the new name on a rename and removes them on a delete, so that a later workspace of the same name never
// inherits them. Negative rules stay, because a rollback can bring the workspace back. It takes all changes at
// once, because a name may pass from one workspace to another.
func SyncWorkspacePermissions(tx store.WriteTx, changes ...WorkspaceChange) error {
	moved := map[string]string{}
	added := map[string]bool{}
	for _, c := range changes {
		if c.Before == c.After {
			continue
		}
		if c.Before != "" {
			moved[c.Before] = c.After
		}
		if c.After != "" {
			added[c.After] = true
		} else if err := deleteUsersAndRoles(tx, c.ID); err != nil {
			return err
		}
	}

	for _, c := range changes {
		if isRename := c.Before != "" && c.After != "" && c.Before != c.After; !isRename {
			continue
		}
		if err := PinDenials(tx, "", kindWorkspaces, c.Before, c.ID); err != nil {
			return err
		}
	}

	if len(moved) == 0 && len(added) == 0 {
		return nil
	}
	if err := moveTokens(tx, moved, added); err != nil {
		return err
	}
	return moveRules(tx, changes)
}

// WorkspaceDependents describes the users, roles, groups and tokens that the deletion of a workspace would
// delete, or take a permission from.
func WorkspaceDependents(tx store.Tx, id, name string) (found []string, _ error) {
	inWorkspace := func(ref RoleRef) bool { return ref.WorkspaceID == id }
	grants := func(r Rule) bool { return r.Workspace == name && !r.Negative }

	users, usersErr := readAll[User](tx, KindUsers, id)
	for _, u := range users {
		if u.WorkspaceID == id {
			found = append(found, "user "+u.Name)
		} else if u.Account != nil && slices.ContainsFunc(u.Account.Roles, inWorkspace) {
			found = append(found, "the roles of admin "+u.Name)
		}
	}

	roles, rolesErr := readAll[RBACRole](tx, KindRoles, "")
	for _, role := range roles {
		if role.WorkspaceID == id {
			found = append(found, "role "+role.Name)
		} else if slices.ContainsFunc(role.Rules, grants) {
			found = append(found, "the rules of role "+role.Name)
		}
	}

	groups, groupsErr := readAll[Group](tx, KindGroups, id)
	for _, g := range groups {
		if slices.ContainsFunc(g.Roles, inWorkspace) {
			found = append(found, "the roles of group "+g.Name)
		}
	}

	tokens, tokensErr := readAll[Token](tx, KindTokens, "")
	for _, t := range tokens {
		if t.Workspace == name {
			found = append(found, "admin token "+t.Name)
		}
	}

	return found, errors.Join(usersErr, rolesErr, groupsErr, tokensErr)
}

// deleteUsersAndRoles deletes the users and roles of a workspace. A role with negative rules stays assigned to its
// admins and groups, and has no effect unless the workspace returns. moveRules removes that role's other rules.
func deleteUsersAndRoles(tx store.WriteTx, workspaceID string) error {
	users, err := scanIndex[Record](tx, KindUsers, workspaceIndex, workspaceID)
	for _, user := range users {
		err = errors.Join(err, tx.DeleteLocal(KindUsers, user.ID))
	}
	if err != nil {
		return err
	}

	kept := map[string]bool{}
	roles, err := scanIndex[RBACRole](tx, KindRoles, workspaceIndex, workspaceID)
	for _, role := range roles {
		kept[role.ID] = slices.ContainsFunc(role.Rules, func(r Rule) bool { return r.Negative })
		if !kept[role.ID] {
			err = errors.Join(err, tx.DeleteLocal(KindRoles, role.ID))
		}
	}
	if err != nil {
		return err
	}
	return dropRoleRefs(tx, func(ref RoleRef) bool { return ref.WorkspaceID == workspaceID && !kept[ref.RoleID] })
}

func moveTokens(tx store.WriteTx, moved map[string]string, added map[string]bool) error {
	tokens, err := readAll[Token](tx, KindTokens, "")
	for _, t := range tokens {
		after, isMoved := moved[t.Workspace]
		if !isMoved && !added[t.Workspace] {
			continue
		}

		if !isMoved && (t.Pending || t.Workspace == DefaultWorkspace) {
			after = t.Workspace
		}
		// Delete the tokens of a deleted workspace. Also delete tokens that an older release left
		// behind for an earlier workspace with the new name.
		if after == "" {
			err = errors.Join(err, tx.DeleteLocal(KindTokens, t.ID))
			continue
		}

		t.Workspace = after
		t.Pending = false
		err = errors.Join(err, t.put(tx))
	}

	return err
}

func moveRules(tx store.WriteTx, changes []WorkspaceChange) error {
	roles, err := readAll[RBACRole](tx, KindRoles, "")
	for _, role := range roles {
		rules := role.Rules[:0:0]
		for _, rule := range role.Rules {
			rules = append(rules, rule.afterChanges(changes)...)
		}
		if !reflect.DeepEqual(rules, role.Rules) {
			role.Rules = rules
			err = errors.Join(err, role.putAs(tx, KindRoles, role))
		}
	}
	return err
}

// maxDeletedWorkspaces bounds Rule.DeletedWorkspaces for a name that is created and deleted again and again.
const maxDeletedWorkspaces = 1000

// afterChanges returns the rules that take the place of r.
func (r *Rule) afterChanges(changes []WorkspaceChange) []Rule {
	moved := *r
	var returned []string
	for _, c := range changes {
		switch {
		case c.Before == c.After: // the name is unchanged
		case c.Before == "" && slices.Contains(r.DeletedWorkspaces, c.ID):
			returned = append(returned, c.After)
			moved.DeletedWorkspaces = setMember(slices.Clone(moved.DeletedWorkspaces), c.ID, false)
		case c.Before != r.Workspace: // the change is to another workspace
		case c.After != "":
			moved.setWorkspace(c.After)
		case r.Negative:
			ids := setMember(slices.Clone(moved.DeletedWorkspaces), c.ID, true)
			moved.DeletedWorkspaces = ids[max(0, len(ids)-maxDeletedWorkspaces):]
		default:
			return nil
		}
	}

	rules := []Rule{moved}
	for _, name := range returned {
		if name != moved.Workspace {
			other := moved
			other.DeletedWorkspaces = nil
			other.setWorkspace(name)
			rules = append(rules, other)
		}
	}
	return rules
}

func (r *Rule) setWorkspace(name string) {
	if rest, prefixed := strings.CutPrefix(r.Endpoint, "/"+r.Workspace+"/"); prefixed {
		r.Endpoint = "/" + rest
	}
	r.Workspace = name
}
