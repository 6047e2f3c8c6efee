package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// ManagedError means that a write would alter what the Kubernetes controller manages.
type ManagedError struct {
	Message string
	// Source is the object to change instead. It is zero if the write tried to use a reserved tag or port.
	Source managed.Source
}

func (e *ManagedError) Error() string { return e.Message }

// managedGuard is the store of every write but the controller's. It checks each stored and deleted
// entity, so it covers cascades, documents, batches and rollouts alike.
type managedGuard struct {
	store.Store
	c *Catalog
}

// Update implements store.Store.
func (g *managedGuard) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return g.Store.Update(ctx, info, func(tx store.WriteTx) error { return fn(&guardedTx{tx, g.c}) })
}

// Load implements store.Store.
func (g *managedGuard) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return g.Store.Load(ctx, info, func(tx store.BulkTx) error { return fn(&guardedBulkTx{guardedTx{tx, g.c}, tx}) })
}

type guardedTx struct {
	store.WriteTx
	c *Catalog
}

func (t *guardedTx) Put(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.checkPut(kind, id, body, indexes); err != nil {
		return err
	}
	return t.WriteTx.Put(kind, id, body, indexes)
}

func (t *guardedTx) Delete(kind, id string) error {
	if err := t.checkUnmanaged(Ref{Kind: kind, ID: id}, "change or delete"); err != nil {
		return err
	}
	return t.WriteTx.Delete(kind, id)
}

func (t *guardedTx) checkPut(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.checkUnmanaged(Ref{Kind: kind, ID: id}, "change or delete"); err != nil {
		return err
	}

	if managed.Is(body) {
		before, err := t.Get(kind, id)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		if !bytes.Equal(before, body) {
			return &ManagedError{Message: fmt.Sprintf("the tag %q is reserved for the Kubernetes controller on entities with a k8s-kind tag", managed.Marker)}
		}
	}

	if kind == "listeners" {
		if err := t.checkListenerPort(id, body); err != nil {
			return err
		}
	}

	// Tokens and target health marks do not change what they refer to.
	if k := t.c.kinds.ByName[kind]; t.c.o.ProtectManaged && k != nil && !k.Schema.Runtime {
		for _, ref := range t.c.kinds.ReferencesIn(k, indexes) {
			if err := t.checkUnmanaged(ref, "attach "+kind+" to"); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkListenerPort rejects a listener on a port reserved for Gateways, because a Gateway's load balancer would send traffic to it.
// A listener that already has such a port may keep it, because the controller avoids that port.
func (t *guardedTx) checkListenerPort(id string, body []byte) error {
	var before, after struct{ Port int }
	if err := json.Unmarshal(body, &after); err != nil {
		return fmt.Errorf("decode listener %s: %w", id, err)
	}
	first, last := t.c.o.GatewayPorts[0], t.c.o.GatewayPorts[1]
	if after.Port < first || after.Port > last {
		return nil
	}
	if stored, err := t.Get("listeners", id); err == nil && json.Unmarshal(stored, &before) == nil && before == after {
		return nil
	}
	return &ManagedError{Message: fmt.Sprintf("port %d is reserved for Gateways by kubernetes_gateway_ports (%d-%d)", after.Port, first, last)}
}

func (t *guardedTx) checkUnmanaged(ref Ref, action string) error {
	if !t.c.o.ProtectManaged {
		return nil
	}
	body, err := t.Get(ref.Kind, ref.ID)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	if source, is := managed.SourceOf(body); is {
		return &ManagedError{fmt.Sprintf("cannot %s %s %s: it is managed by the Kubernetes object %s", action, ref.Kind, ref.ID, source), source}
	}
	return nil
}

type guardedBulkTx struct {
	guardedTx
	bulk store.BulkTx
}

func (t *guardedBulkTx) Add(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.checkPut(kind, id, body, indexes); err != nil {
		return err
	}
	return t.bulk.Add(kind, id, body, indexes)
}

// Merge needs no check, because package bulk keeps the managed entities.
func (t *guardedBulkTx) Merge(
	scope store.MergeScope,
	keep func(kind, id string, body []byte) (bool, error),
	changed func(kind, id string, before, after []byte) error,
) error {
	return t.bulk.Merge(scope, keep, changed)
}
