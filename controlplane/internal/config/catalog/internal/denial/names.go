package denial

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// The entity fields by which a plugin can deny requests.
const (
	targetUsername = "consumers.username"
	targetCustomID = "consumers.custom_id"
	targetGroup    = "consumer_groups.name"
	targetRoute    = "routes.name"
	targetService  = "services.name"
)

// targetNouns has the word for each target in messages.
var targetNouns = map[string]string{
	targetUsername: "consumer", targetCustomID: "custom_id", targetGroup: "consumer group",
	targetRoute: "route", targetService: "service",
}

// deniableFields returns the fields by which a plugin or an RBAC rule can name an entity of the kind.
func deniableFields(k *model.Kind) []string {
	switch {
	case k.Name == model.Consumers:
		return []string{"username", "custom_id"}
	case k.Declared.Traits.GroupField != "":
		return []string{k.Declared.Traits.GroupField}
	case k.Schema.Runtime || k.Schema.EndpointKey == "":
		return nil
	}
	return []string{k.Schema.EndpointKey}
}

// entityName is a name in one workspace. target is the kind and the field that hold it.
type entityName struct{ workspace, target, name string }

// describe returns the name for messages. k is the kind of its target.
func (n entityName) describe(k *model.Kind) string {
	return fmt.Sprintf("%s %q", n.noun(k), schema.Shorten(n.name))
}

// noun returns the word for the target in messages, or "" if no plugin can deny by it.
func (n entityName) noun(k *model.Kind) string {
	return cmp.Or(targetNouns[n.target], k.Declared.Traits.GroupNoun)
}

// nameChange is the loss of a name by an entity.
type nameChange struct {
	entityName // the old one

	k         *model.Kind
	id, field string
	// newName is "" if the entity is deleted, or has no name now.
	newName string
	deleted bool
	// consumer is the ID of the consumer that the entity belongs to, if any.
	consumer string
}

func (c *nameChange) String() string { return c.describe(c.k) }

// isLabel reports whether the name is that of a group which exists only in its members. A change of it moves one
// consumer, and renames nothing.
func (c *nameChange) isLabel() bool { return c.field == c.k.Declared.Traits.GroupField }

func (c *nameChange) isRename() bool { return !c.deleted && !c.isLabel() }

// nameChangesOf returns the names that a stored entity loses. after is nil for a deletion.
func nameChangesOf(k *model.Kind, id string, before, after []byte) (changes []*nameChange) {
	text := func(body []byte, path string) string { return gjson.GetBytes(body, path).Str }
	for _, field := range deniableFields(k) {
		old := text(before, field)
		current := text(after, field)
		if old == "" || old == current {
			continue
		}
		changes = append(changes, &nameChange{
			entityName: entityName{text(before, schema.WorkspaceID), k.Name + "." + field, old},
			k:          k,
			id:         strings.Clone(id),
			field:      field,
			newName:    current,
			deleted:    after == nil,
			consumer:   text(before, "consumer.id"),
		})
	}
	return changes
}

// isInUse reports whether an entity that tx shows has the name.
func isInUse(view *query.View, tx store.Tx, n entityName) (found bool, _ error) {
	kind, field, _ := strings.Cut(n.target, ".")
	if view.Kinds.ByName[kind] == nil {
		return false, nil
	}
	if view.Kinds.ByName[kind].FindUniqueField(field) != nil {
		_, err := view.In(n.workspace).LookupIDByField(tx, view.Kinds.ByName[kind], field, n.name)
		return err == nil, withoutNotFound(err)
	}
	err := view.Kinds.ByName[kind].ListCandidates(tx, n.workspace, func(_ string, body []byte) bool {
		found = gjson.GetBytes(body, field).Str == n.name && gjson.GetBytes(body, schema.WorkspaceID).Str == n.workspace
		return !found
	})
	return found, err
}

func withoutNotFound(err error) error {
	if errors.Is(err, reject.ErrNotFound) {
		return nil
	}
	return err
}

// NameFilter returns a cheap test that is true for every plugin that has a condition, or one of the names as a string.
func NameFilter(names []string) func(body []byte) bool {
	const maxSearches = 8
	if len(names) > maxSearches {
		return func([]byte) bool { return true }
	}
	var quoted [][]byte
	for _, name := range names {
		text, _ := schema.EncodeJSON(name) // a string always encodes
		quoted = append(quoted, text)
	}
	return func(body []byte) bool {
		return hasCondition(body) || slices.ContainsFunc(quoted, func(text []byte) bool { return bytes.Contains(body, text) })
	}
}
