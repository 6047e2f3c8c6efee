package conflict

import (
	"cmp"
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// allowEmptyScope is the tag of a plugin that waits for its route to move to its service. It also silences the problem.
const allowEmptyScope = "allow-wrong_reference"

var errEmptyScope = schema.Violate("service", "the route has another service, so the plugin never runs; remove one of the two. "+
	"If the route will move, tag the plugin "+allowEmptyScope)

// pairedScope is the scope of a plugin that runs only where both a route and a service match. It is zero for any other.
type pairedScope struct{ route, service string }

func pairedScopeOf(plugin schema.Object) pairedScope {
	tags, _ := plugin[model.FieldTags].([]any)
	if plugin["route"] == nil || plugin["service"] == nil || plugin["enabled"] == false || slices.Contains(tags, any(allowEmptyScope)) {
		return pairedScope{}
	}
	p := placementOf(plugin)
	return pairedScope{p.route, p.service}
}

// isEmpty is false for a route without a service, whose backends may come later.
func (e candidate) isEmpty(scope pairedScope) (bool, error) {
	route, err := e.route(scope.route)
	return route.service != "" && route.service != scope.service, err
}

// CheckScope rejects a plugin whose route and service exclude each other, unless stored, which may be nil, has the same two.
// It also rejects the move of a route that makes them so.
func CheckScope(view *query.View, tx store.Tx, k *model.Kind, out, stored schema.Object) error {
	if k.Name == model.Routes {
		return checkMove(view, tx, out, stored)
	}

	scope := pairedScopeOf(out)
	if k.Name != model.Plugins || scope == (pairedScope{}) || scope == pairedScopeOf(stored) {
		return nil
	}
	isEmpty, err := candidate{view: view, tx: tx}.isEmpty(scope)
	if isEmpty {
		return errEmptyScope
	}
	return err
}

// checkMove rejects another service for a route, or none, if one of its plugins runs only with the present one.
func checkMove(view *query.View, tx store.Tx, route, stored schema.Object) (refusal error) {
	present := pairedScope{schema.GetString(stored, "id"), model.RefID(stored, "service")}
	if present.service == "" || model.RefID(route, "service") == present.service {
		return nil
	}

	plugins := view.Kinds.ByName[model.Plugins]
	byRoute := plugins.Foreign[slices.IndexFunc(plugins.Foreign, func(ref model.Reference) bool { return ref.Field == "route" })]
	err := tx.Scan(byRoute.Index, present.route, "", model.NoLimit, func(id string) bool {
		var plugin schema.Object
		if plugin, refusal = plugins.Load(tx, id); refusal == nil && pairedScopeOf(plugin) == present {
			refusal = schema.Violate("service", "the plugin "+id+" runs only on this route with its present service; first remove the plugin's service")
		}
		return refusal == nil
	})
	return cmp.Or(err, refusal)
}

// declaredScope is a declared plugin that has a pairedScope.
type declaredScope struct {
	pairedScope
	Declared
	id string
}

func (d *Document) recordScope(p Declared, out schema.Object) {
	if scope := pairedScopeOf(out); scope != (pairedScope{}) {
		d.scopes = append(d.scopes, declaredScope{scope, p, schema.GetString(out, "id")})
	}
}

// CheckScopes is CheckScope for the declared plugins. It also finds one whose route the document moves to another service.
func (d *Document) CheckScopes(refuse func(Declared, error)) error {
	for _, p := range d.scopes {
		isEmpty, err := candidate{view: d.View, tx: d.Tx, document: d}.isEmpty(p.pairedScope)
		if err != nil {
			return err
		}
		if !isEmpty {
			continue
		}

		wasEmpty, err := d.wasEmpty(p)
		if err != nil {
			return err
		}
		if !wasEmpty {
			refuse(p.Declared, errEmptyScope)
		}
	}
	return nil
}

// wasEmpty reports whether the store has the plugin with the same scope, and that is empty.
func (d *Document) wasEmpty(p declaredScope) (bool, error) {
	stored, err := d.View.Kinds.ByName[model.Plugins].Load(d.Tx, p.id)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	if err != nil || pairedScopeOf(stored) != p.pairedScope {
		return false, err
	}
	return candidate{view: d.View, tx: d.Tx}.isEmpty(p.pairedScope)
}
