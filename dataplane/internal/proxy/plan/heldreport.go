package plan

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
)

var _ config.Holder = (*Builder)(nil)

// heldReport is the result of HeldBack. Its changed channel is closed when a newer report replaces it.
type heldReport struct {
	config.HeldBack

	changed chan struct{}
}

// HeldBack implements config.Holder.
func (b *Builder) HeldBack() (*config.HeldBack, <-chan struct{}) {
	r := b.held.Load()
	return &r.HeldBack, r.changed
}

// all yields every held-back entity. An entity that is in both h.withheld and h.unbuilt is yielded
// twice.
func (h *heldEntities) all(yield func(*heldEntry) bool) {
	for _, e := range h.withheld.All {
		if !yield(e) {
			return
		}
	}
	for _, e := range h.unbuilt.All {
		if !yield(e) {
			return
		}
	}
}

// reportHeldBack logs and publishes how the held-back entities of p differ from those of old.
func (b *Builder) reportHeldBack(old, p *Plan) {
	if old.holds == p.holds && old.RouteCount() == p.RouteCount() {
		return
	}

	list, unready := p.HeldBack()
	last := b.held.Load()
	for i := range list[:min(len(list), config.MaxHeldShown)] {
		e := &list[i]
		if !slices.ContainsFunc(last.Entities, func(was config.Held) bool { return was.Revision == e.Revision && was.EntityError == e.EntityError }) {
			b.log.Error("entity held back", "kind", e.Kind, "id", e.ID, "name", e.Name, "field", e.Field, "reason", e.Message, "outcome", string(e.Outcome))
		}
	}

	for _, e := range last.Entities[:min(len(last.Entities), config.MaxHeldShown)] {
		_, blocked := p.holds.blocked.Get(e.ID)
		isBlockedRoute := blocked && e.Kind == "routes"
		if !p.holds.has(e.Kind+"/"+e.ID) && !isBlockedRoute {
			b.log.Info("entity no longer held back", "kind", e.Kind, "id", e.ID, "name", e.Name)
		}
	}

	listed := min(len(list), config.MaxHeld)
	held := config.HeldBack{Entities: slices.Clone(list[:listed]), Total: len(list), UnlistedWorkspaces: config.WorkspacesOf(list[listed:]), Unready: unready}
	next := &heldReport{held, make(chan struct{})}
	if !reflect.DeepEqual(next.HeldBack, last.HeldBack) {
		b.held.Store(next)
		close(last.changed)
	}
}

// HeldBack lists the held-back entities, newest first. unready is the entity that makes the node
// unready, such as a required global plugin of the default workspace. A tenant's plugin cannot take the
// node out of service.
func (p *Plan) HeldBack() (list []config.Held, unready *config.Held) {
	blocking := map[string]bool{}
	for _, r := range p.holds.blocked.All {
		for _, key := range r.missingKeys {
			blocking[key] = true
		}
		if e, ok := p.blockedRouteEntry(r); ok {
			list = append(list, e)
		}
	}

	suspectRoutes := 0
	for h := range p.holds.all {
		key := h.Kind + "/" + h.ID
		if unbuilt, ok := p.holds.unbuilt.Get(key); ok && unbuilt != h {
			continue
		}

		e := h.Held
		m := h.missing
		inDefaultWorkspace := m != nil && (m.space == "" || m.everywhere)
		global := inDefaultWorkspace && m.required && m.entity.Scope() == entity.PluginScope{}
		if blocking[key] || global {
			e.Outcome = config.Blocking
		}
		if global && (unready == nil || e.ID < unready.ID) {
			unready = &e
		}
		if p.holds.isSuspectRoute(key) {
			suspectRoutes++
		}
		list = append(list, e)
	}

	slices.SortFunc(list, func(a, b config.Held) int {
		return cmp.Or(cmp.Compare(b.Revision, a.Revision), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.ID, b.ID))
	})
	if unready == nil && suspectRoutes > 0 && suspectRoutes >= p.RouteCount() {
		unready = new(list[0]) // no route is left to serve
	}
	return list, unready
}

// isSuspectRoute reports whether key is a route that responds with 503 after a crash loop.
func (h *heldEntities) isSuspectRoute(key string) bool {
	e, ok := h.withheld.Get(key)
	return ok && e.Kind == "routes" && e.Outcome == config.Blocking
}

// blockedRouteEntry returns a held-back entry for a route that responds with 503 because it depends on
// an entity held back at an earlier revision. Without that entry, the revision that wrote the route
// would be reported as fully applied.
func (p *Plan) blockedRouteEntry(r *blockedRoute) (e config.Held, ok bool) {
	if r.written == 0 || p.holds.has("routes/"+r.route.ID) {
		return e, false
	}
	cause := p.holds.get("services/" + r.service)
	if len(r.missingKeys) > 0 {
		cause = p.holds.get(slices.Min(r.missingKeys))
	}
	if cause == nil || cause.Revision > r.written {
		return e, false
	}
	if cause.Revision == r.written && !r.causeIsOlder { // the cause's own entry already reports this revision
		return e, false
	}
	e = p.heldEntity("routes", r.route.ID, r.route.Name, config.Blocking)
	e.Revision = r.written
	e.Message = "it depends on " + cause.Kind + " " + cmp.Or(cause.Name, cause.ID) + ", which this node holds back"
	return e, true
}

// Retry rebuilds the held-back plugins whose Build now succeeds, for example because a file that they
// read has appeared, rechecks the secrets of all held-back entities, and opens the ports that have
// become free. The trial builds run without the lock, so they do not delay updates.
func (b *Builder) Retry(ctx context.Context) error {
	p := b.Current()
	repaired := map[string]*heldEntry{}
	for key, h := range p.holds.unbuilt.All {
		if s := p.withSecrets[key]; s != nil {
			b.options.Secrets.Recheck(s.references)
		}
		if !h.transient || ctx.Err() != nil {
			continue
		}
		if i, why := b.newInstance(p.registry, getEntity[entity.Plugin](p, "plugins", h.ID), h.Workspace); why == nil {
			i.env.Drop()
			repaired[key] = h
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	p = b.Current()
	if p.hasClosedPorts {
		if _, err := b.apply(ctx, config.Update{From: p.Position, To: p.Position, Source: p.Source}, nil); err != nil {
			return err
		}
	}

	var changes []config.Change
	for key, h := range repaired {
		if now, _ := b.Current().holds.unbuilt.Get(key); now == h {
			changes = append(changes, h.change)
		}
	}
	return b.rebuild(ctx, changes)
}
