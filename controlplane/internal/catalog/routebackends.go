package catalog

import (
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const kindRouteBackends, kindRouteMirrors = "route_backends", "route_mirrors"

// routeTraits is what a route's backends and mirrors must agree with.
type routeTraits struct{ hasService, isStream bool }

func traitsOf(route schema.Object) routeTraits {
	protocols, _ := route[fieldProtocols].([]any)
	return routeTraits{
		hasService: refID(route, "service") != "",
		isStream:   slices.ContainsFunc(protocols, func(p any) bool { return p == "tcp" || p == "udp" || p == "tls" || p == "tls_passthrough" }),
	}
}

// conflict returns why the route cannot have a backend or mirror, and the route's field that causes it.
// Both are "" if it can.
func (t routeTraits) conflict(kind string, child schema.Object) (field, reason string) {
	switch {
	case kind == kindRouteBackends && t.hasService:
		return "service", "a route cannot have both a service and backends"
	case kind == kindRouteBackends && t.isStream && child["filters"] != nil:
		return fieldProtocols, "the backends of a stream route cannot have filters"
	case kind == kindRouteMirrors && t.isStream:
		return fieldProtocols, "a stream route cannot have mirrors"
	}
	return "", ""
}

// checkChild rejects a backend or mirror that the route cannot have.
func (t routeTraits) checkChild(kind string, child schema.Object) error {
	if _, reason := t.conflict(kind, child); reason != "" {
		return schema.Violate("route", reason)
	}
	return nil
}

// checkStoredRoute rejects a backend or mirror that conflicts with its stored route.
func (c *Catalog) checkStoredRoute(tx store.Tx, k *kind, o schema.Object) error {
	route, err := c.byName[kindRoutes].load(tx, refID(o, "route"))
	if errors.Is(err, store.ErrNotFound) {
		return nil // the check of references reports that
	}
	if err != nil {
		return err
	}
	return traitsOf(route).checkChild(k.name, o)
}

// checkStoredChildren rejects a route that conflicts with its stored backends or mirrors, except the
// replaced ones.
func checkStoredChildren(tx store.Tx, k *kind, o schema.Object, replaced map[*kind]map[string]bool) error {
	traits := traitsOf(o)
	for _, r := range k.referrers {
		if r.kind.name != kindRouteBackends && r.kind.name != kindRouteMirrors {
			continue
		}
		ids, err := scanAll(tx, r.index, k.id(o))
		if err != nil {
			return err
		}
		for _, id := range ids {
			if replaced[r.kind][id] {
				continue
			}
			child, err := r.kind.load(tx, id)
			if err != nil {
				return err
			}
			if field, reason := traits.conflict(r.kind.name, child); reason != "" {
				return schema.Violate(field, reason)
			}
		}
	}
	return nil
}

func (w *entityWrite) checkRoute() error { return checkStoredChildren(w.tx, w.k, w.out, nil) }

func (w *entityWrite) checkRouteChild() error { return w.c.checkStoredRoute(w.tx, w.k, w.out) }

// checkRoute checks a route of a document, and records it for its backends and mirrors, which are
// processed later.
func (r *replacer) checkRoute(k *kind, p *pendingEntity) error {
	if r.routes != nil {
		r.routes[p.id] = traitsOf(p.out)
	}
	if !r.keepsStored() {
		return nil
	}
	return checkStoredChildren(r.tx, k, p.out, r.selected)
}

// checkRouteChild checks a backend or mirror of a document against its declared or stored route.
func (r *replacer) checkRouteChild(k *kind, p *pendingEntity) error {
	if traits, declared := r.routes[refID(p.out, "route")]; declared {
		return traits.checkChild(k.name, p.out)
	}
	if !r.keepsStored() {
		return nil
	}
	return r.c.checkStoredRoute(r.tx, k, p.out)
}
