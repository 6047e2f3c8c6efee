package batch

import (
	"bytes"
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Recorder collects the net effect of one transaction. The zero value is ready to use.
type Recorder struct {
	// Keep selects the changes to record; nil records all.
	Keep func(kind string, before []byte) bool
	// Base is the store position (revision) at which the transaction started.
	Base store.Position
	// LocalKind is set if the transaction wrote a kind that is not sent to data planes. It names that
	// kind.
	LocalKind string

	// observe, if set, receives the changes instead.
	observe Observer
	changes []store.Change
	index   map[[2]string]int
	// expiries are the records of consumerdata.KindExpiries that were written.
	expiries []store.Change
}

// SaveExpiries writes the expiries that a dry run has noted, for changes that are committed later.
func (r *Recorder) SaveExpiries(tx store.WriteTx) error {
	for _, e := range r.expiries {
		if err := tx.PutLocal(consumerdata.KindExpiries, e.ID, e.Body, nil); err != nil {
			return err
		}
	}
	return nil
}

// Changes returns each changed entity once, with its body before and after.
func (r *Recorder) Changes() []store.Change {
	return slices.DeleteFunc(slices.Clone(r.changes), func(c store.Change) bool { return bytes.Equal(c.Before, c.Body) })
}

// Track discards what was recorded and returns a transaction that records its writes.
func (r *Recorder) Track(tx store.WriteTx) store.WriteTx {
	*r = Recorder{Keep: r.Keep, observe: r.observe, Base: tx.Position(), index: map[[2]string]int{}}
	return &recordingTx{tx, r}
}

// TrackBulk is like Track, for a bulk load. If merged is not nil, it is called after Merge, and its
// error fails the merge.
func (r *Recorder) TrackBulk(tx store.BulkTx, merged func() error) store.BulkTx {
	return &recordingLoad{r.Track(tx), tx, r, merged}
}

func (r *Recorder) record(kind, id string, before, after []byte) {
	if r.observe != nil {
		r.observe(kind, id, after)
		return
	}
	if r.Keep != nil && !r.Keep(kind, before) {
		return
	}

	key := [2]string{kind, id}
	i, seen := r.index[key]
	if !seen {
		i = len(r.changes)
		r.changes = append(r.changes, store.Change{Kind: kind, ID: id, Before: bytes.Clone(before)})
		r.index[key] = i
	}

	c := &r.changes[i]
	c.Op = store.Put
	c.Body = bytes.Clone(after)
	if after == nil {
		c.Op = store.Delete
	}
}

type recordingTx struct {
	store.WriteTx
	r *Recorder
}

func (t *recordingTx) write(kind, id string, body []byte, write func() error) error {
	before, err := t.Get(kind, id)
	if err == nil || errors.Is(err, store.ErrNotFound) {
		err = write()
	}
	if err == nil {
		t.r.record(kind, id, before, body)
	}
	return err
}

func (t *recordingTx) Put(kind, id string, body []byte, indexes []store.Index) error {
	return t.write(kind, id, body, func() error { return t.WriteTx.Put(kind, id, body, indexes) })
}

func (t *recordingTx) Delete(kind, id string) error {
	return t.write(kind, id, nil, func() error { return t.WriteTx.Delete(kind, id) })
}

func (t *recordingTx) PutLocal(kind, id string, body []byte, indexes []store.Index) error {
	if !consumerdata.IsBookkeeping(kind) {
		t.r.LocalKind = kind
	}
	if kind == consumerdata.KindExpiries && t.r.Keep == nil {
		t.r.expiries = append(t.r.expiries, store.Change{ID: id, Body: bytes.Clone(body)})
	}
	return t.WriteTx.PutLocal(kind, id, body, indexes)
}

func (t *recordingTx) DeleteLocal(kind, id string) error {
	if !consumerdata.IsBookkeeping(kind) {
		t.r.LocalKind = kind
	}
	return t.WriteTx.DeleteLocal(kind, id)
}

type recordingLoad struct {
	store.WriteTx
	bulk   store.BulkTx
	r      *Recorder
	merged func() error
}

func (t *recordingLoad) Add(kind, id string, body []byte, indexes []store.Index) error {
	return t.bulk.Add(kind, id, body, indexes)
}

func (t *recordingLoad) Merge(
	scope store.MergeScope,
	keep func(string, string, []byte) (bool, error),
	changed func(string, string, []byte, []byte) error,
) error {
	err := t.bulk.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		t.r.record(kind, id, before, after)
		return changed(kind, id, before, after)
	})
	if err != nil || t.merged == nil {
		return err
	}
	return t.merged()
}
