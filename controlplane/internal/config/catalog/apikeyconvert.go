package catalog

import (
	"context"
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// keysPerConversion bounds the memory of one transaction of HashStoredKeys.
const keysPerConversion = 10_000

// checkCanHashKeys rejects hash_api_keys if a custom plugin defines the API key entities, because it cannot read hashes.
func (c *Catalog) checkCanHashKeys() error {
	for _, k := range c.kinds.All {
		if c.o.HashAPIKeys && k.Declared.Traits.APIKey != nil && !k.HoldsAPIKeys() {
			return fmt.Errorf("hash_api_keys: a custom plugin defines %s, and cannot read hashes", k.Name)
		}
	}
	return nil
}

// HashStoredKeys hashes the plain API keys of all workspaces, and returns their number. st is the catalog's
// store without the audit log, whose records a large conversion would displace.
func (c *Catalog) HashStoredKeys(ctx context.Context, st store.Store) (total int, err error) {
	for _, p := range c.kinds.Bundled.Ordered() {
		for _, def := range p.Entities {
			if def.Traits.APIKey == nil {
				continue
			}
			k := c.kinds.ByName[def.Kind()]
			if k == nil {
				return total, fmt.Errorf("the %s plugin is not enabled", p.Name)
			}
			hashed, err := hashKeys(ctx, st, k)
			total += hashed
			if err != nil {
				return total, err
			}
		}
	}
	return total, nil
}

func hashKeys(ctx context.Context, st store.Store, k *model.Kind) (total int, _ error) {
	for after := ""; ; {
		var last string
		var hashed int
		_, err := st.Update(ctx, store.Info{Summary: "hash API keys"}, func(tx store.WriteTx) (err error) {
			last, hashed, err = hashKeysAfter(k, tx, after)
			return err
		})
		if err != nil || last == "" {
			return total, err
		}
		total += hashed
		after = last
	}
}

// hashKeysAfter converts one batch. It returns the last ID that it read, or "" at the end.
func hashKeysAfter(k *model.Kind, tx store.WriteTx, after string) (last string, hashed int, err error) {
	var ids []string
	err = tx.List(k.Name, after, keysPerConversion, func(id string, _ []byte) bool {
		ids = append(ids, strings.Clone(id))
		return true
	})
	if err != nil || len(ids) == 0 {
		return "", 0, err
	}

	for _, id := range ids {
		o, err := k.Load(tx, id)
		if err != nil {
			return "", 0, err
		}
		o = k.HashedForm(o)
		if o == nil {
			continue
		}
		if err := k.Put(tx, o); err != nil {
			return "", 0, err
		}
		hashed++
	}

	return ids[len(ids)-1], hashed, nil
}
