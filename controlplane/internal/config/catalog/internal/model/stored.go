package model

import (
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// NoLimit is the limit for an unbounded scan.
const NoLimit = int(^uint(0) >> 1)

// Load reads an entity in its stored form.
func (k *Kind) Load(tx store.Tx, id string) (schema.Object, error) {
	b, err := tx.Get(k.Name, id)
	if err != nil {
		return nil, err
	}
	return k.Schema.Decode(b)
}

// Put stores a processed entity. A unique constraint violation is returned as an *reject.Error.
func (k *Kind) Put(tx store.WriteTx, o schema.Object) error {
	body, err := k.Schema.Encode(o)
	if err != nil {
		return err
	}
	return k.PutBody(tx, o, body)
}

// PutBody is Put for an entity that is already encoded.
func (k *Kind) PutBody(tx store.WriteTx, o schema.Object, body []byte) error {
	indexes, err := k.Indexes(o)
	if err != nil {
		return err
	}
	write := tx.Put
	if k.Local {
		write = tx.PutLocal
	}
	err = write(k.Name, k.ID(o), body, indexes)
	if conflict, ok := errors.AsType[*store.ConflictError](err); ok {
		return k.ConflictError(conflict, o)
	}
	return err
}

// ConflictError converts an index conflict to an error that names the unique fields.
func (k *Kind) ConflictError(c *store.ConflictError, o schema.Object) error {
	if c.Index == k.TupleIndex && k.Tuple != nil {
		return reject.UniqueViolation(k.TupleFields(o))
	}
	for i := range k.Uniques {
		if k.Uniques[i].Index == c.Index {
			return reject.UniqueViolation(schema.Object{k.Uniques[i].Name: o[k.Uniques[i].Name]})
		}
	}
	return c
}

// ScanAll returns the IDs under an index key.
func ScanAll(tx store.Tx, index, key string) (ids []string, err error) {
	err = tx.Scan(index, key, "", NoLimit, func(id string) bool {
		ids = append(ids, id)
		return true
	})
	return ids, err
}

// WorkspaceIDKey occurs in the body of every entity that has a workspace ID. It cannot occur inside a
// string, where the quotes would be escaped.
var WorkspaceIDKey = []byte(`"` + schema.WorkspaceID + `":`)
