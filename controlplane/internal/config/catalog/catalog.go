// Package catalog is the only write path for the configuration. It enforces schema validation, that a
// data plane can load each plugin config, referential integrity, unique constraints, cascading deletes
// and expiry. Each request runs in one store transaction, from which the store computes the change set.
// The package knows nothing about HTTP: inputs and results are objects, and rejections are *reject.Error and
// *schema.Violation.
//
// This package opens every write transaction, and has the writes of single entities, restores and the
// controller's writes. Each of its parts imports only those below it:
//
//	bulk               replaces or dumps a whole workspace
//	review             finds the changes that lift a denial
//	internal/denial    keeps denials by name through renames
//	internal/conflict  checks an entity against the others
//	internal/validate  checks an entity by itself
//	internal/query     finds and lists entities
//	internal/model     describes kinds and their indexes
//	reject             has the errors
//
// The parts are tested through this package.
package catalog

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// The types by which callers name and list entities.
type (
	// Ref identifies an entity by kind and ID.
	Ref = model.Ref
	// Key identifies an entity of a known kind, by ID or name.
	Key = query.Key
	// Scope limits an operation to the children of an entity.
	Scope = query.Scope
	// ListOptions filters and paginates a list.
	ListOptions = query.ListOptions
	// Condition selects the entities of a list.
	Condition = query.Condition
	// Page is one page of a list.
	Page = query.Page
	// RoutePlugins describes the enabled plugins whose scope includes a route.
	RoutePlugins = query.RoutePlugins
	// PluginCount counts the configs of a plugin that are alike.
	PluginCount = query.PluginCount
	// GeneralPlugin describes an enabled config without a consumer or group.
	GeneralPlugin = query.GeneralPlugin
)

// MaxPageSize is the largest ListOptions.Size.
const MaxPageSize = query.MaxPageSize

// WriteResult is the result of a write.
type WriteResult struct {
	Entity schema.Object
	// Before is the entity before the write, or nil if it did not exist.
	Before   schema.Object
	Position store.Position
}

// API is the part of a Catalog that the Admin API uses. Results are complete objects in response form,
// including null fields. Errors are *schema.Violation, *reject.Error, reject.ErrNotFound (which an *reject.Error with
// CodeNotFound also matches) and store errors.
type API interface {
	// In returns the API for the workspace with the given ID; "" is the default workspace, in which a
	// new Catalog starts. Entities of other workspaces are not visible.
	In(workspace string) API
	// Workspace looks up a workspace by name or ID. It returns the ID to pass to In and the name, or
	// ErrNotFound.
	Workspace(ctx context.Context, nameOrID string) (id, name string, err error)
	// Counts returns how many entities of each kind are in the workspace.
	Counts(ctx context.Context) (map[string]int, error)
	// PluginNames returns the names of the plugins that any workspace has. It reads as Store.ViewCached does.
	PluginNames() ([]string, error)
	// PluginsOfRoute describes the committed plugins whose scope includes a route and any of the services. Of those for
	// consumers and groups, it counts the ones that isVisible accepts by ID and instance name; nil accepts all.
	PluginsOfRoute(ctx context.Context, route string, services []string, isVisible func(id, name string) bool) (RoutePlugins, error)
	// GeneralPlugins returns the IDs of the committed, enabled plugins without a consumer or group that isWanted accepts.
	GeneralPlugins(ctx context.Context, isWanted func(GeneralPlugin) bool) (map[string]bool, error)
	// CountChildren returns how many entities of a kind refer to each parent in a foreign field. It reads only an index,
	// so it also counts entities that have expired.
	CountChildren(ctx context.Context, def *entity.Def, field string, parentIDs []string) (map[string]int, error)
	// DeleteWorkspace deletes a workspace. It returns ErrNotEmpty if the workspace has entities, unless
	// cascade is set to delete them too, and ErrDefaultWorkspace for the default workspace.
	DeleteWorkspace(ctx context.Context, key Key, cascade bool) (WriteResult, error)
	Insert(ctx context.Context, def *entity.Def, in schema.Object) (WriteResult, error)
	Get(ctx context.Context, def *entity.Def, key Key, scope Scope) (schema.Object, error)
	// Find returns the entity with the given value in a unique field, such as custom_id.
	Find(ctx context.Context, def *entity.Def, field, value string) (schema.Object, error)
	// IDsWithCapitals returns the IDs of the committed entities whose endpoint key has capitals, and equals key apart from
	// case. Its first call for a kind reads all its entities.
	IDsWithCapitals(def *entity.Def, key string) ([]string, error)
	List(ctx context.Context, def *entity.Def, o ListOptions) (Page, error)
	// Update merges the fields of in into the stored entity.
	Update(ctx context.Context, def *entity.Def, key Key, scope Scope, in schema.Object) (WriteResult, error)
	// Upsert replaces the entity, or creates it with that key.
	Upsert(ctx context.Context, def *entity.Def, key Key, scope Scope, in schema.Object) (WriteResult, error)
	// Delete deletes an entity and its dependents. Deleting a missing entity succeeds, except within a
	// scope, where it returns ErrNotFound.
	Delete(ctx context.Context, def *entity.Def, key Key, scope Scope) (WriteResult, error)
	// DeleteAll deletes all entities of a kind in a scope, and their dependents, in one change set.
	DeleteAll(ctx context.Context, def *entity.Def, scope Scope) (WriteResult, error)
	// Validate validates an entity without storing it or resolving its references.
	Validate(def *entity.Def, in schema.Object) error
	// Replace replaces the contents of the workspace with the given entities, by kind, in one change
	// set. Global entities belong to the default workspace for this purpose: other workspaces may add
	// global entities but never delete them. The entities are validated and may reference each other by
	// name. Missing IDs are derived from names. Rejected entities are returned in a *bulk.ReplaceError.
	Replace(ctx context.Context, entities map[string][]schema.Object) (store.Position, error)
	// Restore reverts entities in any workspace to earlier versions, in one change set. It calls
	// entries inside the transaction and aborts if that fails. It returns the number of changed
	// entities, or a *RestoreError for an entity that cannot be restored.
	Restore(ctx context.Context, summary string, entries func(tx store.Tx) ([]RestoreEntry, error)) (p store.Position, changed int, err error)
	// Review says which of some changes that are not stored yet lift a denial. warn may be nil.
	Review(ctx context.Context, changes []store.Change, warn func(review.Warning)) (review.Review, error)
	// Tagged lists (entity_name, entity_id, tag) rows, of one tag or of all ("").
	Tagged(ctx context.Context, tag string, size int, offset string) (Page, error)
}
