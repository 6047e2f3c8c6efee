package rollout

import (
	"context"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Only one rollout can be active across all workspaces; this is called the slot. A tenant must not be
// able to hold it indefinitely.
const (
	// protectedFor is how long a tenant's rollout cannot be preempted, in seconds.
	protectedFor Time = 15 * 60
	// protectionCooldown is how long, in seconds, a tenant must have had no active rollout before its
	// next one gets a new protection period.
	protectionCooldown Time = 60
)

// isTenantRollout reports whether a tenant, and not an operator, started the rollout.
func (r *Rollout) isTenantRollout() bool { return r.Workspace != nil && r.Workspace.Confined }

func (r *Rollout) sameTenant(other *Rollout) bool {
	return r.isTenantRollout() && other.isTenantRollout() && r.Workspace.ID == other.Workspace.ID
}

// preemptActiveRollout makes way for a new rollout by rolling back the active one, or returns a *ConflictError if
// that is not allowed. The earlier rollouts must be sorted newest first.
func (r *Rollout) preemptActiveRollout(ctx context.Context, tx store.WriteTx, earlier []*Rollout) error {
	if r.isTenantRollout() {
		r.ProtectedUntil = r.CreatedAt + protectedFor
	}
	if len(earlier) == 0 {
		return nil
	}
	last := earlier[0]
	if err := r.checkMayFollow(last); err != nil || !last.Active() {
		return err
	}
	last.State = RolledBack
	last.Reason = "gave way to rollout " + r.ID
	return saveRollout(ctx, tx, last, rollback)
}

// checkMayFollow returns a *ConflictError if the last rollout is active and r may not preempt it. If r
// closely follows a rollout of the same tenant, it inherits that rollout's ProtectedUntil.
func (r *Rollout) checkMayFollow(last *Rollout) error {
	switch {
	case !last.Active():
		if r.sameTenant(last) && r.CreatedAt < *last.FinishedAt+protectionCooldown {
			r.ProtectedUntil = last.ProtectedUntil
		}
		return nil
	case !last.isTenantRollout() || r.sameTenant(last) || r.Changes == 0:
		return &ConflictError{last.ID, "rollout " + last.ID + " is still active: wait for it, promote it or abort it"}
	case r.CreatedAt >= last.ProtectedUntil:
		return nil
	case last.State == Paused && !r.isTenantRollout(): // an operator need not wait for a paused rollout
		return nil
	}
	return &ConflictError{last.ID, "rollout " + last.ID + " is still active: try again when it has ended, or after " +
		last.ProtectedUntil.add(time.Second).UTC().Format(time.RFC3339)}
}
