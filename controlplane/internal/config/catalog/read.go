package catalog

import (
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Get implements API.
func (c *Catalog) Get(ctx context.Context, def *entity.Def, key Key, scope Scope) (out schema.Object, err error) {
	k, err := c.kind(def)
	if err != nil {
		return nil, err
	}
	err = c.o.Store.View(ctx, func(tx store.Tx) error {
		o, err := c.view.Find(tx, k, key, scope)
		if errors.Is(err, reject.ErrNotFound) {
			return reject.ErrNotFound // reads omit the error details
		}
		if err != nil {
			return err
		}
		out, err = c.view.ToResponse(tx, k, o)
		return err
	})
	return out, err
}

// Find implements API.
func (c *Catalog) Find(ctx context.Context, def *entity.Def, field, value string) (out schema.Object, err error) {
	k, err := c.kind(def)
	if err != nil {
		return nil, err
	}
	err = c.o.Store.View(ctx, func(tx store.Tx) error {
		id, err := c.view.LookupIDByField(tx, k, field, value)
		if err != nil {
			return err
		}
		o, err := c.view.Find(tx, k, Key{ID: id}, Scope{})
		if err != nil {
			return err
		}
		out, err = c.view.ToResponse(tx, k, o)
		return err
	})
	return out, err
}

// IDsWithCapitals implements API.
func (c *Catalog) IDsWithCapitals(def *entity.Def, key string) ([]string, error) {
	k, err := c.kind(def)
	if err != nil {
		return nil, err
	}
	return c.view.Cases.Find(k, c.view.Workspace, key)
}

// List implements API.
func (c *Catalog) List(ctx context.Context, def *entity.Def, o ListOptions) (Page, error) {
	k, err := c.kind(def)
	if err != nil {
		return Page{}, err
	}
	return c.view.List(ctx, k, o)
}

// Tagged implements API.
func (c *Catalog) Tagged(ctx context.Context, tag string, size int, offset string) (Page, error) {
	return c.view.Tagged(ctx, tag, size, offset)
}

// PluginNames implements API.
func (c *Catalog) PluginNames() ([]string, error) { return c.pluginSummary.Names() }

// PluginsOfRoute implements API.
func (c *Catalog) PluginsOfRoute(ctx context.Context, route string, services []string, isVisible func(id, name string) bool) (RoutePlugins, error) {
	if err := store.SyncOnce(ctx, c.o.Store); err != nil {
		return RoutePlugins{}, err
	}
	return c.pluginSummary.OfRoute(c.view.Workspace, route, services, isVisible)
}

// GeneralPlugins implements API.
func (c *Catalog) GeneralPlugins(ctx context.Context, isWanted func(GeneralPlugin) bool) (map[string]bool, error) {
	if err := store.SyncOnce(ctx, c.o.Store); err != nil {
		return nil, err
	}
	return c.pluginSummary.General(c.view.Workspace, isWanted)
}

// CountChildren implements API.
func (c *Catalog) CountChildren(ctx context.Context, def *entity.Def, field string, parentIDs []string) (map[string]int, error) {
	counts := map[string]int{}
	err := c.o.Store.View(ctx, func(tx store.Tx) error {
		for _, parent := range parentIDs {
			n := 0
			err := tx.Scan(def.Kind()+"."+field, parent, "", model.NoLimit, func(string) bool {
				n++
				return true
			})
			if err != nil {
				return err
			}
			counts[parent] = n
		}
		return nil
	})
	return counts, err
}
