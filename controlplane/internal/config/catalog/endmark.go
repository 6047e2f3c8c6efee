package catalog

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// EndMark deletes a manual health mark that is no longer in effect, unless the target has been marked again.
// Like an expiry, this is the gateway's own write.
func (c *Catalog) EndMark(ctx context.Context, mark entity.TargetMark) error {
	k, err := c.kind(entity.TargetMarks)
	if err != nil {
		return err
	}

	_, err = c.o.Store.Update(ctx, store.Info{Summary: history.ExpirySummary}, func(tx store.WriteTx) error {
		body, err := tx.Get(k.Name, mark.ID)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}

		var stored entity.TargetMark
		if err := json.Unmarshal(body, &stored); err != nil || stored.At != mark.At {
			return err
		}
		return c.remove(tx, k, mark.ID)
	})
	return err
}
