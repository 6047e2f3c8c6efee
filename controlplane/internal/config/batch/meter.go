package batch

import (
	"cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// The cost of a preview estimates the memory that it retains. A small preview changes up to 5,000 entities,
// or lists or declares up to 100,000.
const (
	visitCost    = 1
	changeCost   = 20
	maxSmallCost = 100_000
)

// meteredView charges a preview for what a transaction reads.
type meteredView struct {
	store.Tx
	p *preview
}

func (t meteredView) List(kind, after string, limit int, fn func(id string, body []byte) bool) error {
	var stopped error
	err := t.Tx.List(kind, after, limit, func(id string, body []byte) bool {
		stopped = t.p.charge(visitCost)
		return stopped == nil && fn(id, body)
	})
	return cmp.Or(err, stopped)
}

func (t meteredView) Scan(index, key, after string, limit int, fn func(id string) bool) error {
	var stopped error
	err := t.Tx.Scan(index, key, after, limit, func(id string) bool {
		stopped = t.p.charge(visitCost)
		return stopped == nil && fn(id)
	})
	return cmp.Or(err, stopped)
}

// meteredTx also charges for the writes.
type meteredTx struct {
	store.WriteTx
	p *preview
}

func (t *meteredTx) List(kind, after string, limit int, fn func(id string, body []byte) bool) error {
	return meteredView{t.WriteTx, t.p}.List(kind, after, limit, fn)
}

func (t *meteredTx) Scan(index, key, after string, limit int, fn func(id string) bool) error {
	return meteredView{t.WriteTx, t.p}.Scan(index, key, after, limit, fn)
}

func (t *meteredTx) Put(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.p.charge(changeCost); err != nil {
		return err
	}
	return t.WriteTx.Put(kind, id, body, indexes)
}

func (t *meteredTx) Delete(kind, id string) error {
	if err := t.p.charge(changeCost); err != nil {
		return err
	}
	return t.WriteTx.Delete(kind, id)
}

type meteredLoad struct {
	meteredTx
	bulk store.BulkTx
}

func (t *meteredLoad) Add(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.p.charge(visitCost); err != nil {
		return err
	}
	return t.bulk.Add(kind, id, body, indexes)
}

func (t *meteredLoad) Merge(
	scope store.MergeScope, keep func(string, string, []byte) (bool, error), changed func(string, string, []byte, []byte) error,
) error {
	return t.bulk.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		if err := t.p.charge(changeCost); err != nil {
			return err
		}
		return changed(kind, id, before, after)
	})
}
