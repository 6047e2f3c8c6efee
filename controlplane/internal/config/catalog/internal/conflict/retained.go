package conflict

import (
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Stored returns all entities of a transaction, for a write that deletes none later.
func Stored(view *query.View, tx store.Tx) reject.Retained {
	return retainedEntities{candidate{view: view, tx: tx}}
}

// Retained returns the stored entities that the document neither overwrites nor deletes.
func (d *Document) Retained() reject.Retained {
	return retainedEntities{candidate{view: d.View, tx: d.Tx, document: d}}
}

type retainedEntities struct{ candidate }

// Entity implements reject.Retained.
func (r retainedEntities) Entity(kind, id string) (schema.Object, error) {
	k := r.view.Kinds.ByName[kind]
	if d := r.document; d != nil && (!d.KeepsStored || d.IsReplaced(k, id)) {
		return nil, nil
	}
	o, err := k.Load(r.tx, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	return o, err
}

// Referrers implements reject.Retained.
func (r retainedEntities) Referrers(kind, field, id string) (list []schema.Object, err error) {
	k := r.view.Kinds.ByName[kind]
	ids, err := r.retained(k, kind+"."+field, id)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		o, err := k.Load(r.tx, id)
		if err != nil {
			return nil, err
		}
		list = append(list, o)
	}
	return list, nil
}

// Config implements reject.Retained.
func (r retainedEntities) Config(name string, scope entity.PluginScope) (schema.Object, error) {
	tuple := schema.Object{"name": name}
	for field, id := range map[string]string{"route": scope.Route, "service": scope.Service, "consumer": scope.Consumer, "consumer_group": scope.ConsumerGroup} {
		if id != "" {
			tuple[field] = schema.Object{"id": id}
		}
	}

	k := r.view.Kinds.ByName[model.Plugins]
	key, err := k.TupleKey(r.view.Workspace, tuple)
	if err != nil {
		return nil, err
	}
	id, err := r.tx.Lookup(k.TupleIndex, key)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return r.Entity(model.Plugins, id)
}
