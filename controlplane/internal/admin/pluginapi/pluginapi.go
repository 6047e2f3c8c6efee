// Package pluginapi serves the Admin API endpoints that plugins provide.
package pluginapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/intake"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Broadcaster sends a command to all connected data planes; see pdk.Fleet.
type Broadcaster interface {
	Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply
}

// Options holds the dependencies of the endpoints.
type Options struct {
	Plugins *pluginset.Set
	Fleet   Broadcaster
	// NodeRequests gives the endpoints access to entities. If it is nil, those that need them fail.
	NodeRequests *intake.NodeRequestHandler
	// MaxBody limits request bodies, in bytes.
	MaxBody int64
}

// Register adds the endpoints of all plugins to router.
func Register(router *rest.Router, o Options) {
	for _, p := range o.Plugins.Ordered() {
		var records intake.Fleet
		if o.NodeRequests != nil {
			records = o.NodeRequests.Fleet(p)
		}

		for _, e := range p.Endpoints {
			params := rest.ParamNames(e.Path)
			router.Add(e.Path, map[string]rest.Handler{e.Method: func(c *rest.Call) (rest.Response, error) {
				if rest.IsCachePurge(e.Path) {
					if err := c.PreparePurge(); err != nil {
						return rest.Response{}, err
					}
				}

				ctx, cancel := context.WithTimeout(c.Ctx, cmp.Or(e.Timeout, rest.CommandTimeout))
				defer cancel()
				if workspace := c.WorkspaceFilter(); workspace != nil {
					ctx = pdk.WithEndpointWorkspace(ctx, *workspace)
				}

				values := make(map[string]string, len(params))
				for i, name := range params {
					values[name] = c.Params[i]
				}
				c.Request.Body = http.MaxBytesReader(c.Writer, c.Request.Body, o.MaxBody)
				status, body, err := e.Handle(ctx, pluginFleet{records, o.Fleet, c, c.Kinds().ByKind("plugins")}, values, c.Request.WithContext(ctx))
				if err != nil {
					return rest.Response{}, fmt.Errorf("endpoint %s %s of plugin %s: %w", e.Method, e.Path, p.Name, err)
				}

				if body == nil && status >= http.StatusBadRequest {
					return rest.HTMLResponse(status, http.StatusText(status)), nil
				}
				return rest.Response{Status: status, Body: body}, nil
			}})
		}
	}
}

// pluginFleet implements pdk.Fleet for a plugin endpoint.
type pluginFleet struct {
	intake.Fleet
	fleet Broadcaster
	c     *rest.Call
	def   *entity.Def
}

func (f pluginFleet) Broadcast(ctx context.Context, target, name string, arguments any) []pdk.NodeReply {
	return f.fleet.Broadcast(ctx, target, name, arguments)
}

func (f pluginFleet) Plugin(id, name string) (json.RawMessage, bool) {
	if f.def == nil || !rest.IsUUID(id) {
		return nil, false
	}
	o, err := f.c.FindEntity(f.def, id)
	if err != nil || o["name"] != name {
		return nil, false
	}
	config, err := schema.EncodeJSON(o["config"])
	return config, err == nil
}

// RouteID returns the ID of a route in the call's workspace, for the cache plugins.
func (f pluginFleet) RouteID(nameOrID string) (string, error) {
	o, err := f.c.Catalog().Get(f.c.Ctx, f.c.Kinds().ByKind("routes"), rest.ParseKey(nameOrID), catalog.Scope{})
	if rest.IsNotFound(err) {
		workspace := cmp.Or(f.c.WorkspaceName, "default")
		return "", rest.NewError(http.StatusNotFound, fmt.Sprintf("route: %q not found in workspace %s", schema.Shorten(nameOrID), workspace))
	}
	return schema.GetString(o, "id"), err
}

// PluginsNamed returns a plugin's entities in all workspaces, for the cache plugins.
func (f pluginFleet) PluginsNamed(name string) ([]json.RawMessage, error) {
	workspaces, err := f.c.WorkspaceIDs()
	if err != nil {
		return nil, err
	}
	var found []json.RawMessage
	collect := func(o schema.Object) error {
		body, err := schema.EncodeJSON(o)
		found = append(found, body)
		return err
	}
	named := catalog.ListOptions{Equal: schema.Object{"name": name}}
	for _, workspace := range workspaces {
		if err := rest.ForEachEntity(f.c, f.c.RootCatalog().In(workspace), f.def, named, collect); err != nil {
			return nil, fmt.Errorf("list plugins: %w", err)
		}
	}
	return found, nil
}

var _ pdk.Fleet = pluginFleet{}
