package lockout

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/takeover"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// scope has the IDs of the routes and consumers whose callers a change may affect.
type scope struct{ routes, consumers map[string]bool }

func (s *scope) isEmpty() bool { return len(s.routes)+len(s.consumers) == 0 }

// findScope also notes where access narrows, which does not depend on the record.
func (t *trial) findScope(ctx context.Context) (*scope, error) {
	s := &scope{routes: map[string]bool{}, consumers: map[string]bool{}}
	rerouted := map[string]*takeover.Route{}
	for _, c := range t.change.list {
		switch {
		case c.Kind == kindPlugins:
			t.addPlugin(s, c)
		case describesRoutes(c.Kind):
			for _, id := range t.routesChangedBy(c) {
				s.routes[id] = true
				rerouted[id] = t.matchOf(id)
			}
		default:
			t.addConsumersOf(s, c)
		}
	}

	t.rerouting = t.outline.Routers.Reroute(rerouted)
	addAll(s.routes, t.rerouting.KeptBy(s.routes))
	addAll(s.routes, t.rerouting.Contested())

	for _, id := range slices.Sorted(maps.Keys(s.routes)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if j := t.journeyOf(id); j == nil || !t.reviewJourney(j) {
			delete(s.routes, id)
		}
	}

	maps.DeleteFunc(s.consumers, func(id string, _ bool) bool {
		mayBeNew := t.draft.IsTruncated || t.after.isChanged(kindConsumers, id)
		isNew := mayBeNew && t.before.get(kindConsumers, id) == nil
		return id == "" || isNew
	})
	return s, nil
}

// routesChangedBy returns the IDs of the routes that may get other requests, or send them elsewhere.
func (t *trial) routesChangedBy(c store.Change) []string {
	switch c.Kind {
	case kindRoutes:
		return []string{c.ID}
	case kindBackends:
		return slices.DeleteFunc([]string{parentOf(c.Before, fieldRoute), parentOf(c.Body, fieldRoute)}, func(id string) bool { return id == "" })
	}

	isEnabled := func(service []byte) bool { return gjson.GetBytes(service, "enabled").Bool() }
	if c.Before == nil || isEnabled(c.Before) == isEnabled(c.Body) {
		return nil
	}
	return t.routesOfService(c.ID)
}

func (t *trial) routesOfService(id string) []string {
	routes := t.before.children(link{kindRoutes, fieldService, id})
	for _, backend := range t.before.children(link{kindBackends, fieldService, id}) {
		routes = append(routes, parentOf(t.before.get(kindBackends, backend), fieldRoute))
	}
	return routes
}

// matchOf returns what the router gets of a route after the change, or nil.
func (t *trial) matchOf(id string) *takeover.Route {
	r := t.after.route(id)
	if !r.isServed() {
		return nil
	}

	match := r.Route
	match.Hosts = slices.Clone(r.Hosts)
	match.Headers = map[string][]string{}
	for name, values := range r.Headers {
		match.Headers[strings.ToLower(name)] = values
	}
	return takeover.NewRoute(&match, t.outline.Flavor)
}

// addPlugin adds what both versions of a plugin entity apply to.
func (t *trial) addPlugin(s *scope, c store.Change) {
	before := describe(t.plugins, c.Before)
	after := describe(t.plugins, c.Body)
	if !matters(before) && !matters(after) {
		return
	}

	workspace := workspaceOf(eitherBody(c))
	for _, version := range []*config{before, after} {
		if version == nil {
			continue
		}

		switch at := version.Scope; {
		case at.Consumer != "":
			s.consumers[at.Consumer] = true
		case at.ConsumerGroup != "":
			addAll(s.consumers, t.membersOf(at.ConsumerGroup))
		case at.Route != "":
			s.routes[at.Route] = true
		case at.Service != "":
			addAll(s.routes, t.routesOfService(at.Service))
		default:
			addAll(s.routes, t.outline.Routes[workspace])
		}
	}

	if after != nil && after.Scope.IsPerConsumer() && t.hasStoredOwner(after.Scope) && narrows(after, before) {
		t.findings.narrowsIn(workspace)
	}
}

func (t *trial) hasStoredOwner(s entity.PluginScope) bool {
	return t.before.get(kindConsumers, s.Consumer) != nil || t.before.get(kindGroups, s.ConsumerGroup) != nil
}

func (t *trial) membersOf(group string) (consumers []string) {
	for _, member := range t.before.children(link{kindMembers, fieldGroup, group}) {
		consumers = append(consumers, parentOf(t.before.get(kindMembers, member), fieldConsumer))
	}
	return consumers
}

// addConsumersOf adds those that a change of a consumer, a group, a membership or a credential concerns.
func (t *trial) addConsumersOf(s *scope, c store.Change) {
	owner := parentOf(c.Before, fieldConsumer)
	differs := func(field string) bool { return textAt(c.Before, field) != textAt(c.Body, field) }
	isDeleted := c.Body == nil
	takesAccess := false
	switch {
	case c.Kind == kindGroups:
		if c.Before != nil && differs("name") {
			addAll(s.consumers, t.membersOf(c.ID))
		}
	case c.Kind == kindConsumers:
		takesAccess = isDeleted
		if c.Before != nil && (isDeleted || differs("username") || differs("custom_id")) {
			s.consumers[c.ID] = true
		}
	case t.credentials[c.Kind] != nil:
		takesAccess = len(t.change.losses[owner]) > 0
		if takesAccess {
			s.consumers[owner] = true
		}
	default:
		takesAccess = isDeleted && t.isAccessGroup(c.Kind)
		s.consumers[owner] = true
		s.consumers[parentOf(c.Body, fieldConsumer)] = true
	}

	if takesAccess {
		t.findings.narrowsIn(workspaceOf(c.Before))
	}
}

func addAll(set map[string]bool, ids []string) {
	for _, id := range ids {
		set[id] = true
	}
}
