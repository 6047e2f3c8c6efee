package lostwrites

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// readEntity returns a stored entity, or nil if there is none.
func readEntity(tx store.Tx, k key) (schema.Object, error) {
	body, err := tx.Get(k.kind, k.id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s %s: %w", k.kind, k.id, err)
	}
	return schema.DecodeObject(bytes.Clone(body))
}

// createdAt returns an entity's creation time in seconds, which some kinds store with a fraction, or 0.
func createdAt(o schema.Object) float64 {
	seconds, _ := strconv.ParseFloat(fmt.Sprint(o["created_at"]), 64)
	return seconds
}

// content returns an entity without the fields that differ when a write is repeated.
func content(o schema.Object) schema.Object {
	o = maps.Clone(o)
	delete(o, "id")
	delete(o, "created_at")
	delete(o, "updated_at")
	return o
}

// digest hashes an entity's content.
func digest(kind string, body []byte) [sha256.Size]byte {
	o, _ := schema.DecodeObject(bytes.Clone(body))      // a store has only objects
	encoded, _ := json.Marshal([]any{kind, content(o)}) // it was decoded from JSON
	return sha256.Sum256(encoded)
}

func differingFields(a, b schema.Object) []string {
	both := content(a)
	maps.Copy(both, content(b))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(name string) bool { return reflect.DeepEqual(a[name], b[name]) })
}
