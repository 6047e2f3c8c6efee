package entities

import (
	"cmp"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxSearchedWorkspaces bounds the workspaces in which a missing entity is looked for.
const maxSearchedWorkspaces = 100

// reportDeletion warns of a DELETE that has found no entity. It names the entity that was probably meant, if the caller
// may read that. It never repeats the key, which can be a credential.
func reportDeletion(c *rest.Call, def *entity.Def, w catalog.WriteResult) {
	key := c.Params[len(c.Params)-1]
	c.ReportDeletion(w.Before != nil, "", func() string {
		if reason := cmp.Or(findByOtherField(c, def, key), findInOtherKind(c, def, key), findInOtherWorkspace(c, def, key)); reason != "" {
			return reason
		}
		if rest.IsUUID(key) {
			return "" // see rest.Call.ReportDeletionByKey
		}
		return fmt.Sprintf("none of the %s has that %s. List them to find it", def.Schema.Collection(), cmp.Or(def.Schema.EndpointKey, "name"))
	})
}

func workspaceOf(c *rest.Call) string { return cmp.Or(c.WorkspaceName, access.DefaultWorkspace) }

// pathOf returns the path of an entity, below the prefix of a workspace or "".
func pathOf(prefix string, def *entity.Def, o schema.Object) string {
	path := "/" + def.Schema.Collection() + "/" + schema.GetString(o, "id")
	if prefix != "" {
		path = "/" + prefix + path
	}
	return path
}

// findByOtherField looks for the key in the unique fields that paths do not use, such as a consumer's custom_id.
func findByOtherField(c *rest.Call, def *entity.Def, key string) string {
	for i := range def.Schema.Fields {
		f := &def.Schema.Fields[i]
		if !f.Unique || f.Visibility != schema.Public {
			continue
		}
		o, err := c.Catalog().Find(c.Ctx, def, f.Name, key)
		if err == nil && c.CanReadEntity(workspaceOf(c), def, o) {
			return fmt.Sprintf("that is a %s, which the path does not take. Send DELETE %s", f.Name, pathOf(c.WorkspacePrefix, def, o))
		}
	}
	return ""
}

// findInOtherKind looks for an ID among the other kinds.
func findInOtherKind(c *rest.Call, def *entity.Def, key string) string {
	if !rest.IsUUID(key) {
		return ""
	}
	for _, other := range c.Kinds().All() {
		isAddressable := !other.Hidden && !other.Schema.NoAdmin && !other.Schema.NoTopLevel
		if other == def || !isAddressable || other.Kind() == rest.KindWorkspaces || other.Kind() == rest.KindTags {
			continue
		}
		o, err := c.FindEntity(other, key)
		if err == nil && c.CanReadEntity(workspaceOf(c), other, o) {
			return fmt.Sprintf("that is the id of %s, and not of one of the %s", pathOf(c.WorkspacePrefix, other, o), def.Schema.Collection())
		}
	}
	return ""
}

// findInOtherWorkspace looks for the key in the other workspaces.
func findInOtherWorkspace(c *rest.Call, def *entity.Def, key string) string {
	workspaces := c.Kinds().ByKind(rest.KindWorkspaces)
	if workspaces == nil || def == workspaces || c.Confined() {
		return ""
	}
	page, err := c.RootCatalog().List(c.Ctx, workspaces, catalog.ListOptions{Size: maxSearchedWorkspaces})
	if err != nil {
		return "" // the deletion has succeeded anyway
	}

	for _, workspace := range page.Entities {
		id, name, err := c.RootCatalog().Workspace(c.Ctx, schema.GetString(workspace, "id"))
		if err != nil || id == c.WorkspaceID {
			continue
		}
		o, err := c.RootCatalog().In(id).Get(c.Ctx, def, rest.ParseKey(key), catalog.Scope{})
		if err == nil && c.CanReadEntity(name, def, o) {
			return fmt.Sprintf("the workspace %s has no such entity. The workspace %s has one: %s", workspaceOf(c), name, pathOf(name, def, o))
		}
	}
	return ""
}
