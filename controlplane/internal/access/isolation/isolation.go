// Package isolation keeps a caller's writes inside its workspace, as docs/security/tenants.md describes. It
// wraps the store and checks the net effect of each transaction, so the same rules hold for
// every write path: single entities, nested endpoints, /config and rollbacks. It does not
// validate entities or authorize endpoints.
package isolation

import (
	"bytes"
	"context"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// Error reports a write that was rejected because it would reach outside the caller's workspace. It
// reveals nothing about other workspaces.
type Error struct {
	// Conflict is set when the write collides with another workspace; otherwise it is forbidden.
	Conflict bool
	Action   access.Action
	// Field is the path of the offending field, "" for the whole entity.
	Field  string
	Reason string
}

func (e *Error) Error() string {
	if e.Field == "" {
		return e.Reason
	}
	return e.Field + ": " + e.Reason
}

// Store returns a store that checks writes against the access.Grant of their context, and revokes the
// permissions on a workspace when the workspace is deleted.
func Store(st store.Store, kinds *entity.Kinds, plugins *pluginset.Set) store.Store {
	return &guardedStore{st, kinds, plugins}
}

type guardedStore struct {
	store.Store
	kinds   *entity.Kinds
	plugins *pluginset.Set
}

// Update implements store.Store.
func (s *guardedStore) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return s.Store.Update(ctx, info, func(tx store.WriteTx) error {
		t := &tracker{WriteTx: tx, kinds: s.kinds, plugins: s.plugins, grant: access.GrantOf(ctx)}
		if err := fn(t); err != nil {
			return err
		}
		return t.checkChanges(ctx)
	})
}

// Load implements store.Store.
func (s *guardedStore) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return s.Store.Load(ctx, info, func(tx store.BulkTx) error {
		t := &tracker{WriteTx: tx, kinds: s.kinds, plugins: s.plugins, grant: access.GrantOf(ctx)}
		check := func() error {
			if t.passed {
				return nil
			}
			err := t.checkChanges(ctx)
			t.passed = err == nil
			return err
		}

		if err := fn(&bulkTracker{t, tx, check}); err != nil {
			return err
		}
		return check()
	})
}

// WorkspaceDependents exposes access.WorkspaceDependents to the catalog.
func (*guardedStore) WorkspaceDependents(tx store.Tx, id, name string) ([]string, error) {
	return access.WorkspaceDependents(tx, id, name)
}

// PinDenials exposes access.PinDenials to the catalog.
func (*guardedStore) PinDenials(tx store.WriteTx, workspace, collection, name, id string) error {
	return access.PinDenials(tx, workspace, collection, name, id)
}

const kindWorkspaces = "workspaces"

type entityKey struct{ kind, id string }

// change is the net effect of a transaction on one entity. A nil body means absent.
type change struct {
	entityKey
	before, after []byte
}

func (c *change) action() access.Action {
	switch {
	case c.before == nil:
		return access.Create
	case c.after == nil:
		return access.Delete
	}
	return access.Update
}

// tracker is a transaction that records changes to workspaces. For a caller limited to one workspace,
// it also records changes to the entities that are sent to data planes.
type tracker struct {
	store.WriteTx
	kinds   *entity.Kinds
	plugins *pluginset.Set
	grant   *access.Grant
	changes []*change
	byKey   map[entityKey]*change
	// passed means that a Load has checked all of the changes.
	passed bool
}

// isCallerConfined reports whether the caller is confined to a workspace. It is false for requests to
// /workspaces, because deleting a workspace also deletes its entities.
func (t *tracker) isCallerConfined() bool {
	return t.grant != nil && t.grant.Confined && t.grant.Attributes.Area != access.Workspaces
}

func (t *tracker) record(key entityKey, before, after []byte) {
	c := t.byKey[key]
	if c == nil {
		if t.byKey == nil {
			t.byKey = map[entityKey]*change{}
		}
		c = &change{entityKey: key, before: bytes.Clone(before)}
		t.changes = append(t.changes, c)
		t.byKey[key] = c
	}
	c.after = bytes.Clone(after)
	t.passed = false
}

func (t *tracker) write(track bool, key entityKey, after []byte, write func() error) error {
	if track {
		before, err := t.Get(key.kind, key.id)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		t.record(key, before, after)
	}
	return write()
}

func (t *tracker) Put(kind, id string, body []byte, indexes []store.Index) error {
	return t.write(t.isCallerConfined(), entityKey{kind, id}, body, func() error { return t.WriteTx.Put(kind, id, body, indexes) })
}

func (t *tracker) Delete(kind, id string) error {
	return t.write(t.isCallerConfined(), entityKey{kind, id}, nil, func() error { return t.WriteTx.Delete(kind, id) })
}

func (t *tracker) PutLocal(kind, id string, body []byte, indexes []store.Index) error {
	return t.write(kind == kindWorkspaces, entityKey{kind, id}, body, func() error { return t.WriteTx.PutLocal(kind, id, body, indexes) })
}

func (t *tracker) DeleteLocal(kind, id string) error {
	return t.write(kind == kindWorkspaces, entityKey{kind, id}, nil, func() error { return t.WriteTx.DeleteLocal(kind, id) })
}

type bulkTracker struct {
	*tracker
	bulk store.BulkTx
	// afterMerge checks the changes right after Merge, before the checks of the layers above.
	afterMerge func() error
}

func (t *bulkTracker) Add(kind, id string, body []byte, indexes []store.Index) error {
	return t.bulk.Add(kind, id, body, indexes)
}

func (t *bulkTracker) Merge(
	scope store.MergeScope,
	keep func(kind, id string, body []byte) (bool, error),
	changed func(kind, id string, before, after []byte) error,
) error {
	err := t.bulk.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		if t.isCallerConfined() {
			t.record(entityKey{kind, id}, before, after)
		}
		return changed(kind, id, before, after)
	})
	if err != nil {
		return err
	}
	return t.afterMerge()
}
