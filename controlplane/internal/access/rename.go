package access

import (
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// PinDenials must be called in the transaction that renames something in a collection of the Admin API. Each
// negative rule whose path has the old name gets a copy with the id, which denies it under any name.
// workspaceID is "" for the default workspace, and for what belongs to none.
func PinDenials(tx store.WriteTx, workspaceID, collection, name, id string) error {
	roles, err := readAll[RBACRole](tx, KindRoles, `"negative":true`)
	if err != nil || len(roles) == 0 {
		return err
	}

	home := &workspace{Name: DefaultWorkspace}
	if workspaceID != "" {
		if home, err = getRecord[workspace](tx, kindWorkspaces, workspaceID); err != nil {
			return err
		}
	}

	for _, role := range roles {
		count := len(role.Rules)
		for _, rule := range role.Rules {
			if rule.Negative && (rule.Workspace == Any || rule.Workspace == home.Name) {
				role.pin(rule, collection, name, id)
			}
		}
		if len(role.Rules) > count {
			err = errors.Join(err, role.putAs(tx, KindRoles, role))
		}
	}
	return err
}

// pin adds a copy of a rule for each segment of its path that has the name.
func (role *RBACRole) pin(rule Rule, collection, name, id string) {
	parts := rule.segments()
	for i := 1; i < len(parts); i++ {
		// A nested collection can be in the singular, as in /consumers/alice/key-auth.
		namesCollection := parts[i-1] == collection || parts[i-1]+"s" == collection
		anyCollection := i == 1 && parts[0] == Any
		inCollection := namesCollection || anyCollection
		if !inCollection || parts[i] != name {
			continue
		}
		pinned := rule
		pinned.Endpoint = "/" + strings.Join(slices.Concat(parts[:i], []string{id}, parts[i+1:]), "/")
		exists := slices.ContainsFunc(role.Rules, func(r Rule) bool {
			return r.Negative && r.Is(pinned.Workspace, pinned.Endpoint) && slices.Equal(r.Actions, pinned.Actions)
		})
		if !exists {
			role.Rules = append(role.Rules, pinned)
		}
	}
}

// recordCollections has the path segments under which the records of each kind are served.
var recordCollections = map[string][]string{KindUsers: {"users", "admins"}, KindRoles: {"roles"}, KindGroups: {"groups"}}

// pinRecord calls PinDenials if a user, role or group is about to be renamed.
func (r *Realm) pinRecord(kind string, record *Record) error {
	stored, err := getRecord[Record](r.tx, kind, record.ID)
	if err != nil || stored.Name == record.Name {
		return err
	}
	for _, collection := range recordCollections[kind] {
		if err := PinDenials(r.write, record.WorkspaceID, collection, stored.Name, record.ID); err != nil {
			return err
		}
	}
	return nil
}
