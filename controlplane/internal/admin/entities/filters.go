package entities

import (
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addFilterRoutes registers the endpoints that list a route's filters. With wasm off, these and the filter
// chain endpoints return a 400 that says so.
func (a *API) addFilterRoutes() {
	for which, wanted := range map[string]func(enabled bool) bool{
		"all":      func(bool) bool { return true },
		"enabled":  func(enabled bool) bool { return enabled },
		"disabled": func(enabled bool) bool { return !enabled },
	} {
		show := wasmDisabledHandler
		if a.o.Filters != nil {
			show = func(c *rest.Call) (rest.Response, error) { return listRouteFilters(c, wanted) }
		}
		a.router.Get("/routes/{routes}/filters/"+which, show)
	}

	if a.o.Filters != nil {
		return
	}

	collection := map[string]rest.Handler{http.MethodGet: wasmDisabledHandler, http.MethodPost: wasmDisabledHandler}
	one := map[string]rest.Handler{
		http.MethodGet:    wasmDisabledHandler,
		http.MethodPatch:  wasmDisabledHandler,
		http.MethodPut:    wasmDisabledHandler,
		http.MethodDelete: wasmDisabledHandler,
	}
	for _, parent := range []string{"", "/routes/{routes}", "/services/{services}"} {
		a.router.Add(parent+"/filter-chains", collection)
		a.router.Add(parent+"/filter-chains/{filter_chains}", one)
	}

	for _, seen := range []string{"route", "service"} {
		a.router.Add("/filter-chains/{filter_chains}/"+seen, map[string]rest.Handler{
			http.MethodGet:   wasmDisabledHandler,
			http.MethodPatch: wasmDisabledHandler,
			http.MethodPut:   wasmDisabledHandler,
		})
	}
}

func wasmDisabledHandler(*rest.Call) (rest.Response, error) {
	return rest.MessageResponse(http.StatusBadRequest, "this endpoint is only available when wasm is enabled"), nil
}

// listRouteFilters responds with the filters that run for a route: the service's, then its own.
func listRouteFilters(c *rest.Call, wanted func(enabled bool) bool) (rest.Response, error) {
	kinds := c.Kinds()
	route, err := c.FindEntity(kinds.ByKind(rest.KindRoutes), c.Params[0])
	if err != nil {
		return rest.Response{}, err
	}

	service, _ := route["service"].(schema.Object)
	out := []any{}
	for _, from := range []struct {
		field  string
		entity schema.Object
	}{{"service", service}, {"route", route}} {
		id, _ := from.entity["id"].(string)
		if id == "" {
			continue
		}

		scope := catalog.Scope{Field: from.field, ParentID: id}
		if err := rest.ForEachEntity(c, c.Catalog(), kinds.ByKind(rest.KindFilterChains), catalog.ListOptions{Scope: scope}, func(chain schema.Object) error {
			list, _ := chain["filters"].([]any)
			for _, f := range list {
				filter, _ := f.(schema.Object)
				enabled := chain["enabled"] == true && filter["enabled"] == true
				if wanted(enabled) {
					out = append(out, schema.Object{
						"name": filter["name"], "config": filter["config"], "from": from.field, "enabled": enabled,
						"filter_chain": schema.Object{"id": chain["id"], "name": chain["name"]},
					})
				}
			}
			return nil
		}); err != nil {
			return rest.Response{}, err
		}
	}

	return rest.OK(schema.Object{"filters": out})
}
