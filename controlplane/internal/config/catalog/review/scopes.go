package review

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file reviews the changes that take requests out of a guard's scope.

// routePlace is a route with its service.
type routePlace struct {
	chain.Place

	workspace, name string
}

// routeMove is a route's requests before and after a change.
type routeMove struct{ from, to routePlace }

// routeChanges finds the routes that get another service or kind of traffic, or whose conditions go to a new route.
type routeChanges struct {
	moves []routeMove
	// created and deleted are keyed by the results of conditionsOf.
	created, deleted map[model.Hash]routePlace
}

func (c *routeChanges) note(id string, before, after []byte) {
	old, _ := schema.DecodeObject(before) // nil if it is absent
	written, _ := schema.DecodeObject(after)
	from := placeOf(id, old)
	to := placeOf(id, written)

	switch {
	case before == nil:
		for _, key := range conditionsOf(written) {
			c.created[key] = to
		}
	case after == nil:
		for _, key := range conditionsOf(old) {
			c.deleted[key] = from
		}
	case from.Place != to.Place:
		c.moves = append(c.moves, routeMove{from, to})
	}
}

func placeOf(id string, route schema.Object) routePlace {
	at := chain.Place{Route: id, Service: model.RefID(route, "service"), Traffic: chain.TrafficOfStoredRoute(route)}
	return routePlace{at, schema.GetString(route, schema.WorkspaceID), schema.GetString(route, "name")}
}

// conditionsOf returns a hash of a route's workspace and conditions for each of its paths.
func conditionsOf(route schema.Object) (keys []model.Hash) {
	fields := slices.DeleteFunc(strings.Fields(model.RouteConditions), func(name string) bool { return name == "paths" })
	others := schema.GetString(route, schema.WorkspaceID) + model.KeyOfFields(fields, route)

	paths, _ := route["paths"].([]any)
	if len(paths) == 0 {
		paths = []any{"/"}
	}
	for _, path := range paths {
		keys = append(keys, model.HashOf(others, fmt.Sprint(path)))
	}
	return keys
}

func (c *routeChanges) allMoves() []routeMove {
	moves := slices.Clone(c.moves)
	for conditions, from := range c.deleted {
		if to, replaced := c.created[conditions]; replaced {
			moves = append(moves, routeMove{from, to})
		}
	}
	slices.SortFunc(moves, func(a, b routeMove) int {
		return cmp.Or(strings.Compare(a.to.Route, b.to.Route), strings.Compare(a.from.Route, b.from.Route))
	})
	return slices.Compact(moves)
}

// chosen returns the config that runs on a route, among the guards with the name, consumer and group of like, or nil.
func (p routePlace) chosen(like guardKey, find func(guardKey) *guardConfig) *guardConfig {
	var configs []*guardConfig
	for _, scope := range p.Scopes() {
		like.Route = scope.Route
		like.Service = scope.Service
		if c := find(like); c != nil {
			configs = append(configs, c)
		}
	}

	steps := chain.Select(p.Place, configs)
	if len(steps) == 0 {
		return nil
	}
	return append(steps[0].Overrides, steps[0].Base)[0]
}

// reviewRoutes reports each route whose requests lose a guard of their former route or service, or get another config of it.
func (r *Reviewer) reviewRoutes(stored *storedGuards, moves []routeMove) {
	findAfter := func(key guardKey) *guardConfig { return r.findAfter(stored, key) }
	for _, move := range moves {
		var lost, changed []string
		for _, former := range slices.Concat(stored.scopedTo("route", move.from.Route), stored.scopedTo("service", move.from.Service)) {
			key := former.Value.key
			if move.from.chosen(key, stored.find) != former || r.guards.deleted[model.Ref{Kind: model.Consumers, ID: key.Consumer}] {
				continue
			}

			switch next := move.to.chosen(key, findAfter); {
			case next == nil:
				lost = append(lost, key.name)
			case next.Value.verdict != former.Value.verdict:
				changed = append(changed, key.name)
			}
		}

		route := subject{ref: model.Ref{Kind: model.Routes, ID: move.to.Route}, name: move.to.name}
		if len(lost) > 0 {
			r.warnOfSort("route", route, "its requests no longer pass "+joinNames(lost)+", which lifts their denials")
		}
		if len(changed) > 0 {
			r.note(route, "changes an access rule: its requests get another config of "+joinNames(changed))
		}
	}
}

func joinNames(names []string) string {
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// membership is a consumer's place in an ACL group or a consumer group.
type membership struct {
	subject

	workspace, consumer string
	// group is the name of an ACL group, or the ID of a consumer group.
	group string
}

func (r *Reviewer) noteMembership(k *model.Kind, id string, before, after []byte) {
	if old := membershipOf(k, id, before); old.group != "" && old != membershipOf(k, id, after) {
		r.guards.memberships = append(r.guards.memberships, old)
	}
}

// membershipOf returns the zero value for an absent entity, or one of another kind.
func membershipOf(k *model.Kind, id string, body []byte) membership {
	if body == nil || k.Schema.Field(model.FieldConsumer) == nil {
		return membership{}
	}
	groupField := k.Declared.Traits.GroupField
	o := schema.Peek(body, model.FieldConsumer, groupField, "consumer_group", schema.WorkspaceID)
	group := cmp.Or(schema.GetString(o, groupField), model.RefID(o, "consumer_group"))
	return membership{subject{ref: model.Ref{Kind: k.Name, ID: id}}, k.Workspace(o), model.RefID(o, model.FieldConsumer), group}
}

// reviewMemberships notes each consumer that leaves a group which a guard denies, or is scoped to.
func (r *Reviewer) reviewMemberships(tx store.Tx, stored *storedGuards) {
	const text = "ends a group membership, which lifts the denials of the group's plugins"
	undecided := map[string][]membership{} // by workspace
	for _, m := range r.guards.memberships {
		if r.guards.deleted[model.Ref{Kind: model.Consumers, ID: m.consumer}] {
			continue
		}
		isInWorkspace := func(g *guardConfig) bool { return g.Value.key.workspace == m.workspace }
		if slices.ContainsFunc(stored.scopedTo("consumer_group", m.group), isInWorkspace) {
			r.note(m.subject, text)
		} else {
			undecided[m.workspace] = append(undecided[m.workspace], m)
		}
	}

	for workspace, memberships := range undecided {
		names := map[string]string{}
		for _, m := range memberships {
			body, _ := tx.Get(entity.ConsumerGroups.Kind(), m.group) // an ACL group has none
			names[m.group] = schema.GetString(schema.Peek(body, "name"), "name")
		}

		guarded := stored.guardedGroups(workspace, slices.AppendSeq(slices.Collect(maps.Keys(names)), maps.Values(names)))
		for _, m := range memberships {
			if guarded[m.group] || guarded[names[m.group]] {
				r.note(m.subject, text)
			}
		}
	}
}
