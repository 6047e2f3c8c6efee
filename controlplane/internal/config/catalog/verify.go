package catalog

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// VerifyEntities scans all entities in a store and calls found for each one that is not a JSON object,
// has an ID other than its key, or has a dangling reference.
func VerifyEntities(tx store.Tx, kinds *entity.Kinds, plugins *pluginset.Set, found func(problem string)) error {
	compiled, err := model.Compile(kinds.All(), plugins)
	if err != nil {
		return err
	}
	for _, k := range compiled.All {
		var failed error
		err := tx.List(k.Name, "", model.NoLimit, func(id string, body []byte) bool {
			failed = verifyEntity(tx, k, id, body, found)
			return failed == nil
		})
		if err := errors.Join(err, failed); err != nil {
			return fmt.Errorf("read %s: %w", k.Name, err)
		}
	}
	return nil
}

func verifyEntity(tx store.Tx, k *model.Kind, id string, body []byte, found func(problem string)) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(body, &fields); err != nil {
		found(fmt.Sprintf("%s %s is not a JSON object: %v", k.Name, id, err))
		return nil
	}

	var bodyID string
	if json.Unmarshal(fields[k.PK], &bodyID) != nil || bodyID != id {
		found(fmt.Sprintf("%s %s has %s as its %s", k.Name, id, fields[k.PK], k.PK))
	}

	for _, r := range k.Foreign {
		raw := fields[r.Field]
		if len(raw) == 0 || string(raw) == "null" {
			continue
		}

		var to struct {
			ID string `json:"id"`
		}
		if json.Unmarshal(raw, &to) != nil || to.ID == "" {
			found(fmt.Sprintf("%s %s has no reference in %s", k.Name, id, r.Field))
			continue
		}

		_, err := tx.Get(r.Target.Name, to.ID)
		if errors.Is(err, store.ErrNotFound) {
			found(fmt.Sprintf("%s %s refers to %s %s in %s, which does not exist", k.Name, id, r.Target.Name, to.ID, r.Field))
		} else if err != nil {
			return err
		}
	}
	return nil
}
