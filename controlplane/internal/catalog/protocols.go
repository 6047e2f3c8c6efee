package catalog

import (
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// checkProtocols rejects a plugin that could never run because it shares no protocol with its route, or
// with any route of its service. As in Kong, the check runs only if the input sets the protocols or
// updates the route or service, and never for declarative documents.
func (w *entityWrite) checkProtocols() error {
	routes := w.c.byName[kindRoutes]
	moved := w.op == schema.Update && (w.in["route"] != nil || w.in["service"] != nil)
	affected := moved || w.in[fieldProtocols] != nil
	if routes == nil || !affected {
		return nil
	}
	reason := "must match the associated route's protocols"
	ids := []string{refID(w.out, "route")}
	if ids[0] == "" {
		service := refID(w.out, "service")
		if service == "" {
			return nil
		}
		reason = "must match the protocols of at least one route pointing to this Plugin's service"
		ids = nil
		if err := w.tx.Scan(routes.name+".service", service, "", noLimit, func(id string) bool {
			ids = append(ids, id)
			return true
		}); err != nil {
			return err
		}
	}
	pluginProtocols, _ := w.out["protocols"].([]any)
	for _, id := range ids {
		route, err := routes.load(w.tx, id)
		if errors.Is(err, store.ErrNotFound) {
			return nil // checkReferences reports the missing route
		}
		if err != nil {
			return err
		}
		if routeProtocols, _ := route["protocols"].([]any); slices.ContainsFunc(routeProtocols, func(p any) bool { return runsOnProtocol(pluginProtocols, p) }) {
			return nil
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return schema.Violate("protocols", reason)
}

// runsOnProtocol reports whether a plugin's protocols include a route's protocol. http and https also
// cover ws and wss, because a WebSocket handshake is an HTTP request.
func runsOnProtocol(plugin []any, route any) bool {
	return slices.Contains(plugin, route) || (route == "ws" && slices.Contains(plugin, "http")) || (route == "wss" && slices.Contains(plugin, "https"))
}
