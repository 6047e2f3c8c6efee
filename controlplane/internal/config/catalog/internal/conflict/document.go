package conflict

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Document applies the rules to the entities of a document, whose transaction cannot read what it wrote.
type Document struct {
	View *query.View
	Tx   store.Tx
	// KeepsStored means that the document is less than the whole workspace. IsReplaced then reports whether it
	// overwrites or deletes a stored entity.
	KeepsStored bool
	IsReplaced  func(k *model.Kind, id string) bool
	// HasRouteChildren means that the document has backends or mirrors.
	HasRouteChildren bool

	// routes holds the document's routes by ID. It is nil unless the document has backends, mirrors, placements or scopes.
	routes map[string]routeTraits
	// placements lists the plugins for CheckProtocols.
	placements []placement
	// scopes lists the plugins for CheckScopes.
	scopes []declaredScope
	// plugins indexes the processed plugins for addOrdering.
	// deferred lists the plugins that CheckOrderings checks later.
	plugins  orderingIndex
	deferred []deferredOrdering
}

// Declared is an entity as a document gives it, with its position among those of its kind.
type Declared struct {
	Index int
	Given schema.Object
}

// Check is the function Check for a declared entity. For a plugin, CheckOrderings, CheckScopes and CheckProtocols must follow.
func (d *Document) Check(k *model.Kind, p Declared, out schema.Object) error {
	return candidate{view: d.View, tx: d.Tx, k: k, out: out, document: d, declared: p}.checkConflicts()
}

// RecordRoute keeps the traits of an accepted route, if later checks need them.
func (d *Document) RecordRoute(id string, o schema.Object) {
	if !d.HasRouteChildren && len(d.placements) == 0 && len(d.scopes) == 0 {
		return
	}
	if d.routes == nil {
		d.routes = map[string]routeTraits{}
	}
	d.routes[id] = traitsOf(o)
}

// deferredOrdering is a declared plugin whose ordering is checked once all plugins are known.
type deferredOrdering struct {
	Declared

	config orderedPlugin
}

// addOrdering indexes a declared plugin, or leaves it to CheckOrderings if it has an ordering.
func (d *Document) addOrdering(p Declared, out schema.Object) {
	own := toOrderedPlugin(d.View, out)
	if own == nil {
		return
	}
	if own.Ordering != nil {
		d.deferred = append(d.deferred, deferredOrdering{p, own})
		return
	}
	d.plugins.add(own)
}

// CheckOrderings checks for ordering cycles once both the declared and the retained plugins are
// known.
func (d *Document) CheckOrderings(ctx context.Context, refuse func(Declared, error), warn func(index int, cycle string)) error {
	if len(d.deferred) == 0 {
		return nil
	}

	k := d.View.Kinds.ByName[model.Plugins]
	if d.KeepsStored {
		others, err := orderedPlugins(d.View, d.Tx, k, func(id string) bool { return d.IsReplaced(k, id) })
		if err != nil {
			return err
		}
		d.plugins.add(others...)
	}

	for _, w := range d.deferred {
		if err := cycleError(d.plugins.cycleInScope(w.config)); err != nil {
			refuse(w.Declared, err)
			continue
		}
		d.plugins.add(w.config)
	}

	for _, w := range d.deferred {
		if err := ctx.Err(); err != nil {
			return err
		}
		if cycle := d.plugins.cycleOnAnyRoute(w.config); cycle != nil {
			warn(w.Index, describeCycle(cycle))
		}
	}
	return nil
}

// recordPlacement queues a plugin for CheckProtocols, because routes are processed after plugins.
func (d *Document) recordPlacement(p Declared, out schema.Object) {
	isScoped := out["route"] != nil || out["service"] != nil
	if !isScoped || p.Given[model.FieldProtocols] == nil {
		return
	}
	at := placementOf(out)
	at.index = p.Index
	d.placements = append(d.placements, at)
}

// CheckProtocols only warns of a mismatch, because Kong loads such a document.
func (d *Document) CheckProtocols(warn func(index int, reason string)) error {
	declared := map[string]protocolSet{}
	for _, route := range d.routes {
		declared[route.service] |= route.protocols
	}
	view := candidate{view: d.View, tx: d.Tx, document: d}
	for _, p := range d.placements {
		reason, err := view.protocolMismatch(p, declared)
		if err != nil {
			return err
		}
		if reason != "" {
			warn(p.index, reason)
		}
	}
	return nil
}
