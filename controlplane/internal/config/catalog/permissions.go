package catalog

import "github.com/sluice-gateway/sluice/controlplane/internal/store"

// permissionStore is implemented by an Options.Store that keeps RBAC records in step with the entities, as that
// of package isolation does.
type permissionStore interface {
	// WorkspaceDependents describes the users, roles and tokens that the deletion of a workspace would delete or change.
	WorkspaceDependents(tx store.Tx, id, name string) ([]string, error)
	// PinDenials makes the negative rules that have the old name of a renamed entity apply to its ID.
	PinDenials(tx store.WriteTx, workspace, collection, name, id string) error
}

// noPermissions is the permissionStore of any other store.
type noPermissions struct{}

func (noPermissions) WorkspaceDependents(store.Tx, string, string) ([]string, error) { return nil, nil }

func (noPermissions) PinDenials(store.WriteTx, string, string, string, string) error { return nil }

func permissionsOf(st store.Store) permissionStore {
	if p, ok := st.(permissionStore); ok {
		return p
	}
	return noPermissions{}
}
