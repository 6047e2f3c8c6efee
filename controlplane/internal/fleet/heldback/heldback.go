// Package heldback describes the entities that are not in effect on a node, and finds the revisions that
// caused that.
package heldback

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
)

// Refusal is one error that a node reports for a position.
type Refusal struct {
	Kind    string `json:"kind"`
	ID      string `json:"id"`
	Name    string `json:"name,omitempty"`
	Field   string `json:"field,omitempty"`
	Message string `json:"message"`
}

// The values of Refusal.Field with which a node rejects a whole store.
const (
	// FieldOtherStore means that the node stays with another store, because this one lacks some of its configuration.
	FieldOtherStore = "lineage"
	// FieldFormerStore means that the node has left the store.
	FieldFormerStore = "former_lineage"
)

// IsAboutStore reports whether the node rejects the whole store.
func (r Refusal) IsAboutStore() bool {
	return r.Kind == "" && (r.Field == FieldOtherStore || r.Field == FieldFormerStore)
}

// Describe returns the message, after the entity and field that it is about.
func (r Refusal) Describe() string {
	switch {
	case r.Kind == "":
		return r.Message
	case r.Field == "":
		return fmt.Sprintf("%s %s: %s", r.Kind, cmp.Or(r.Name, r.ID), r.Message)
	}
	return fmt.Sprintf("%s %s, %s: %s", r.Kind, cmp.Or(r.Name, r.ID), r.Field, r.Message)
}

// Scope is the part of the configuration that a write declares. A write that leaves it unchanged gets
// another writer's revision, so a wait checks the scope's entities instead of that revision's.
type Scope interface {
	Unchanged() bool
	Includes(kind, id string) bool
	// Workspace returns the ID of the scope's workspace. Only the default one, "", includes global entities.
	Workspace() string
}

// Values of Entity.Outcome. They describe what happens when an entity is not in effect on a node.
const (
	// OutcomeBlocking means that the requests to which the entity applies fail.
	OutcomeBlocking = "blocking"
	// OutcomeRejected means that the node rejected a whole revision.
	OutcomeRejected = "rejected"
	// OutcomeUnsupported means that the node ignores the entity or some of its fields.
	OutcomeUnsupported = "unsupported"
	// OutcomeUnknown means that an entity may be among those that a truncated list omits; see UnlistedEntities.
	OutcomeUnknown = "unknown"
)

const (
	// MaxListed is the maximum number of reported entities in a List. Unsupported entities have a separate limit of the same size.
	MaxListed = 1000
	// MaxUnlistedWorkspaces bounds List.UnlistedWorkspaces.
	MaxUnlistedWorkspaces = 100
	// maxShown is the maximum number of entities in each list of an API response.
	maxShown = 32
)

// List has the entities that a node cannot build at the position that it serves. A nil pointer
// means none. It is immutable once the hub has stored it.
type List struct {
	// Entities lists the most recently held-back entities and may be truncated.
	// Total is the full count.
	Entities []Entity `json:"entities"`
	Total    int      `json:"total"`
	// UnlistedUpTo is the latest Revision that an omitted entity can have. Finder sets it.
	UnlistedUpTo uint64 `json:"unlisted_up_to,omitempty"`
	// UnlistedWorkspaces has the Workspace of every omitted entity. If it is empty, they may be in any workspace.
	UnlistedWorkspaces []string `json:"unlisted_workspaces,omitempty"`
}

// Entity is an entity whose current version is not in effect on a node.
type Entity struct {
	Refusal
	// Revision is the revision at which the node began to hold back this version.
	Revision uint64 `json:"revision"`
	Outcome  string `json:"outcome"`
	// Workspace is the workspace ID. It is "" for the default workspace and for global entities.
	Workspace string `json:"workspace,omitempty"`

	// Finder sets the remaining fields.

	// Causes are the revisions that have not taken effect because of this entity.
	Causes []uint64 `json:"causes,omitempty"`
	// Written is set if one of the revisions in Causes wrote the entity itself, rather than only an
	// entity that it references.
	Written bool `json:"written,omitempty"`
	// Rollout is the id of the rollout that made the node hold the entity back.
	Rollout string `json:"rollout,omitempty"`
}

func (e *Entity) key() snapshot.Key { return snapshot.Key{Kind: e.Kind, ID: e.ID} }

// Summary says what the node does with the entities of a list that is not empty. It does not hold an unsupported one back.
func (b *List) Summary() string {
	newest := &b.Entities[0]
	isUnsupported := func(e Entity) bool { return e.Outcome == OutcomeUnsupported }
	verb := "holds back"
	if slices.ContainsFunc(b.Entities, isUnsupported) {
		verb = "does not fully apply"
	}

	if b.Total > 1 {
		return fmt.Sprintf("%s %d entities, most recently %s", verb, b.Total, newest.Describe())
	}
	return verb + " " + newest.Describe()
}

// Listed returns b.Entities, also for a nil list.
func (b *List) Listed() []Entity {
	if b == nil {
		return nil
	}
	return b.Entities
}

// Count returns b.Total, also for a nil list.
func (b *List) Count() int {
	if b == nil {
		return 0
	}
	return b.Total
}

// Unlisted returns the number of entities that the list omits. An entity that is not listed counts as applied
// only if it cannot be one of them; see MayOmit and MayOmitIn.
func (b *List) Unlisted() int { return b.Count() - len(b.Listed()) }

// MayOmit reports whether the list may omit an entity that is held back because of a revision or a later one.
func (b *List) MayOmit(revision uint64) bool { return b.Unlisted() > 0 && revision <= b.UnlistedUpTo }

