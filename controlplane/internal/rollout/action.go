package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Action changes the state of a rollout.
type Action string

// Actions.
const (
	// Pause stops a rollout from advancing. Its gates can still roll it back.
	Pause Action = "pause"
	// Resume restarts the current stage.
	Resume Action = "resume"
	// Promote starts the next stage, or completes the rollout after the last one.
	Promote Action = "promote"
	// Complete commits the change for all nodes.
	Complete Action = "complete"
	// Abort rolls back.
	Abort Action = "abort"

	start    Action = "start"
	advance  Action = "advance"  // an automatic Promote
	rollback Action = "rollback" // an automatic Abort
)

func (a Action) info(r *Rollout) store.Info {
	return store.Info{Summary: fmt.Sprintf("rollout %s: %s", r.ID, a), ForceRevision: a != Pause}
}

// Do applies an action to a rollout that Get returned. It returns a *ConflictError if the rollout has
// ended. It also does so if the action would advance a rollout that has changed since the caller read
// it.
func (m *Manager) Do(ctx context.Context, seen *Rollout, action Action) (*Rollout, store.Position, error) {
	alreadyPaused := action == Pause && seen.State == Paused
	alreadyRunning := action == Resume && seen.State == Running
	if alreadyPaused || alreadyRunning {
		p, err := m.o.Store.Position()
		return seen, p, err
	}
	who := cmp.Or(actorFromContext(ctx), "an operator")
	return m.applyAction(ctx, seen, action, map[Action]string{Pause: "paused by " + who, Abort: "aborted by " + who}[action])
}

func (m *Manager) applyAction(ctx context.Context, seen *Rollout, action Action, reason string) (r *Rollout, p store.Position, err error) {
	if (action == Promote || action == advance) && seen.Stage == len(seen.Stages)-1 {
		action = Complete
	}
	info := action.info(seen)
	if action == Complete {
		info.Actor = seen.CreatedBy
	}

	p, err = m.o.Store.Run(ctx, info, func(ctx context.Context, tx store.WriteTx) error {
		if r, err = loadRollout(tx, seen.ID); err != nil {
			return err
		}
		if r.restored && !seen.restored && action != Abort {
			return &ConflictError{r.ID, "rollout " + r.ID + " was paused: " + r.Reason}
		}

		r.Reason = reason
		r.Evidence = seen.Evidence
		switch {
		case !r.Active():
			return &ConflictError{r.ID, fmt.Sprintf("rollout %s has ended: its state is %s", r.ID, r.State)}
		case action == Abort || action == rollback:
			r.State = RolledBack
		// An automatic pause is skipped if the rollout has changed since it was evaluated.
		case action == Pause && (audit.RequestFrom(ctx) != nil || r.UpdatedAt == seen.UpdatedAt):
			r.State = Paused
		case r.UpdatedAt != seen.UpdatedAt:
			return &ConflictError{r.ID, "rollout " + r.ID + " has just changed: check it and try again"}
		case action == Complete:
			if err := m.commit(ctx, tx, r); err != nil {
				return commitError{err}
			}
			return nil
		case action == Resume:
			r.beginStage(m.o.Fleet())
		default:
			r.Stage++
			r.beginStage(m.o.Fleet())
		}
		return saveRollout(ctx, tx, r, action)
	})

	if err == nil {
		log := m.o.Logger.Info
		if action == rollback {
			log = m.o.Logger.Warn
		}
		log("rollout changed", "rollout_id", r.ID, "action", action, "state", r.State, "stage", r.Stage, "reason", r.Reason)
	}
	return r, p, err
}

// commitError means that the rollout's change is invalid, so a retry cannot help. Store failures are
// not wrapped in it.
type commitError struct{ error }

func (e commitError) Unwrap() error { return e.error }

// reason describes the error for the rollout's record, which observers read. Validation errors can quote
// secrets, so it gives only their fields.
func (e commitError) reason() string {
	if v, ok := errors.AsType[*schema.Violation](e); ok {
		return "schema violation: " + strings.Join(slices.Sorted(maps.Keys(v.Fields)), ", ")
	}
	if refused, ok := errors.AsType[*reject.Error](e); ok && refused.Fields != nil {
		return refused.Name + ": " + strings.Join(slices.Sorted(maps.Keys(refused.Fields)), ", ")
	}
	return e.Error()
}

// commit ends the rollout and writes its change, which is validated once more.
func (m *Manager) commit(ctx context.Context, tx store.WriteTx, r *Rollout) error {
	set, err := m.o.Store.changeSet(tx)
	if err != nil {
		return err
	}

	r.State = Completed
	if err := saveRollout(ctx, tx, r, Complete); err != nil { // end the rollout first, so that Guard does not see the write as a conflict
		return err
	}

	if r.isTenantRollout() { // check workspace isolation again: another workspace may have added a colliding route
		ctx = access.WithGrant(ctx, &access.Grant{
			Principal:  &access.Principal{},
			Confined:   true,
			Attributes: access.Attributes{Area: access.Entities, Workspace: r.Workspace.Name},
		})
	}

	entities := catalog.EntriesOf(set.changes)
	_, _, err = m.o.Store.Catalog.Restore(ctx, "", func(store.Tx) ([]catalog.RestoreEntry, error) { return entities, nil })
	return err
}
