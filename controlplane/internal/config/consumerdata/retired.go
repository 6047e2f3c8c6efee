package consumerdata

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// KindRetiredIDs is the local kind that holds, by ID, a hash of the customer that a deleted consumer was.
const KindRetiredIDs = "retired_consumer_ids"

// Retirement collects deleted consumers. Their counters and cache entries outlive them, so their IDs must
// not go to other customers.
type Retirement struct{ retired []retiredID }

type retiredID struct {
	id       string
	customer []byte
}

// Add notes a consumer that is being deleted, given in its stored form.
func (r *Retirement) Add(body []byte) {
	o := schema.Peek(body, "id", "username", "custom_id")
	id, err := uuid.Parse(schema.GetString(o, "id"))
	if err == nil && uuids.IsV5(id) { // only an ID that is derived from a name can be generated a second time
		r.retired = append(r.retired, retiredID{id.String(), customerOf(o)})
	}
}

// IsEmpty reports whether there is nothing to save.
func (r *Retirement) IsEmpty() bool { return len(r.retired) == 0 }

// Save stores what Add has noted.
func (r *Retirement) Save(tx store.WriteTx) error {
	for _, e := range r.retired {
		if err := tx.PutLocal(KindRetiredIDs, e.id, e.customer, nil); err != nil {
			return fmt.Errorf("retire the ID of consumer %s: %w", e.id, err)
		}
	}
	return nil
}

// IsRetired reports whether an ID has been saved.
func IsRetired(tx store.Tx, id string) bool {
	_, err := tx.Get(KindRetiredIDs, id)
	return err == nil
}

// WasAnothers reports whether an ID belonged to a deleted consumer that was not the given customer.
func WasAnothers(tx store.Tx, id string, consumer schema.Object) bool {
	customer, err := tx.Get(KindRetiredIDs, id)
	return err == nil && !bytes.Equal(customer, customerOf(consumer))
}

// customerOf returns, as JSON, a hash of a consumer's custom_id, or of its username if it has none.
func customerOf(consumer schema.Object) []byte {
	field := "custom_id"
	if consumer[field] == nil {
		field = "username"
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%v", field, consumer[field]))
	return fmt.Appendf(nil, `"%x"`, sum[:16])
}
