package catalog

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file applies what a kind declares about its API keys, which are stored either plain or hashed.

// settleKey remembers the plain key for the response, and settles its stored form.
func (w *entityWrite) settleKey() error {
	w.apiKey = w.k.PlainKey(w.out)
	return w.c.validator.SettleKey(w.k, w.op, w.in, w.out, w.stored)
}

// showKey puts the plain key into the response if the write stored only its hash.
func (w *entityWrite) showKey() error {
	if w.k.IsHashedKey(w.out) && w.apiKey != "" {
		w.after[w.k.KeyField] = w.apiKey
	}
	return nil
}

// settleKey hashes a plain key that a rollback or a rollout would add to the store.
func (r *restorer) settleKey(k *model.Kind, e *restoredEntity) (err error) {
	if !r.c.o.HashAPIKeys {
		return nil
	}
	hashed := k.HashedForm(e.o)
	if hashed == nil {
		return nil
	}
	if current, err := k.Load(r.tx, e.ID); err == nil && k.PlainKey(current) == k.PlainKey(e.o) {
		return nil
	}
	e.o = hashed
	e.Body, err = k.Schema.Encode(e.o)
	return err
}

func (w *entityWrite) checkKeyUnique() error {
	if w.k.KeyHash(w.out) == w.k.KeyHash(w.stored) {
		return nil
	}
	o := schema.Clone(w.out)
	if w.apiKey != "" {
		o[w.k.KeyField] = w.apiKey
	}
	return new(conflict.KeyFinder).CheckUnique(w.tx, w.k, o)
}

func (w *managedWriter) checkKeysUnique(writes []ManagedWrite) error {
	var keys conflict.KeyFinder
	for _, write := range writes {
		k := w.c.kinds.ByName[write.Kind]
		if !k.HoldsAPIKeys() {
			continue
		}
		other, err := keys.FindOther(w.tx, k, model.DefaultWorkspace, write.ID, write.Entity)
		if err != nil {
			return err
		}
		if other != "" {
			w.rejected = append(w.rejected, Rejection{write.Ref, conflict.KeyTaken(k, write.Entity), Ref{Kind: k.Name, ID: other}})
		}
	}
	return nil
}
