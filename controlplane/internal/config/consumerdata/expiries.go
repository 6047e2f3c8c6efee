package consumerdata

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// KindExpiries is the local kind that holds each Expiry, by ExpiryID.
const KindExpiries = "declared_expiries"

// Expiry is the end of a ttl that a file gave to a credential. It outlives the credential, so that the same file
// cannot create that again. Credentials that no file declares, such as issued tokens, have none.
type Expiry struct {
	Kind string `json:"kind"`
	// At is in Unix seconds.
	At float64 `json:"at"`
	// Tags are the select_tags of the file.
	Tags []string `json:"tags,omitempty"`
}

// ExpiryID hashes the credential's identity, which may be a secret.
func ExpiryID(workspace, kind, identity string) string {
	sum := sha256.Sum256([]byte(kind + "\x00" + identity))
	return fmt.Sprintf("%s/%x", workspace, sum[:16])
}

// ReadExpiry returns nil if the store has none with that ID.
func ReadExpiry(tx store.Tx, id string) (*Expiry, error) {
	body, err := tx.Get(KindExpiries, id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	e := &Expiry{}
	if err == nil {
		err = json.Unmarshal(body, e)
	}
	if err != nil {
		return nil, fmt.Errorf("read expiry %s: %w", id, err)
	}
	return e, nil
}

// Save stores the expiry.
func (e *Expiry) Save(tx store.WriteTx, id string) error {
	body, err := json.Marshal(e)
	if err == nil {
		err = tx.PutLocal(KindExpiries, id, body, nil)
	}
	if err != nil {
		return fmt.Errorf("save expiry %s: %w", id, err)
	}
	return nil
}

// ForgetExpiries deletes the expiries of a workspace for which isObsolete returns true.
func ForgetExpiries(tx store.WriteTx, workspace string, isObsolete func(id string, e *Expiry) bool) error {
	prefix := workspace + "/"
	var obsolete []string
	err := tx.List(KindExpiries, prefix, math.MaxInt, func(id string, body []byte) bool {
		if !strings.HasPrefix(id, prefix) {
			return false
		}
		var e Expiry
		if json.Unmarshal(body, &e) == nil && isObsolete(id, &e) {
			obsolete = append(obsolete, strings.Clone(id))
		}
		return true
	})
	if err != nil {
		return fmt.Errorf("list expiries: %w", err)
	}

	for _, id := range obsolete {
		if err := tx.DeleteLocal(KindExpiries, id); err != nil {
			return fmt.Errorf("delete expiry %s: %w", id, err)
		}
	}
	return nil
}
