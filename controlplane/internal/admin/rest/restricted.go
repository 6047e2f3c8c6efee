package rest

import (
	"context"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// restrictedCatalog is the catalog of a caller who has negative rules. It leaves out what they deny, where
// an endpoint that they do not match would show it.
type restrictedCatalog struct {
	catalog.API
	c *Call
}

func (r restrictedCatalog) List(ctx context.Context, def *entity.Def, o catalog.ListOptions) (catalog.Page, error) {
	if def.Kind() == KindWorkspaces {
		return r.listWorkspaces(ctx, def, o)
	}
	return r.API.List(ctx, def, o)
}

// listWorkspaces omits the denied workspaces, unless another rule opens a part of one.
func (r restrictedCatalog) listWorkspaces(ctx context.Context, def *entity.Def, o catalog.ListOptions) (catalog.Page, error) {
	p := r.c.Caller.Grant.Principal
	granted := p.Workspaces()
	o.JSON = false
	page, err := r.API.List(ctx, def, o)
	page.Entities = slices.DeleteFunc(page.Entities, func(w schema.Object) bool {
		name := schema.GetString(w, "name")
		return p.IsDeniedWorkspace(access.Read, name) && !slices.Contains(granted, name)
	})
	return page, err
}
