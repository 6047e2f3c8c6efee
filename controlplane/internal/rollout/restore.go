package rollout

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/gate"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// reasonRestored is the pause reason after a restore. The store may have lost an abort, so an operator
// must decide again.
const reasonRestored = "the store was restored or has lost writes, and this rollout may have been aborted since: resume or abort it"

// pauseIfRestored pauses a rollout that was saved before the store was restored, and clears its node
// list. It runs whenever the record is read, so that no control plane distributes the change before the
// leader notices the restore.
func (r *Rollout) pauseIfRestored(tx store.Tx) {
	if !r.Active() {
		return
	}

	generation := r.Generation
	if generation == 0 {
		_ = tx.ChangeSets(r.Revision-1, func(c *store.ChangeSet) bool { // a compacted log leaves the generation unknown
			generation = c.To.Generation
			return false
		})
	}
	if generation == 0 || generation == tx.Position().Generation {
		return
	}

	r.restored = r.State != Paused || r.Reason != reasonRestored || len(r.Nodes) > 0
	r.State = Paused
	r.Reason = reasonRestored
	r.Nodes = []Node{}
	r.Evidence = Evidence{Verdict: gate.Insufficient, Baseline: otherNodes, Checks: []gate.Check{}}
}

// needsRestorePause reports whether the rollout must be saved as paused because the store was restored.
// A restore from a file copy or a database dump does not change the generation, so it shows only as
// nodes that are ahead of the store.
func (c *controller) needsRestorePause(r *Rollout, o *observation) bool {
	if r.restored {
		return true
	}
	return o.nodeAhead && r.UpdatedAt < c.leaderSince && r.Reason != reasonRestored
}
