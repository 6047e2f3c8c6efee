package isolation

import (
	"context"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
)

const kindRoutes = "routes"

// routeTable holds the routes as they were before the transaction, split into the caller's routes and
// those of other workspaces.
type routeTable struct{ own, foreign []matchSet }

func (in *confinement) loadRoutes() error {
	if in.routes != nil {
		return nil
	}
	in.routes = &routeTable{}
	return eachExisting(in.tracker, kindRoutes, func(r *route) {
		if r.Workspace == in.workspace {
			in.routes.own = append(in.routes.own, r.matchSets()...)
		} else {
			in.routes.foreign = append(in.routes.foreign, r.matchSets()...)
		}
	})
}

// mayTakeFrom reports whether r could take requests from o.
func (r *matchSet) mayTakeFrom(o *matchSet) bool {
	return r.overlaps(o) && (!o.outranks(r) || r.claimsSameOrLongerPath(o))
}

// isSameOrDropsPaths reports whether an edit at most removes some of a route's paths. That takes no new
// requests, and lets a tenant fix stored collisions one at a time.
func (r *route) isSameOrDropsPaths(before *route) bool {
	restored := *r
	if len(before.Paths) > 0 && isConditionSubset(r.Paths, before.Paths) {
		restored.Paths = before.Paths
	}
	return reflect.DeepEqual(&restored, before)
}

// checkRoute rejects a route that could take requests from a route of another workspace.
func (in *confinement) checkRoute(ctx context.Context, c *change) error {
	before, after, err := decodeChange[route](c)
	if err != nil || after.isSameOrDropsPaths(before) {
		return err
	}
	if err := in.loadRoutes(); err != nil {
		return err
	}

	for _, mine := range after.matchSets() {
		for i := range in.routes.foreign {
			if err := ctx.Err(); err != nil {
				return err
			}
			theirs := &in.routes.foreign[i]
			if !mine.mayTakeFrom(theirs) {
				continue
			}
			// Allow the overlap if an existing route of this workspace already receives all these
			// requests.
			if !slices.ContainsFunc(in.routes.own, func(own matchSet) bool { return own.contains(&mine) && own.outranks(theirs) }) {
				return &Error{Conflict: true, Reason: "API route collides with an existing API: a route of another workspace matches the same requests"}
			}
		}
	}

	return nil
}

// checkSNI rejects a server name whose certificate would be served for another workspace.
func (in *confinement) checkSNI(c *change) error {
	before, after, err := decodeChange[entityIdentity](c)
	if err != nil || before.Name == after.Name {
		return err
	}
	if after.Name == "*" {
		return &Error{Field: "name", Reason: msgDefaultCertificate + msgNeedsOperatorRole}
	}
	if err := in.loadRoutes(); err != nil {
		return err
	}

	name := hostPatterns([]string{after.Name})
	taken := false
	if err := eachExisting(in.tracker, entity.SNIs.Kind(), func(other *entityIdentity) {
		if taken || other.Workspace == in.workspace || other.Name == "*" {
			return
		}
		taken = conditionsOverlap(name, hostPatterns([]string{other.Name}), hostsOverlap)
	}); err != nil {
		return err
	}
	if taken || slices.ContainsFunc(in.routes.foreign, func(r matchSet) bool {
		names := slices.Concat(r.hosts, r.snis)
		return len(names) > 0 && conditionsOverlap(name, names, hostsOverlap)
	}) {
		return &Error{Conflict: true, Field: "name", Reason: "another workspace uses the server name " + after.Name}
	}
	return nil
}
