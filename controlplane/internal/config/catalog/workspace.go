package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// reservedNames are the first segments of Admin API paths that are not entity collections. A workspace
// with such a name would be ambiguous.
var reservedNames = map[string]bool{
	"admin-tokens": true,
	"audit":        true,
	"cache":        true,
	"clustering":   true,
	"config":       true,
	"debug":        true,
	"endpoints":    true,
	"history":      true,
	"kong":         true,
	"metrics":      true,
	"openapi.json": true,
	"rbac":         true,
	"schemas":      true,
	"status":       true,
	"timers":       true,
	"tokens":       true,
}

// In implements API.
func (c *Catalog) In(workspace string) API { return c.scopedToWorkspace(workspace) }

func (c *Catalog) scopedToWorkspace(workspace string) *Catalog {
	if workspace == c.view.Workspace {
		return c
	}
	other := *c
	other.view = c.view.In(workspace)
	return &other
}

// Workspace implements API.
func (c *Catalog) Workspace(ctx context.Context, nameOrID string) (id, name string, err error) {
	k := c.kinds.ByName[model.Workspaces]
	if k == nil {
		return "", "", reject.ErrNotFound
	}
	err = c.o.Store.View(ctx, func(tx store.Tx) error {
		o, err := c.findWorkspace(tx, k, nameOrID)
		if err == nil {
			id = workspaceID(k, o)
			name, _ = o["name"].(string)
		}
		return err
	})
	return id, name, err
}

func (c *Catalog) findWorkspace(tx store.Tx, k *model.Kind, nameOrID string) (schema.Object, error) {
	id, err := tx.Lookup(k.Name+".name", model.IndexKey(model.AllWorkspaces, nameOrID))
	if errors.Is(err, store.ErrNotFound) {
		id = nameOrID
	} else if err != nil {
		return nil, err
	}
	o, err := k.Load(tx, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, reject.ErrNotFound
	}
	return o, err
}

// workspaceID returns the ID that a workspace's entities carry, which is "" for the default workspace.
func workspaceID(k *model.Kind, workspace schema.Object) string {
	if workspace["name"] == model.DefaultWorkspaceName {
		return model.DefaultWorkspace
	}
	return k.ID(workspace)
}

// EnsureWorkspace returns the ID, as passed to In, of the named workspace, and creates the workspace if
// it is missing.
func (c *Catalog) EnsureWorkspace(ctx context.Context, name string) (id string, err error) {
	if c.kinds.ByName[model.Workspaces] == nil {
		return "", reject.ErrNotFound
	}
	if id, _, err := c.Workspace(ctx, name); !errors.Is(err, reject.ErrNotFound) {
		return id, err
	}
	_, err = c.updateWithValidation(ctx, store.Info{Summary: "workspace " + name}, func(c *Catalog, tx store.WriteTx) error {
		id, err = c.ensureWorkspace(tx, name)
		return err
	})
	return id, err
}

func (c *Catalog) ensureWorkspace(tx store.WriteTx, name string) (id string, err error) {
	k := c.kinds.ByName[model.Workspaces]
	if k == nil {
		return "", reject.ErrNotFound
	}

	o, err := c.findWorkspace(tx, k, name)
	if err == nil {
		return workspaceID(k, o), nil
	}
	if !errors.Is(err, reject.ErrNotFound) {
		return "", err
	}

	o = *c.newWorkspace
	if o == nil {
		if o, err = k.Schema.Process(schema.Object{"name": name}, schema.Insert, nil); err != nil {
			return "", err
		}
		if name == model.DefaultWorkspaceName {
			o["id"] = record.DefaultWorkspaceID // data planes are not sent this workspace
		}
		*c.newWorkspace = o
	}

	if err := c.checkWorkspace(k, o, nil, false); err != nil {
		return "", err
	}
	if err := k.Put(tx, o); err != nil {
		return "", err
	}
	return workspaceID(k, o), c.publishWorkspaceName(tx, k, o)
}

// publishWorkspaceName writes the workspace_names entry through which data planes learn a workspace's
// name.
func (c *Catalog) publishWorkspaceName(tx store.WriteTx, k *model.Kind, workspace schema.Object) error {
	names := c.kinds.ByName[model.WorkspaceNames]
	id := workspaceID(k, workspace)
	if names == nil || id == model.DefaultWorkspace {
		return nil
	}
	o := schema.Object{"id": id, "name": workspace["name"]}
	published, err := names.Load(tx, id)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	if err == nil && published["name"] == o["name"] {
		return nil
	}
	return names.Put(tx, o)
}

