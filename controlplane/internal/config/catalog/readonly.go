package catalog

import (
	"context"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ReadOnly returns an API that rejects writes to individual entities, like Kong in DB-less mode.
// Validation errors are still reported first. Replace is allowed.
func ReadOnly(api API) API { return readOnly{api} }

type readOnly struct{ API }

// In implements API.
func (r readOnly) In(workspace string) API { return readOnly{r.API.In(workspace)} }

// DeleteWorkspace implements API.
func (r readOnly) DeleteWorkspace(_ context.Context, key Key, _ bool) (WriteResult, error) {
	return WriteResult{}, unsupportedError("remove", entity.Workspaces, key)
}

func unsupportedError(verb string, def *entity.Def, key Key) error {
	by := ""
	if key.ID == "" && def.Schema.EndpointKey != "" {
		by = " by '" + def.Schema.EndpointKey + "'"
	}
	return &reject.Error{
		Code:    reject.CodeUnsupported,
		Name:    "operation unsupported",
		Message: fmt.Sprintf("cannot %s '%s' entities%s when not using a database", verb, def.Kind(), by),
		Fields:  nil,
	}
}

// Insert implements API.
func (r readOnly) Insert(_ context.Context, def *entity.Def, in schema.Object) (WriteResult, error) {
	if err := r.Validate(def, in); err != nil {
		return WriteResult{}, err
	}
	return WriteResult{}, unsupportedError("create", def, Key{ID: "any"})
}

// Update implements API.
func (r readOnly) Update(_ context.Context, def *entity.Def, key Key, _ Scope, _ schema.Object) (WriteResult, error) {
	return WriteResult{}, unsupportedError("update", def, key)
}

// Upsert implements API. It allows only runtime entities that never appear in a declarative document,
// such as target health marks.
func (r readOnly) Upsert(ctx context.Context, def *entity.Def, key Key, scope Scope, in schema.Object) (WriteResult, error) {
	if def.Schema.Runtime && def.Schema.NotExported {
		return r.API.Upsert(ctx, def, key, scope, in)
	}
	return WriteResult{}, unsupportedError("create or update", def, key)
}

// Delete implements API.
func (r readOnly) Delete(_ context.Context, def *entity.Def, key Key, _ Scope) (WriteResult, error) {
	return WriteResult{}, unsupportedError("remove", def, key)
}

// Restore implements API.
func (r readOnly) Restore(context.Context, string, func(store.Tx) ([]RestoreEntry, error)) (store.Position, int, error) {
	return store.Position{}, 0, &reject.Error{
		Code:    reject.CodeUnsupported,
		Name:    "operation unsupported",
		Message: "cannot restore entities when not using a database",
		Fields:  nil,
	}
}

// DeleteAll implements API.
func (r readOnly) DeleteAll(_ context.Context, def *entity.Def, _ Scope) (WriteResult, error) {
	return WriteResult{}, unsupportedError("remove", def, Key{ID: "any"})
}
