package consumerdata

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// kindDeletedNames is the local kind that holds the Names of deleted consumers, by namesKey. They are in the
// store and not beside the usage, because the store is encrypted and commits them with the deletion.
const kindDeletedNames = "deleted_consumer_names"

// forgetBatch bounds the records that one transaction of ForgetNames deletes.
const forgetBatch = 4096

// IsBookkeeping reports whether a local kind only holds notes about consumers and credentials, which nobody writes directly.
func IsBookkeeping(kind string) bool {
	return kind == KindRetiredIDs || kind == kindDeletedNames || kind == KindExpiries
}

// Names is what a consumer was called when it was deleted.
type Names struct {
	Username string `json:"username,omitempty"`
	CustomID string `json:"custom_id,omitempty"`
	// DeletedAt is a Unix time.
	DeletedAt int64 `json:"deleted_at"`
}

// namesKey includes the workspace, because another workspace may use the ID later.
func namesKey(workspace, id string) string { return id + "/" + workspace }

// DeletedNames collects the names of deleted consumers, whose usage outlives them.
type DeletedNames struct{ deleted []deletedNames }

type deletedNames struct {
	key   string
	names Names
}

// Add notes a consumer that is being deleted, given in its stored form.
func (d *DeletedNames) Add(body []byte) {
	o := schema.Peek(body, "id", "ws_id", "username", "custom_id")
	d.deleted = append(d.deleted, deletedNames{
		key:   namesKey(schema.GetString(o, "ws_id"), schema.GetString(o, "id")),
		names: Names{Username: schema.GetString(o, "username"), CustomID: schema.GetString(o, "custom_id"), DeletedAt: time.Now().Unix()},
	})
}

// Save stores what Add has noted.
func (d *DeletedNames) Save(tx store.WriteTx) error {
	for _, e := range d.deleted {
		body, err := json.Marshal(e.names)
		if err == nil {
			err = tx.PutLocal(kindDeletedNames, e.key, body, nil)
		}
		if err != nil {
			return fmt.Errorf("record the names of consumer %s: %w", e.key, err)
		}
	}
	return nil
}

// ReadAllNames returns the names of all consumers of a store that is being replaced, deleted or not.
func ReadAllNames(tx store.Tx) (all DeletedNames, err error) {
	err = tx.List(kindDeletedNames, "", math.MaxInt, func(key string, body []byte) bool {
		var names Names
		if json.Unmarshal(body, &names) == nil {
			all.deleted = append(all.deleted, deletedNames{strings.Clone(key), names})
		}
		return true
	})
	if err != nil {
		return all, err
	}
	err = tx.List("consumers", "", math.MaxInt, func(_ string, body []byte) bool {
		all.Add(bytes.Clone(body))
		return true
	})
	return all, err
}

// SaveMissing is like Save for the consumers that the store lacks.
func (d *DeletedNames) SaveMissing(tx store.WriteTx) error {
	var missing DeletedNames
	for _, e := range d.deleted {
		id, _, _ := strings.Cut(e.key, "/")
		_, err := tx.Get("consumers", id)
		if errors.Is(err, store.ErrNotFound) {
			missing.deleted = append(missing.deleted, e)
		} else if err != nil {
			return err
		}
	}
	return missing.Save(tx)
}

// LastNames returns the names that a consumer has in a workspace, or had when it was deleted. They are empty
// if neither is known. The default workspace is "".
func LastNames(tx store.Tx, workspace, id string) (names Names, err error) {
	body, err := tx.Get("consumers", id)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return names, err
	}
	if err == nil {
		if o := schema.Peek(body, "ws_id", "username", "custom_id"); schema.GetString(o, "ws_id") == workspace {
			return Names{Username: schema.GetString(o, "username"), CustomID: schema.GetString(o, "custom_id")}, nil
		}
	}
	body, err = tx.Get(kindDeletedNames, namesKey(workspace, id))
	if errors.Is(err, store.ErrNotFound) {
		return names, nil
	}
	if err == nil {
		err = json.Unmarshal(body, &names)
	}
	return names, err
}

// ForgetNames deletes the names of the consumers that were deleted before a Unix time.
func ForgetNames(ctx context.Context, st store.Store, before int64) error {
	isExpired := func(body []byte) bool {
		var names Names
		return json.Unmarshal(body, &names) != nil || names.DeletedAt < before
	}

	var expired []string
	err := st.View(ctx, func(tx store.Tx) error {
		return tx.List(kindDeletedNames, "", math.MaxInt, func(key string, body []byte) bool {
			if isExpired(body) {
				expired = append(expired, key)
			}
			return true
		})
	})
	if err != nil {
		return err
	}

	for keys := range slices.Chunk(expired, forgetBatch) {
		_, err := st.Update(ctx, store.Info{Summary: "forget the names of deleted consumers"}, func(tx store.WriteTx) error {
			for _, key := range keys {
				if body, err := tx.Get(kindDeletedNames, key); err != nil || !isExpired(body) {
					continue // it has changed since
				}
				if err := tx.DeleteLocal(kindDeletedNames, key); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
