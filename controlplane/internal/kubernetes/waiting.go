package kubernetes

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// pluginGrace is how long an object waits for a plugin. Helm applies an Ingress before its KongPlugin.
const pluginGrace = 10 * time.Second

// scopeFields maps the kinds that plugins attach to, to the field that refers to them.
var scopeFields = map[string]string{"routes": "route", "services": "service", "consumers": "consumer", "consumer_groups": "consumer_group"}

// waits holds the units that continue without a plugin. The rule is that what the store already serves
// may stay exactly as it is, and nothing else is served. Deletions are never held up.
type waits struct {
	since map[string]time.Time
	// closed holds the units with a route that was closed since they last ran.
	closed map[string]bool
	// ended is set from the end of a wait until the closed units have run again.
	ended bool
}

// trackWait records whether a unit that ran is waiting.
func (w *writer) trackWait(u *graph.Unit) {
	delete(w.waits.closed, u.Name)
	_, waited := w.waits.since[u.Name]
	switch waiting := u.Output.Wait != (graph.Wait{}); {
	case waiting && !waited:
		w.waits.since[u.Name] = time.Now()
	case waited && !waiting:
		delete(w.waits.since, u.Name)
		w.waits.ended = true
	}
}

// reopenRoutes reruns the closed units. The next write closes them again if they still lack a plugin.
func (w *writer) reopenRoutes() {
	w.waits.ended = false
	for name := range w.waits.closed {
		w.graph.Reject(w.units[name], nil)
	}
	w.translate()
}

// expireWaits ends the waits that have timed out, and reports whether there were any.
func (w *writer) expireWaits(now time.Time) (found bool) {
	for name, since := range w.waits.since {
		if u := w.units[name]; !u.Output.Wait.Unlimited && now.Sub(since) >= pluginGrace {
			w.graph.EndWait(u)
			found = true
		}
	}
	return found
}

// confineWaits keeps a write from serving anything new without an awaited plugin. It reports whether it
// changed a unit, so that the write must be planned again.
func (w *writer) confineWaits(changes []*change, deletes []catalog.Ref) (changed bool, err error) {
	if len(w.waits.since) == 0 {
		return false, nil
	}

	e, err := w.effectOf(changes, deletes)
	if err != nil {
		return false, err
	}
	w.untouchInherited(e)

	var global string
	for name := range w.waits.since {
		if u := w.units[name]; !e.allowsWait(u) {
			w.graph.EndWait(u)
			changed = true
		} else if u.Output.Wait.Global {
			global = max(global, u.Output.Wait.Plugin)
		}
	}
	if changed {
		return true, nil
	}

	for _, u := range w.dirty {
		plugin := max(global, u.Output.Wait.Plugin)
		if plugin != "" && !w.waits.closed[u.Name] && u.Rejection() == nil && slices.ContainsFunc(u.Output.Entities, e.touchesRoute) {
			e.closeRoutes(u, plugin)
			w.waits.closed[u.Name] = true
			w.trackRefusals(u)
			changed = true
		}
	}
	return changed, nil
}

// effect tells, by ID, what a write does to the entities that plugins attach to.
type effect struct {
	// touched holds those that change, or whose referrers do. stripped holds those that lose a plugin.
	touched, stripped map[string]bool
	// stripsShared is set if a plugin goes that is global or a service's. The awaited one may replace it.
	stripsShared bool
}

func (w *writer) effectOf(changes []*change, deletes []catalog.Ref) (effect, error) {
	e := effect{touched: map[string]bool{}, stripped: map[string]bool{}}
	for _, c := range changes {
		if !c.same {
			for _, id := range append(scopesOf(c.entity.Fields), c.entity.ID) {
				e.touched[id] = true
			}
		}
	}

	deleted := map[string]bool{}
	for _, ref := range deletes {
		deleted[ref.ID] = true
	}

	for _, ref := range deletes {
		if ref.Kind != "plugins" {
			continue
		}

		body, err := w.read(ref)
		if err != nil {
			return e, err
		}
		var fields schema.Object
		_ = json.Unmarshal(body, &fields) // an unreadable plugin counts as global
		scopes := scopesOf(fields)
		if slices.ContainsFunc(scopes, func(id string) bool { return deleted[id] }) {
			continue
		}

		e.stripsShared = e.stripsShared || len(scopes) == 0 || fields["service"] != nil
		for _, id := range scopes {
			e.stripped[id] = true
		}
	}

	maps.Copy(e.touched, e.stripped)
	return e, nil
}

func scopesOf(fields schema.Object) (ids []string) {
	for _, field := range scopeFields {
		if id := referencedID(fields[field]); id != "" {
			ids = append(ids, id)
		}
	}
	return ids
}

// allowsWait reports whether a unit loses no plugin, and has something that stays as it is.
func (e effect) allowsWait(u *graph.Unit) bool {
	stays := u.Output.Wait.Global
	for _, entity := range u.Output.Entities {
		if e.stripped[entity.ID] {
			return false
		}
		if scopeFields[entity.Kind] != "" && !e.touched[entity.ID] {
			stays = true
		}
	}
	return stays && !e.stripsShared
}

func (e effect) touchesRoute(entity graph.Entity) bool {
	return entity.Kind == "routes" && e.touched[entity.ID]
}

// closeRoutes quarantines a unit's new and changed routes until it runs again.
func (e effect) closeRoutes(u *graph.Unit, plugin string) {
	var entities []graph.Entity
	for _, entity := range u.Output.Entities {
		if e.touchesRoute(entity) {
			entities = append(entities, graph.Quarantined(entity))
		} else if !e.touched[referencedID(entity.Fields["route"])] {
			entities = append(entities, entity)
		}
	}
	u.Output.Entities = entities
	if u.Source.Kind != nil {
		event := graph.Event{Object: u.Source, Reason: "NotServed", Message: "new and changed routes are refused until plugin " + plugin + " is valid"}
		u.Output.Events = append(slices.Clip(u.Output.Events), event)
	}
}
