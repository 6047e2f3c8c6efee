package catalog

import (
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// checkProtocols refuses a plugin that could never run, because its route, or each route of
// its service, has other protocols. As in Kong that is only looked at when one of the fields
// is given, and not in documents.
func (c *Catalog) checkProtocols(tx store.Tx, k *kind, o, in schema.Object, fields ...string) error {
	routes := c.byName[kindRoutes]
	if k.name != kindPlugins || routes == nil || !slices.ContainsFunc(fields, func(f string) bool { return in[f] != nil }) {
		return nil
	}
	why := "must match the associated route's protocols"
	ids := []string{refID(o, "route")}
	if ids[0] == "" {
		service := refID(o, "service")
		if service == "" {
			return nil
		}
		why = "must match the protocols of at least one route pointing to this Plugin's service"
		ids = nil
		if err := tx.Scan(routes.name+".service", service, "", everything, func(id string) bool {
			ids = append(ids, id)
			return true
		}); err != nil {
			return err
		}
	}
	own, _ := o["protocols"].([]any)
	for _, id := range ids {
		route, err := routes.load(tx, id)
		if errors.Is(err, store.ErrNotFound) {
			return nil // write says what is missing
		}
		if err != nil {
			return err
		}
		if its, _ := route["protocols"].([]any); slices.ContainsFunc(its, func(p any) bool { return runsOn(own, p) }) {
			return nil
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return schema.Violate("protocols", why)
}

// runsOn reports whether a plugin covers a route's protocol. A WebSocket handshake is HTTP.
func runsOn(plugin []any, route any) bool {
	return slices.Contains(plugin, route) || route == "ws" && slices.Contains(plugin, "http") || route == "wss" && slices.Contains(plugin, "https")
}
