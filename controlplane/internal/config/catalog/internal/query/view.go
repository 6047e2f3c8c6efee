// Package query finds, lists and searches the entities of a workspace, and converts them to responses. It hides
// expired entities, and cannot write.
package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// View reads one workspace. It is immutable.
type View struct {
	Kinds *model.Kinds
	// Workspace is the ID of the workspace. Entities of others are not visible.
	Workspace string
	// Read runs fn in a read transaction.
	Read func(ctx context.Context, fn func(store.Tx) error) error
	// Dialect selects the fields of responses. Nil means Kong 3.9.
	Dialect *dialect.Dialect
	// Now is the clock by which entities expire.
	Now func() time.Time
	// Cases is shared by the views of all workspaces.
	Cases *CaseIndex
}

// In returns the view of another workspace.
func (v *View) In(workspace string) *View {
	other := *v
	other.Workspace = workspace
	return &other
}

// IsExpired reports whether the time to live of an entity has run out.
func (v *View) IsExpired(k *model.Kind, o schema.Object) bool {
	if !k.Schema.TTL {
		return false
	}
	at, ok := schema.Expiry(o)
	return ok && !at.After(v.Now())
}

// SetWorkspace assigns a new entity to the catalog's workspace.
func (v *View) SetWorkspace(k *model.Kind, o schema.Object) {
	if k.WorkspaceScoped && v.Workspace != model.DefaultWorkspace {
		o[schema.WorkspaceID] = v.Workspace
	}
}

// CheckExists returns store.ErrNotFound unless the referenced entity exists and is visible in the
// workspace.
func (v *View) CheckExists(tx store.Tx, target *model.Kind, id string) error {
	body, err := tx.Get(target.Name, id)
	if err != nil || !target.WorkspaceScoped {
		return err
	}
	if v.Workspace == model.DefaultWorkspace && !bytes.Contains(body, model.WorkspaceIDKey) {
		return nil // fast path for the common case
	}
	o, err := target.Schema.Decode(body)
	if err != nil {
		return err
	}
	if !target.InWorkspace(o, v.Workspace) {
		return store.ErrNotFound
	}
	return nil
}

// Find returns the entity for a key in its stored form.
func (v *View) Find(tx store.Tx, k *model.Kind, key Key, scope Scope) (schema.Object, error) {
	id, err := v.resolveKeyToID(tx, k, key, scope)
	if err != nil {
		return nil, err
	}
	o, err := k.Load(tx, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, reject.NotFound(key.ID, k.Schema.EndpointKey, key.Value)
	}
	if err != nil {
		return nil, err
	}
	if v.IsExpired(k, o) || !k.InWorkspace(o, v.Workspace) {
		return nil, reject.NotFound(key.ID, k.Schema.EndpointKey, key.Value)
	}
	if scope.Field != "" && model.RefID(o, scope.Field) != scope.ParentID {
		return nil, reject.NotFound(key.ID, k.Schema.EndpointKey, key.Value)
	}
	return o, nil
}

// LookupIDByField returns the ID of the entity with the given value in a unique field.
func (v *View) LookupIDByField(tx store.Tx, k *model.Kind, field, value string) (string, error) {
	if field == k.PK {
		return value, nil
	}
	u := k.FindUniqueField(field)
	if u == nil || value == "" {
		return "", reject.ErrNotFound
	}
	id, err := tx.Lookup(u.Index, u.Key(v.Workspace, value))
	if errors.Is(err, store.ErrNotFound) && k.HoldsAPIKeys() && field == k.KeyField {
		return v.LookupIDByField(tx, k, k.KeyHashField, k.KeyHash(schema.Object{k.KeyField: value}))
	}
	if errors.Is(err, store.ErrNotFound) {
		return "", reject.ErrNotFound
	}
	return id, err
}

