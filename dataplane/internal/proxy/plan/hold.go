package plan

import (
	"bytes"
	"encoding/json"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/base/cow"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// failure describes why an entity cannot be built.
type failure struct {
	field, message string
	// transient is set if the cause may go away without a change to the configuration or a
	// secret, as when a file is missing.
	transient bool
}

// heldEntry records an entity that is held back: this node does not serve its current version. Only the
// build that creates the entry may modify it.
type heldEntry struct {
	config.Held

	// change is the version that is held back. It is zero for an entity that did not change
	// itself, but depends on one that did.
	change    config.Change
	transient bool
	// previous is the older version that stays active. It is set only if that version refers to
	// secrets.
	previous *entityWithReferences
	// missing is set for a plugin config that has no older version to run instead.
	missing *missingPlugin
	// uncompiled is set for a route that the router cannot compile.
	// previousRoute is the older version of that route that stays active, or nil.
	uncompiled    bool
	previousRoute *entity.Route
}

// heldEntities records the entities that a plan holds back, by kind/id.
type heldEntities struct {
	// withheld lists the entities whose current version is kept out of the tables, because it is
	// suspected of causing a crash or cannot be decoded. An entry is removed only by another update of
	// its entity.
	withheld cow.Map[*heldEntry]
	// unbuilt lists the entities that failed to build. They are retried when a secret or a dependency
	// changes.
	unbuilt cow.Map[*heldEntry]
	// blocked are the routes that respond with 503 because of a missing plugin, by id.
	blocked cow.Map[*blockedRoute]
}

func (h *heldEntities) has(key string) bool { return h.get(key) != nil }

func (h *heldEntities) get(key string) *heldEntry {
	if e, ok := h.withheld.Get(key); ok {
		return e
	}
	e, _ := h.unbuilt.Get(key)
	return e
}

// heldEntitiesEdit is the mutable form of heldEntities during a build.
type heldEntitiesEdit struct {
	withheld, unbuilt *cow.Edit[*heldEntry]
	blocked           *cow.Edit[*blockedRoute]
	// missingChanged are the missing plugins that the build added or removed.
	missingChanged []*missingPlugin
}

func (h *heldEntities) edit() heldEntitiesEdit {
	return heldEntitiesEdit{withheld: h.withheld.Edit(), unbuilt: h.unbuilt.Edit(), blocked: h.blocked.Edit()}
}

func (e *heldEntitiesEdit) has(key string) bool {
	_, withheld := e.withheld.Get(key)
	_, unbuilt := e.unbuilt.Get(key)
	return withheld || unbuilt
}

// release removes the entries of the changed entities from m.
func (e *heldEntitiesEdit) release(m *cow.Edit[*heldEntry], changes []config.Change) {
	for i := 0; i < len(changes) && m.Len() > 0; i++ {
		key := changes[i].Kind + "/" + changes[i].ID
		if h, ok := m.Get(key); ok {
			m.Delete(key)
			if h.missing != nil {
				e.missingChanged = append(e.missingChanged, h.missing)
			}
		}
	}
}

func (e *heldEntitiesEdit) done() heldEntities {
	return heldEntities{e.withheld.Done(), e.unbuilt.Done(), e.blocked.Done()}
}

// changesToBuild sets the registry, and returns the changes of u followed by rebuilt and the configs of
// redefined plugins. An entity suspected of causing a crash is replaced as described at replaceSuspect.
func (n *buildState) changesToBuild(u config.Update, rebuilt []config.Change) []config.Change {
	n.define(u.Changes)
	n.holds.release(n.holds.withheld, u.Changes)
	n.clearFailures(u.Changes)
	n.clearFailures(rebuilt)
	if len(u.Suspects.Previous) == 0 && len(rebuilt) == 0 {
		return n.withRedefined(u.Changes)
	}
	changes := make([]config.Change, 0, len(u.Changes)+len(rebuilt))
	for _, c := range u.Changes {
		if previous, suspect := u.Suspects.Previous[config.Key{Kind: c.Kind, ID: c.ID}]; suspect && c.Op == config.Put {
			c = n.replaceSuspect(c, previous, u.Suspects.Reason)
		}
		changes = append(changes, c)
	}
	return n.withRedefined(append(changes, rebuilt...))
}

// clearFailures forgets the build failures of entities that are about to be rebuilt.
func (n *buildState) clearFailures(changes []config.Change) {
	n.holds.release(n.holds.unbuilt, changes)
}

// heldEntity returns the held-back description of an entity that is in the plan's tables.
func (p *Plan) heldEntity(kind, id, name string, outcome config.Outcome) config.Held {
	return config.Held{EntityError: config.EntityError{Kind: kind, ID: id, Name: name}, Outcome: outcome, Workspace: p.workspaceOf(kind, id)}
}

// recordBuildFailure records that an entity failed to build.
func (n *buildState) recordBuildFailure(e config.Held, why *failure) *heldEntry {
	key := e.Kind + "/" + e.ID
	e.Field = why.field
	e.Message = why.message
	h := &heldEntry{Held: e, transient: why.transient}
	if c := n.bodiesOf(e.Kind)[e.ID]; c != nil {
		h.change = *c
	} else if old, ok := n.old.holds.unbuilt.Get(key); ok {
		h.change = old.change
	}
	n.recordHeld(n.holds.unbuilt, h)
	return h
}

// bodiesOf returns the undecoded changes of a kind, by id.
func (n *buildState) bodiesOf(kind string) map[string]*config.Change {
	if byID, ok := n.bodiesByKind[kind]; ok {
		return byID
	}
	byID := map[string]*config.Change{}
	for i := range n.bodies {
		if c := &n.bodies[i]; c.Kind == kind {
			byID[c.ID] = c
		}
	}
	if n.bodiesByKind == nil {
		n.bodiesByKind = map[string]map[string]*config.Change{}
	}
	n.bodiesByKind[kind] = byID
	return byID
}

// withholdChange records that the current version of an entity stays out of the tables.
func (n *buildState) withholdChange(c *config.Change, outcome config.Outcome, reason string) *heldEntry {
	var e struct {
		Name      string `json:"name"`
		Workspace string `json:"ws_id"`
	}
	_ = json.Unmarshal(c.Body, &e) // best effort
	h := &heldEntry{change: *c, Held: config.Held{
		EntityError: config.EntityError{Kind: c.Kind, ID: c.ID, Name: e.Name, Message: reason},
		Outcome:     outcome,
		Workspace:   e.Workspace,
	}}
	n.recordHeld(n.holds.withheld, h)
	return h
}

func (n *buildState) recordHeld(m *cow.Edit[*heldEntry], h *heldEntry) {
	key := h.Kind + "/" + h.ID
	h.Message = n.redactReason(h)
	h.Revision = n.revision
	// Keep the revision at which this version was first held back, unless it is higher than the current
	// revision, as can happen after a restore from backup.
	if old := n.old.holds.get(key); old != nil && old.Revision <= n.revision {
		presumedSame := old.change.Body == nil && n.full // the old entry has no body to compare with
		if presumedSame || bytes.Equal(old.change.Body, h.change.Body) {
			h.Revision = old.Revision
		}
	}
	m.Set(key, h)
}

// keepPrevious keeps the last good version of an entity active. It reports false if a secret of that
// version can no longer be resolved. If the version refers to secrets, current is a copy of it with the
// secrets' current values.
func (n *buildState) keepPrevious(h *heldEntry) (current any, ok bool) {
	key := h.Kind + "/" + h.ID
	previous := n.old.withSecrets[key]
	if old, ok := n.old.holds.unbuilt.Get(key); ok {
		previous = old.previous
	}
	if previous != nil {
		d := n.decodeOne(n.b.schemas[h.Kind], &previous.change, new(refCache))
		if d.secrets.unresolvedFailure() != nil {
			return nil, false
		}
		current = d.value
	}
	h.Outcome = config.Previous
	h.previous = previous
	return current, true
}

// isRoutingKind reports whether a kind describes how requests are handled, rather than who may send
// them. Only these kinds can fall back to a previous version; credentials and CA certificates never do.
func isRoutingKind(kind string) bool {
	switch kind {
	case "services", "routes", "upstreams", "targets", "certificates", "snis", "vaults", "plugins", "filter_chains":
		return true
	}
	return false
}

// isPluginKind reports whether entities of a kind run code on requests.
func isPluginKind(kind string) bool { return kind == "plugins" || kind == "filter_chains" }

// decodePluginScope decodes the scope of a plugin or filter chain, as far as possible. A field that
// cannot be decoded is left unset, which widens the scope.
func decodePluginScope(body []byte) *entity.Plugin {
	e := &entity.Plugin{Enabled: true}
	_ = json.Unmarshal(body, e) // Unmarshal skips fields of the wrong type
	for _, r := range []**entity.Ref{&e.Route, &e.Service, &e.Consumer, &e.ConsumerGroup} {
		if entity.RefID(*r) == "" {
			*r = nil
		}
	}
	return e
}
