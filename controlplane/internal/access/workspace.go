package access

import (
	"errors"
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
		if w, err = getRecord[workspace](r.tx, kindWorkspaces, key); errors.Is(err, ErrNotFound) {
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
// inherits them. It takes all changes at once, because a name may pass from one workspace to another.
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
	if len(moved) == 0 && len(added) == 0 {
		return nil
	}
	if err := moveTokens(tx, moved, added); err != nil || len(moved) == 0 {
		return err
	}
	return moveRules(tx, moved)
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

func deleteUsersAndRoles(tx store.WriteTx, workspaceID string) error {
	for _, kind := range []string{KindUsers, KindRoles} {
		records, err := scanIndex[Record](tx, kind, workspaceIndex, workspaceID)
		for _, record := range records {
			err = errors.Join(err, tx.DeleteLocal(kind, record.ID))
		}
		if err != nil {
			return err
		}
	}
	return dropRoleRefs(tx, func(ref RoleRef) bool { return ref.WorkspaceID == workspaceID })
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

func moveRules(tx store.WriteTx, moved map[string]string) error {
	roles, err := readAll[RBACRole](tx, KindRoles, "")
	for _, role := range roles {
		changed := false
		for i := range role.Rules {
			rule := &role.Rules[i]
			if after, isMoved := moved[rule.Workspace]; isMoved {
				if rest, prefixed := strings.CutPrefix(rule.Endpoint, "/"+rule.Workspace+"/"); prefixed {
					rule.Endpoint = "/" + rest
				}
				rule.Workspace, changed = after, true
			}
		}
		if changed {
			role.Rules = slices.DeleteFunc(role.Rules, func(r Rule) bool { return r.Workspace == "" })
			err = errors.Join(err, role.putAs(tx, KindRoles, role))
		}
	}
	return err
}