// resolveKeyToID returns the ID for a key, or an error that matches ErrNotFound.
func (v *View) resolveKeyToID(tx store.Tx, k *model.Kind, key Key, scope Scope) (string, error) {
	if key.ID != "" {
		return key.ID, nil
	}
	if err := v.checkKey(k, key, scope); err != nil {
		return "", err
	}

	endpoint := k.Schema.EndpointKey
	if paired := k.PairedField(scope.Field); paired != "" {
		tuple, err := k.TupleKey(v.Workspace, schema.Object{scope.Field: schema.Object{"id": scope.ParentID}, paired: key.Value})
		if err != nil {
			return "", err
		}
		id, err := tx.Lookup(k.TupleIndex, tuple)
		if !errors.Is(err, store.ErrNotFound) {
			return id, err
		}
		if endpoint == "" {
			return "", reject.ErrNotFound
		}
	}

	if k.Name == model.Certificates {
		return v.CertificateIDBySNI(tx, key.Value)
	}
	id, err := v.LookupIDByField(tx, k, endpoint, key.Value)
	if errors.Is(err, reject.ErrNotFound) {
		return "", reject.NotFound(key.ID, endpoint, key.Value)
	}
	return id, err
}

// checkKey rejects a key that no entity could have: a value that is invalid for the endpoint key field,
// or any value for a kind that is addressed only by ID.
func (v *View) checkKey(k *model.Kind, key Key, scope Scope) error {
	if key.ID != "" || k.PairedField(scope.Field) != "" {
		return nil
	}
	field := k.Schema.EndpointKey
	if k.Name == model.Certificates && v.Kinds.ByName[model.SNIs] != nil {
		k = v.Kinds.ByName[model.SNIs]
		field = "name"
	}
	if field == "" {
		return reject.InvalidPrimaryKey(k.PK)
	}
	reason, invalid := k.Schema.Partial(schema.Object{field: key.Value})[field]
	if !invalid {
		return nil
	}
	return &reject.Error{Code: reject.CodeInvalidUnique, Name: "invalid unique " + field, Message: fmt.Sprint(reason), Fields: nil}
}

// CertificateIDBySNI returns the ID of the certificate that has the given SNI.
func (v *View) CertificateIDBySNI(tx store.Tx, name string) (string, error) {
	snis := v.Kinds.ByName[model.SNIs]
	id, err := v.LookupIDByField(tx, snis, "name", name)
	if err != nil {
		return "", err
	}
	o, err := snis.Load(tx, id)
	if err != nil {
		return "", err
	}
	return model.RefID(o, "certificate"), nil
}

// ToResponse converts a stored entity to its response form.
func (v *View) ToResponse(tx store.Tx, k *model.Kind, o schema.Object) (schema.Object, error) {
	if k.Name != model.Certificates || v.Kinds.ByName[model.SNIs] == nil {
		return v.Dialect.Output(k.Schema).Read(o), nil
	}
	names, err := v.ServerNames(tx, k.ID(o))
	if err != nil {
		return nil, err
	}
	withSNIs := make(schema.Object, len(o)+1)
	maps.Copy(withSNIs, o)
	list := make([]any, len(names))
	for i, name := range names {
		list[i] = name.Name
	}
	withSNIs[model.FieldSNIs] = list
	return v.Dialect.Output(k.Schema).Read(withSNIs), nil
}

// ServerName is an SNI.
type ServerName struct{ ID, Name string }

// ServerNames returns the SNIs of a certificate, sorted by name.
func (v *View) ServerNames(tx store.Tx, certificate string) ([]ServerName, error) {
	snis := v.Kinds.ByName[model.SNIs]
	var out []ServerName
	var ids []string
	if err := tx.Scan(snis.Name+".certificate", certificate, "", model.NoLimit, func(id string) bool {
		ids = append(ids, id)
		return true
	}); err != nil {
		return nil, err
	}

	for _, id := range ids {
		o, err := snis.Load(tx, id)
		if err != nil {
			return nil, err
		}
		name, _ := o["name"].(string)
		out = append(out, ServerName{id, name})
	}

	slices.SortFunc(out, func(a, b ServerName) int {
		if a.Name < b.Name {
			return -1
		}
		return 1
	})
	return out, nil
}

// StoredPartials returns a function that looks up partials in the workspace.
func (v *View) StoredPartials(tx store.Tx) entity.FindPartial {
	return func(id, name string) (schema.Object, error) {
		if id == "" && name == "" {
			return nil, nil
		}
		o, err := v.Find(tx, v.Kinds.ByName[model.Partials], Key{ID: model.CanonicalID(id), Value: name}, Scope{})
		if errors.Is(err, reject.ErrNotFound) {
			return nil, nil
		}
		return o, err
	}
}
