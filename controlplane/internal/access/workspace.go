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

// SyncWorkspacePermissions must be called in the transaction that creates (before is ""), renames or deletes
// (after is "") a workspace. It moves permissions to the new name on a rename and removes them on a
// delete, so that a later workspace of the same name never inherits them.
func SyncWorkspacePermissions(tx store.WriteTx, id, before, after string) error {
	if before == after {
		return nil
	}
	if err := moveTokens(tx, before, after); err != nil || before == "" {
		return err
	}
	if after == "" {
		if err := dropRoleRefs(tx, func(ref RoleRef) bool { return ref.WorkspaceID == id }); err != nil {
			return err
		}
		for _, kind := range []string{KindUsers, KindRoles} {
			records, err := scanIndex[Record](tx, kind, workspaceIndex, id)
			for _, record := range records {
				err = errors.Join(err, tx.DeleteLocal(kind, record.ID))
			}
			if err != nil {
				return err
			}
		}
	}
	return moveRules(tx, before, after)
}

func moveTokens(tx store.WriteTx, before, after string) error {
	tokens, err := readAll[Token](tx, KindTokens, "")
	for _, t := range tokens {
		switch {
		case t.Workspace == "" || t.Workspace != before && t.Workspace != after:
		case after == "", t.Workspace == after && !t.Pending && after != DefaultWorkspace:
			// Delete the tokens of a deleted workspace. Also delete tokens that an older release left
			// behind for an earlier workspace with the new name.
			err = errors.Join(err, tx.DeleteLocal(KindTokens, t.ID))
		default:
			t.Workspace, t.Pending = after, false
			err = errors.Join(err, t.put(tx))
		}
	}
	return err
}

func moveRules(tx store.WriteTx, before, after string) error {
	roles, err := readAll[RBACRole](tx, KindRoles, "")
	for _, role := range roles {
		changed := false
		for i := range role.Rules {
			if rule := &role.Rules[i]; rule.Workspace == before {
				if rest, prefixed := strings.CutPrefix(rule.Endpoint, "/"+before+"/"); prefixed {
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
