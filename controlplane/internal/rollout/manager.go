package rollout

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/gate"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout/impact"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxChangeBytes bounds the total size of the old and new versions of a rollout's entities. Staged
// nodes hold both versions.
const maxChangeBytes = 64 << 20

// Options configures a Manager. All fields except Logger are required.
type Options struct {
	Store   *Guard
	Traffic *traffic.Store
	// Fleet lists the nodes of all control planes.
	Fleet  func() []nodelist.NodeStatus
	Logger hclog.Logger
}

// Manager starts, reads and controls rollouts on any control plane. It is safe for concurrent use.
type Manager struct {
	o    Options
	past atomic.Pointer[pastTrafficCache]
}

// New returns a Manager. Rollouts advance only while the leader calls Run.
func New(o Options) *Manager {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	return &Manager{o: o}
}

// Request is a new rollout whose stages and gates have been validated.
type Request struct {
	Stages []Stage
	Gates  gate.Settings
	// Change holds the writes recorded by the dry run that validated and authorized the change.
	Change *batch.Recorder
	// Diff describes the change without secrets.
	Diff      json.RawMessage
	Workspace *Workspace
	// Precondition is called in the transaction that starts the rollout.
	Precondition func(store.Tx) error
}

// Validate returns a *schema.Violation for a change that cannot be staged.
func (q *Request) Validate() error {
	if kind := q.Change.LocalKind; kind != "" {
		return schema.Violate(kind, "cannot be part of a rollout: make that change first")
	}

	size := 0
	for _, c := range q.Change.Changes() {
		size += len(c.Before) + len(c.Body)
		if size > maxChangeBytes {
			return schema.Violate("changes", fmt.Sprintf("a rollout can change at most %d MiB of entities", maxChangeBytes>>20))
		}
		for _, body := range [][]byte{c.Before, c.Body} {
			if q.Workspace == nil || body == nil {
				continue
			}
			if id, _ := schema.Peek(body, schema.WorkspaceID)[schema.WorkspaceID].(string); id != q.Workspace.ID {
				return schema.Violate(c.Kind, "is outside workspace "+q.Workspace.Name+": use /rollouts without a workspace prefix")
			}
		}
	}

	return nil
}

// Start begins the first stage. It returns a *ConflictError if another rollout is active and cannot be
// preempted.
func (m *Manager) Start(ctx context.Context, q *Request) (*Rollout, store.Position, error) {
	changes := q.Change.Changes()
	for i := range changes {
		// The store already has the old version. Only definitions.ReachOf needs it.
		if !entity.DefinesPlugins(changes[i].Kind) {
			changes[i].Before = nil
		}
	}

	r := &Rollout{
		ID:         uuid.New().String(),
		Workspace:  q.Workspace,
		CreatedBy:  actorFromContext(ctx),
		CreatedAt:  now(),
		Stages:     q.Stages,
		Gates:      q.Gates,
		Changes:    len(changes),
		Scope:      scopeOf(q.Change.Changes()),
		Evidence:   Evidence{Verdict: gate.Insufficient, Baseline: otherNodes, Checks: []gate.Check{}},
		DiffMasked: true,
	}

	set, err := newChangeSet(r.ID, m.o.Store.Catalog, changes)
	if err != nil {
		return nil, store.Position{}, err
	}
	if r.WatchedRoutes, err = m.affectedRoutes(q.Change.Changes()); err != nil {
		return nil, store.Position{}, err
	}
	encoded, err := json.Marshal(changes)
	if err != nil {
		return nil, store.Position{}, fmt.Errorf("encode changes: %w", err)
	}

	p, err := m.o.Store.Run(ctx, start.info(r), func(ctx context.Context, tx store.WriteTx) error {
		earlier, err := loadAll(tx)
		if err != nil {
			return err
		}
		if err := r.preemptActiveRollout(ctx, tx, earlier); err != nil {
			return err
		}
		if err := q.checkStillValid(tx, set); err != nil {
			return err
		}

		if err := errors.Join(
			q.Change.SaveExpiries(tx),
			pruneOldRollouts(tx, earlier),
			tx.SetMeta(metaActive, []byte(r.ID)),
			tx.SetMeta(metaChanges, encoded),
			tx.SetMeta(metaDiff+r.ID, q.Diff),
		); err != nil {
			return err
		}

		r.FirstRevision = tx.Position().Revision + 1
		r.beginStage(m.o.Fleet())
		if len(changes) == 0 {
			r.State = Completed
			r.Reason = "nothing to change"
			r.Nodes = []Node{}
		}
		return saveRollout(ctx, tx, r, start)
	})
	return r, p, err
}

// affectedRoutes returns the IDs of the routes that the changes affect. It returns none if routes
// themselves change, since traffic may then move between them on purpose.
func (m *Manager) affectedRoutes(changes []store.Change) (ids []string, err error) {
	if slices.ContainsFunc(changes, func(c store.Change) bool { return c.Kind == "routes" }) {
		return nil, nil
	}
	err = m.o.Store.ViewCached(func(tx store.Tx) error {
		report, err := impact.Preview(tx, m.o.Traffic, changes, func(string) bool { return true })
		if err != nil {
			return err
		}
		for _, route := range report.Routes {
			ids = append(ids, route.ID)
		}
		return nil
	})
	return ids, err
}

// checkStillValid checks the precondition, and that no write since the rollout's dry run conflicts with
// it.
func (q *Request) checkStillValid(tx store.Tx, set *changeSet) error {
	if err := q.Precondition(tx); err != nil {
		return err
	}
	var conflict error
	err := tx.ChangeSets(q.Change.Base.Revision, func(c *store.ChangeSet) bool {
		conflict = set.checkWrites(c.Changes)
		return conflict == nil
	})
	if conflict != nil || errors.Is(err, store.ErrCompacted) {
		return &ConflictError{Message: "a concurrent write conflicts with the rollout: try again"}
	}
	return err
}

// Get returns a rollout with its current evidence and its diff, or store.ErrNotFound.
func (m *Manager) Get(ctx context.Context, id string) (r *Rollout, diff json.RawMessage, err error) {
	err = m.o.Store.View(ctx, func(tx store.Tx) error {
		if r, err = loadRollout(tx, id); err != nil {
			return err
		}
		if diff, err = tx.Meta(metaDiff + id); err != nil {
			return err
		}
		diff = bytes.Clone(diff)
		return m.refreshEvidence(tx, r)
	})
	return r, diff, err
}

// List returns the stored rollouts, newest first.
func (m *Manager) List(ctx context.Context) (all []*Rollout, err error) {
	err = m.o.Store.View(ctx, func(tx store.Tx) error {
		all, err = loadAll(tx)
		if err != nil || len(all) == 0 {
			return err
		}
		return m.refreshEvidence(tx, all[0])
	})
	return all, err
}

func (m *Manager) refreshEvidence(tx store.Tx, r *Rollout) (err error) {
	if r.Active() {
		_, err = m.evaluateGates(tx, r)
	}
	return err
}
