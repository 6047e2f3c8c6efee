package controlplane

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/usageapi"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/quotareset"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

func (c *ControlPlane) quotaResets() *quotareset.Log { return &quotareset.Log{Store: c.store} }

func (c *ControlPlane) usageOptions() usageapi.Options {
	return usageapi.Options{Ledger: c.coordination.usage, Resets: c.quotaResets(), Fleet: c.fleet(), Logger: c.log.Named("usage")}
}

// pruneUsage deletes expired usage every hour, until ctx is done. Only the leader runs it.
func (c *ControlPlane) pruneUsage(ctx context.Context) error {
	ticker := time.NewTicker(5 * time.Minute) // the first pass is early, because leaders may change often
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		ticker.Reset(time.Hour)
		err := errors.Join(c.coordination.usage.Prune(ctx, usage.Today()), c.quotaResets().Prune(ctx))
		if err != nil && ctx.Err() == nil {
			c.log.Warn("could not delete expired usage", "error", err)
		}
	}
}