// MayOmitIn reports whether the list may omit an entity of the workspace with an ID.
func (b *List) MayOmitIn(workspace string) bool {
	return b.Unlisted() > 0 && (len(b.UnlistedWorkspaces) == 0 || slices.Contains(b.UnlistedWorkspaces, workspace))
}

// AddUnlisted counts an entity of a workspace without listing it.
func (b *List) AddUnlisted(workspace string) {
	if !b.MayOmitIn(workspace) {
		b.UnlistedWorkspaces = append(b.UnlistedWorkspaces, workspace)
	}
	if len(b.UnlistedWorkspaces) > MaxUnlistedWorkspaces {
		b.UnlistedWorkspaces = nil
	}
	b.Total++
}

// UnlistedEntities is a placeholder for a match that a truncated list may have omitted.
var UnlistedEntities = Entity{
	Refusal: Refusal{Message: "the node holds back more entities than it can list, and they may be affected; correct the listed ones first"},
	Outcome: OutcomeUnknown,
}

func (b *List) byKey() map[snapshot.Key]*Entity {
	index := make(map[snapshot.Key]*Entity, len(b.Listed()))
	for i := range b.Listed() {
		index[b.Entities[i].key()] = &b.Entities[i]
	}
	return index
}

// Matching returns the first entities that match. If none does and an omitted one might, it returns UnlistedEntities.
func (b *List) Matching(matches func(*Entity) bool, mayOmit bool) (out []Entity) {
	for i := range b.Listed() {
		if len(out) < maxShown && matches(&b.Entities[i]) {
			out = append(out, b.Entities[i])
		}
	}
	if len(out) == 0 && mayOmit {
		return []Entity{UnlistedEntities}
	}
	return out
}

// CausedBy returns held-back entities that keep the given revision from taking full effect.
func (b *List) CausedBy(revision uint64) []Entity {
	return b.Matching(func(e *Entity) bool { return slices.Contains(e.Causes, revision) }, b.MayOmit(revision))
}

// OfWrite returns held-back entities that make a write count as not applied.
func (b *List) OfWrite(revision uint64, scope Scope) []Entity {
	if scope == nil || !scope.Unchanged() {
		return b.CausedBy(revision)
	}
	return b.Matching(func(e *Entity) bool { return scope.Includes(e.Kind, e.ID) }, b.MayOmitIn(scope.Workspace()))
}

// Size estimates the list's memory use in bytes.
func (b *List) Size() (size int) {
	for i := range b.Listed() {
		e := &b.Entities[i]
		size += 200 + len(e.Kind) + len(e.ID) + len(e.Name) + len(e.Field) + len(e.Message) + len(e.Outcome) + len(e.Workspace) + 8*len(e.Causes)
	}
	if b != nil {
		for _, workspace := range b.UnlistedWorkspaces {
			size += 16 + len(workspace)
		}
	}
	return size
}

// Render returns the held_back field of /clustering/data-planes. Blocking and unsupported entities each have
// a limit of their own, so that the others do not hide them.
func (b *List) Render() []map[string]any {
	out := []map[string]any{}
	shown := map[string]int{}
	for i := range b.Listed() {
		e := &b.Entities[i]
		class := ""
		if e.Outcome == OutcomeBlocking || e.Outcome == OutcomeUnsupported {
			class = e.Outcome
		}
		if shown[class] == maxShown {
			continue
		}

		shown[class]++
		row := map[string]any{"kind": e.Kind, "id": e.ID, "message": e.Message, "outcome": e.Outcome, "revision": e.Revision}
		for name, value := range map[string]string{"name": e.Name, "field": e.Field, "workspace": e.Workspace} {
			if value != "" {
				row[name] = value
			}
		}
		out = append(out, row)
	}

	return out
}

// RefusalsOf returns the errors of entities.
func RefusalsOf(entities []Entity) (out []Refusal) {
	for i := range entities {
		out = append(out, entities[i].Refusal)
	}
	return out
}

// RejectedEntities converts the errors of a rejected revision to held-back entities.
func RejectedEntities(why []Refusal) (out []Entity) {
	for _, r := range why {
		out = append(out, Entity{Refusal: r, Outcome: OutcomeRejected})
	}
	return out
}

// EntityError is an entity that is not in effect on some connected nodes.
type EntityError struct {
	Refusal
	Outcome, Workspace string
	Nodes              int
}

// maxEntityErrors bounds the cardinality of the entity error metric.
const maxEntityErrors = 100

// Summarize groups the entities that each node holds back or rejects, blocking entities
// first. Messages can differ between nodes; the lexicographically smallest is used, so that the result
// is stable.
func Summarize(nodes [][]Entity) []EntityError {
	type group struct {
		snapshot.Key
		outcome string
	}

	var out []EntityError
	index := map[group]int{}
	for _, list := range nodes {
		seen := map[group]bool{}
		for i := range list {
			e := &list[i]
			if e.Kind == "" {
				continue
			}

			key := group{e.key(), e.Outcome}
			at, found := index[key]
			if !found {
				at = len(out)
				index[key] = at
				out = append(out, EntityError{Refusal: e.Refusal, Outcome: e.Outcome, Workspace: e.Workspace})
			}
			if e.Message < out[at].Message {
				out[at].Refusal = e.Refusal
			}
			if !seen[key] {
				seen[key] = true
				out[at].Nodes++
			}
		}
	}

	rank := map[string]int{OutcomeBlocking: -1}
	slices.SortFunc(out, func(a, b EntityError) int {
		return cmp.Or(
			rank[a.Outcome]-rank[b.Outcome],
			b.Nodes-a.Nodes,
			strings.Compare(a.Kind, b.Kind),
			strings.Compare(a.ID, b.ID),
			strings.Compare(a.Outcome, b.Outcome),
		)
	})
	return out[:min(len(out), maxEntityErrors)]
}