func (c *Catalog) ensureDefaultWorkspace(ctx context.Context) error {
	if c.kinds.ByName[model.Workspaces] == nil {
		return nil
	}
	if _, err := c.EnsureWorkspace(ctx, model.DefaultWorkspaceName); err != nil {
		return fmt.Errorf("create default workspace: %w", err)
	}
	return nil
}

// checkWorkspace rejects names that collide with Admin API paths. It also rejects renaming the default
// workspace. If partial is set (PATCH), it rejects every rename.
func (c *Catalog) checkWorkspace(k *model.Kind, o, stored schema.Object, partial bool) error {
	name, _ := o["name"].(string)
	taken := reservedNames[name]
	for _, other := range c.kinds.All {
		if !other.Schema.NoAdmin && other.Schema.Collection() == name {
			taken = true
			break
		}
	}
	switch {
	case taken && stored["name"] != name: // an existing workspace keeps its name: it may be older than the endpoint
		return schema.Violate("name", "must not be a path of the Admin API: "+name)
	case stored == nil || stored["name"] == name:
		return nil
	case workspaceID(k, stored) == model.DefaultWorkspace:
		return schema.Violate("name", "cannot rename the default workspace")
	case partial:
		return schema.Violate("name", "cannot rename a workspace")
	}
	return nil
}

func (w *entityWrite) checkWorkspaceName() error {
	return w.c.checkWorkspace(w.k, w.out, w.stored, w.op == schema.Update)
}

func (w *entityWrite) publishWorkspaceName() error {
	return w.c.publishWorkspaceName(w.tx, w.k, w.out)
}

// checkIDUnused rejects an ID that an entity in any workspace has.
func (c *Catalog) checkIDUnused(tx store.Tx, k *model.Kind, id string) error {
	switch _, err := tx.Get(k.Name, id); {
	case err == nil:
		return reject.PrimaryKeyViolation(k.PK, id)
	case errors.Is(err, store.ErrNotFound):
		return nil
	default:
		return err
	}
}

// Counts implements API.
func (c *Catalog) Counts(ctx context.Context) (map[string]int, error) {
	counts := map[string]int{}
	err := c.o.Store.View(ctx, func(tx store.Tx) error {
		for _, k := range c.kinds.All {
			if !k.WorkspaceScoped || k.Local {
				continue
			}
			n, err := c.view.Count(tx, k)
			if err != nil {
				return err
			}
			counts[k.Name] = n
		}
		return nil
	})
	return counts, err
}

// DeleteWorkspace implements API.
func (c *Catalog) DeleteWorkspace(ctx context.Context, key Key, cascade bool) (w WriteResult, err error) {
	k := c.kinds.ByName[model.Workspaces]
	if k == nil {
		return w, reject.ErrNotFound
	}

	w.Position, err = c.o.Store.Update(ctx, store.Info{Summary: "delete " + k.Name}, func(tx store.WriteTx) error {
		o, err := c.view.Find(tx, k, key, Scope{})
		if errors.Is(err, reject.ErrNotFound) {
			return checkPrecondition(key, nil)
		}
		if err != nil {
			return err
		}

		w.Before = k.Schema.Read(o)
		if err := checkPrecondition(key, w.Before); err != nil {
			return err
		}

		workspace := workspaceID(k, o)
		if workspace == model.DefaultWorkspace {
			return reject.ErrDefaultWorkspace
		}
		if err := c.scopedToWorkspace(workspace).clearWorkspace(tx, cascade); err != nil {
			return err
		}

		if err := consumerdata.ForgetExpiries(tx, workspace, func(string, *consumerdata.Expiry) bool { return true }); err != nil {
			return err
		}

		if names := c.kinds.ByName[model.WorkspaceNames]; names != nil {
			if err := c.remove(tx, names, workspace); err != nil && !errors.Is(err, store.ErrNotFound) {
				return err
			}
		}
		return c.remove(tx, k, k.ID(o))
	})
	return w, err
}

// clearWorkspace deletes the workspace's entities if cascade is set. Otherwise it returns ErrNotEmpty
// if there are any.
func (c *Catalog) clearWorkspace(tx store.WriteTx, cascade bool) error {
	for _, k := range slices.Backward(c.kinds.All) { // referrers first
		if !k.WorkspaceScoped {
			continue
		}

		var ids []string
		if err := tx.Scan(model.WorkspaceIndex(k.Name), c.view.Workspace, "", model.NoLimit, func(id string) bool {
			ids = append(ids, id)
			return cascade
		}); err != nil {
			return err
		}
		if len(ids) > 0 && !cascade {
			return reject.ErrNotEmpty
		}

		for _, id := range ids {
			if err := c.remove(tx, k, id); err != nil && !errors.Is(err, store.ErrNotFound) {
				return err
			}
		}
	}

	return nil
}
