package catalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxEntitiesPerUpgrade limits the entities that one Upgrade call converts. Hashing a password takes tens of
// milliseconds and must not occupy a core for long.
const maxEntitiesPerUpgrade = 16

// Upgrade converts a batch of entities in an outdated format, such as passwords imported as weak
// hashes, and returns their number. The conversion runs outside the transaction; entities that change
// in the meantime are left for the next call.
func (c *Catalog) Upgrade(ctx context.Context) (int, error) {
	type upgrade struct {
		kind *model.Kind
		id   string
		was  []byte
		now  schema.Object
	}

	var list []upgrade
	err := c.o.Store.View(ctx, func(tx store.Tx) error {
		for _, k := range c.kinds.All {
			if k.Schema.Upgrade == nil {
				continue
			}
			var ids []string
			if err := tx.Scan(model.OutdatedIndex(k.Name), "", "", maxEntitiesPerUpgrade-len(list), func(id string) bool {
				ids = append(ids, id)
				return true
			}); err != nil {
				return err
			}

			for _, id := range ids {
				body, err := tx.Get(k.Name, id)
				if err != nil {
					return err
				}
				list = append(list, upgrade{kind: k, id: id, was: bytes.Clone(body)})
			}
		}
		return nil
	})
	if err != nil || len(list) == 0 {
		return 0, err
	}

	for i := range list {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		o, err := list[i].kind.Schema.Decode(list[i].was)
		if err != nil {
			return 0, err
		}
		list[i].now = list[i].kind.Schema.Upgrade(o)
		c.rememberUpgrade(list[i].kind, o, list[i].now)
	}

	_, err = c.unguarded.Update(ctx, store.Info{Summary: history.UpgradeSummary}, func(tx store.WriteTx) error {
		for _, b := range list {
			body, err := tx.Get(b.kind.Name, b.id)
			if errors.Is(err, store.ErrNotFound) {
				continue
			}
			if err != nil {
				return err
			}
			if !bytes.Equal(body, b.was) {
				continue
			}
			if err := b.kind.Put(tx, b.now); err != nil {
				return fmt.Errorf("upgrade %s %s: %w", b.kind.Name, b.id, err)
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return len(list), nil
}

// rememberUpgrade updates the entity's entry in Options.Hashes from its old password hash to the upgraded hash.
func (c *Catalog) rememberUpgrade(k *model.Kind, old, upgraded schema.Object) {
	field := k.Declared.Traits.Password.Field
	if field == "" || c.o.Hashes == nil {
		return
	}
	id := k.ID(old)
	if err := c.o.Hashes.Upgrade(id+schema.GetString(old, field), id+schema.GetString(upgraded, field)); err != nil {
		c.log.Debug("cannot remember a password hash", "error", err)
	}
}
