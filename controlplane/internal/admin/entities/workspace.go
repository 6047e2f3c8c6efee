package entities

import (
	"errors"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addWorkspaceRoutes registers the endpoints that are specific to workspaces.
func (a *API) addWorkspaceRoutes() {
	def := a.o.Kinds.ByKind(rest.KindWorkspaces)
	if def == nil || def.Schema.NoAdmin {
		return
	}

	a.router.Get("/"+def.Schema.Collection()+itemSegment(def)+"/meta", func(c *rest.Call) (rest.Response, error) {
		o, err := c.FindEntity(def, c.Params[0])
		if err != nil {
			return rest.Response{}, err
		}

		id, _ := o["id"].(string)
		workspaceID, _, err := c.RootCatalog().Workspace(c.Ctx, id)
		if err != nil {
			return rest.Response{}, err
		}

		counts, err := c.RootCatalog().In(workspaceID).Counts(c.Ctx)
		if err != nil {
			return rest.Response{}, err
		}
		return rest.OK(schema.Object{"counts": counts})
	})
}

// deleteWorkspace deletes a workspace. It must be empty unless cascade=true.
func deleteWorkspace(c *rest.Call) (rest.Response, error) {
	w, err := c.RootCatalog().DeleteWorkspace(c.Ctx, rest.ParseKey(c.Params[0]), c.Flags[rest.FlagCascade])
	switch {
	case errors.Is(err, reject.ErrNotEmpty):
		return rest.Response{}, rest.NewError(http.StatusBadRequest, "Workspace is not empty")
	case errors.Is(err, reject.ErrDefaultWorkspace):
		return rest.Response{}, rest.NewError(http.StatusBadRequest, "Cannot delete default workspace")
	case err != nil:
		return rest.Response{}, err
	}
	if w.Before == nil {
		if err := refuseNearMiss(c, c.Kinds().ByKind(rest.KindWorkspaces), c.Params[0], catalog.Scope{}); err != nil {
			return rest.Response{}, err
		}
	}
	c.ReportDeletionByKey(w.Before != nil, "name")
	return c.FinishWrite(w.Position, rest.Response{Status: http.StatusNoContent})
}
