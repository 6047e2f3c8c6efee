package rollout

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/gate"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

const (
	checkInterval = 250 * time.Millisecond
	// minObservation is how long to wait for traffic before pausing a rollout for lack of it.
	minObservation = 4 * time.Second
	// takeoverGrace lets nodes reconnect and report after a restart or a failover.
	takeoverGrace = 5 * time.Second
)

// Run evaluates the active rollout and acts on the result until ctx is done. It runs on the leader. Two
// leaders at once do no harm, because each transition checks the stored state.
func (m *Manager) Run(ctx context.Context) error {
	changed, cancel := m.o.Store.Watch(kindRollouts)
	defer cancel()

	c := &controller{Manager: m, leaderSince: now(), graceUntil: time.Now().Add(takeoverGrace)}
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-timer.C:
		}

		began := time.Now()
		switch active, err := c.advanceRollout(ctx); {
		case err != nil && ctx.Err() == nil && !errors.As(err, new(*ConflictError)):
			m.o.Logger.Warn("rollout step failed and will be retried", "error", err)
			timer.Reset(time.Second)
		case active: // a large fleet is evaluated less often
			timer.Reset(min(max(checkInterval, 10*time.Since(began)), 2*time.Second))
		}
	}
}

// controller holds the state of one term of leadership.
type controller struct {
	*Manager
	leaderSince Time
	// graceUntil is the time before which a stage that began under an earlier leader does not advance
	// or pause.
	graceUntil time.Time
}

func (c *controller) advanceRollout(ctx context.Context) (active bool, err error) {
	var r *Rollout
	var o *observation
	err = c.o.Store.ViewCached(func(tx store.Tx) error {
		r, err = loadActive(tx)
		if r != nil {
			o, err = c.evaluateGates(tx, r)
		}
		return err
	})
	if o == nil {
		return false, err
	}

	if o.reconnecting {
		c.graceUntil = time.Now().Add(takeoverGrace)
	}
	if c.needsRestorePause(r, o) {
		_, _, err = c.applyAction(ctx, r, Pause, reasonRestored)
		return true, err
	}

	action, reason := nextAction(r, o)
	if action == "" {
		return true, nil
	}

	// A new leader may not have the nodes' current state yet, so during the grace period it acts only
	// on a clear gate failure.
	certain := action == rollback && r.Evidence.Checks[0].Gate != gate.LostNodes
	inGracePeriod := r.StageStartedAt < c.leaderSince && time.Now().Before(c.graceUntil)
	if inGracePeriod && !certain {
		return true, nil
	}

	_, _, err = c.applyAction(ctx, r, action, reason)
	if invalid, ok := errors.AsType[commitError](err); ok && ctx.Err() == nil {
		_, _, err = c.applyAction(ctx, r, rollback, "the change is no longer valid: "+invalid.reason())
	}
	return true, err
}

// nextAction returns the action to take on a rollout now, or "" to wait.
func nextAction(r *Rollout, o *observation) (action Action, reason string) {
	worst := &r.Evidence.Checks[0]
	bake := time.Duration(*r.Stages[r.Stage].BakeSeconds * float64(time.Second))
	applied := o.missing == nil && o.serving > 0

	switch {
	case r.Reason == reasonRestored: // do not roll back: the new revision could overwrite nodes that are ahead of the store, without the operator's consent
		return "", ""
	case worst.Verdict == gate.Failed:
		return rollback, "gate " + worst.Gate + " failed" + r.describeCheck(worst)
	case r.State == Paused:
		return "", ""
	case applied && bake == 0 && r.Stage > 0 && o.others == 0: // a final stage of 100% needs no evaluation
		return advance, ""
	case o.to.Before(r.StageStartedAt.add(bake)):
		return "", ""
	case applied && worst.Verdict == gate.Passed:
		return advance, ""
	case o.mayReconnect, o.to.Sub(o.from) < minObservation:
		return "", ""
	case o.missing != nil && r.Workspace != nil: // workspace users may not see node IDs
		return Pause, "a node is disconnected or has not applied the change"
	case o.missing != nil:
		return Pause, "node " + o.missing.ID + " is disconnected or has not applied the change"
	case !applied:
		return Pause, "no node of the stage is connected"
	case worst.Inconclusive:
		return Pause, "gate " + worst.Gate + " is inconclusive" + r.describeCheck(worst)
	}
	return Pause, "too little traffic" + r.describeCheck(worst)
}

func (r *Rollout) describeCheck(c *gate.Check) string {
	switch {
	case !r.isCheckVisible(c):
		return ""
	case c.Route != nil:
		return " on route " + cmp.Or(c.Route.Name, c.Route.ID) + ": " + c.Message
	}
	return ": " + c.Message
}
