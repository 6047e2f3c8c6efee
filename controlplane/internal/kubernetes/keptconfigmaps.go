package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// keptKey names the record with the last valid ConfigMaps of ingress-nginx.
const keptKey = "kubernetes_nginx_configmaps"

// keptConfigMaps carries the last valid ConfigMaps of ingress-nginx between the graph and the store, so
// that they outlast a restart and a change of the leader.
type keptConfigMaps struct {
	// stored is what the store and the graph have. The webhook reads it too.
	stored atomic.Pointer[kinds.ConfigMaps]
	// valid is what the latest translation used.
	valid kinds.ConfigMapData
}

func (k *keptConfigMaps) translator() *graph.Translator {
	return nginx.RecordValid(func(data kinds.ConfigMapData) { k.valid = data })
}

func (k *keptConfigMaps) set(g *graph.Graph, data kinds.ConfigMapData) {
	object := &kinds.ConfigMaps{Data: data}
	k.stored.Store(object)
	g.Set(nginx.KeptRef, object)
}

// loadConfigMaps passes the stored ConfigMaps to the graph.
func (c *Controller) loadConfigMaps(tx store.Tx) error {
	record, err := tx.Meta(keptKey)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return fmt.Errorf("read the last valid ConfigMaps: %w", err)
	}
	var data kinds.ConfigMapData
	if json.Unmarshal(record, &data) != nil {
		data = nil // the next valid version replaces a missing or damaged record
	}
	c.kept.set(c.graph, data)
	return nil
}

// keepConfigMaps stores the ConfigMaps in force. It precedes the write of their entities, so that no crash
// leaves a record that is older than what the nodes serve.
func (c *Controller) keepConfigMaps(ctx context.Context) error {
	if c.writer.written == nil { // another control plane may have written
		if err := c.takeOverStore(ctx); err != nil {
			return fmt.Errorf("take over the store: %w", err)
		}
		if err := c.o.Store.View(ctx, c.loadConfigMaps); err != nil {
			return err
		}
	}
	if len(c.feeder.unloaded()) > 0 {
		return errUnloaded
	}
	valid := c.kept.valid
	if maps.EqualFunc(valid, c.kept.stored.Load().Data, maps.Equal) {
		return nil
	}
	return c.storeConfigMaps(ctx, valid)
}

// storeConfigMaps replaces the last valid ConfigMaps in the store and in the graph.
func (c *Controller) storeConfigMaps(ctx context.Context, valid kinds.ConfigMapData) error {
	record, _ := json.Marshal(valid) // it has only strings
	info := store.Info{Actor: managed.Actor, Summary: "keep the ConfigMaps of ingress-nginx"}
	if _, err := c.o.Store.Update(ctx, info, func(tx store.WriteTx) error { return tx.SetMeta(keptKey, record) }); err != nil {
		c.writer.forget() // the commit may have succeeded
		return fmt.Errorf("store the last valid ConfigMaps: %w", err)
	}
	c.kept.set(c.graph, valid)
	return nil
}
