package catalog

import (
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// restoreWorkspaces creates, renames and deletes workspaces to match the restored workspace_names entries.
// The change log holds only the names of workspaces, so the other fields of a deleted workspace are lost.
func (r *restorer) restoreWorkspaces() error {
	names, k := r.c.byName[kindWorkspaceNames], r.c.byName[kindWorkspaces]
	if names == nil || k == nil {
		return nil
	}
	var restored []schema.Object
	for _, e := range r.list[names] {
		o, err := r.restoredWorkspace(k, e)
		if err != nil {
			return &RestoreError{k.name, e.ID, err}
		}
		if o != nil {
			restored = append(restored, o)
		}
		if err := r.remove(k, e.ID); err != nil { // delete all first, to free the names
			return err
		}
	}
	for _, o := range restored {
		if err := k.put(r.tx, o); err != nil {
			return &RestoreError{k.name, k.id(o), err}
		}
	}
	return nil
}

// restoredWorkspace returns the workspace of a workspace_names entry, or nil if it is to be deleted, for
// which it must be empty.
func (r *restorer) restoredWorkspace(k *kind, e *restoredEntity) (schema.Object, error) {
	if e.o == nil {
		return nil, r.c.scopedToWorkspace(e.ID).clearWorkspace(r.tx, false)
	}
	o, err := k.load(r.tx, e.ID)
	if errors.Is(err, store.ErrNotFound) {
		return k.schema.Process(schema.Object{"id": e.ID, "name": e.o["name"]}, schema.Insert, nil)
	}
	if err != nil {
		return nil, err
	}
	o["name"] = e.o["name"]
	return o, nil
}
