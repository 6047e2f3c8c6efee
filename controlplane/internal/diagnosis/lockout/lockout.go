// Package lockout finds the recorded callers whom a change of the configuration would refuse.
//
// The record has consumers and routes, but no requests. So the package makes up requests for each route and lets the
// router place them, before and after the change. It then walks the chain that package chain resolves there, as a
// caller who sends each credential that its consumer has. It runs the access lists themselves, and names the guards that
// decide by anything else than the configuration.
package lockout

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/definitions"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/takeover"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// timeLimit bounds a judgment, for which "apply" waits before it writes.
const timeLimit = 3 * time.Second

// Outline is what the store has no index for.
type Outline struct {
	Flavor  entity.Flavor
	Routers takeover.Routers
	// Plugins has the IDs of those without a consumer or group, by the ID of their route, or else their service, or else their workspace.
	Plugins map[string][]string
	// Routes has IDs by that of their workspace.
	Routes map[string][]string
}

// Options configures a Judge. All fields are required.
type Options struct {
	// View runs a function on a snapshot of the store.
	View    func(func(store.Tx) error) error
	Outline func(ctx context.Context, workspaces []string) (Outline, error)
	Plugins *pluginset.Set
	Callers usage.CallerReader
	// LastUses is that of a usage.Ledger.
	LastUses func(ctx context.Context, consumer uuid.UUID) (map[uuid.UUID]int64, error)
	Logger   hclog.Logger
}

// Judge judges changes. It only reads, and is safe for concurrent use.
type Judge struct {
	o Options
	// credentials has the kinds of stored credentials without which a login refuses, by name.
	credentials map[string]*entity.Def
}

// New returns a Judge.
func New(o Options) *Judge {
	j := &Judge{o: o, credentials: map[string]*entity.Def{}}
	for _, p := range o.Plugins.Ordered() {
		if def := credentialsOf(p); def != nil {
			j.credentials[def.Kind()] = def
		}
	}
	return j
}

// Draft is a change that is not stored.
type Draft struct {
	Changes []store.Change
	// IsTruncated means that Changes lacks some that matter.
	IsTruncated bool
	// Readers has the permissions for each stored workspace, by its ID.
	Readers map[string]Reader
}

// Reader is what the author of a draft may read in one workspace.
type Reader struct {
	Workspace string
	// Usage is the permission for the usage of consumers, and Routes that for the names of routes.
	Usage, Routes bool
	// Includes selects the consumers whose usage it may read, or is nil for all.
	Includes func(Consumer) bool
	// HidesRoute selects the routes whose callers it may not read. It may be nil.
	HidesRoute func(id, name string) bool
	// Mask removes the names that it may not read. It may be nil.
	Mask func(Consumer) Consumer
}

// Judge returns whom a draft would refuse, or nil if it narrows no access. It never fails: the report says what it lacks.
func (j *Judge) Judge(ctx context.Context, d Draft) (report *Report) {
	defer func() {
		if r := recover(); r != nil { // the write that follows a review must not depend on it
			report = j.unavailable(fmt.Errorf("panic: %v", r))
		}
	}()

	t := j.newTrial(d)
	if len(t.change.workspaces) == 0 {
		return nil
	}

	// This may rebuild an index that the preview needs anyway, so it is outside the time limit.
	var err error
	t.outline, err = j.o.Outline(ctx, slices.Collect(maps.Keys(t.change.workspaces)))
	if err != nil {
		return j.unavailable(err)
	}

	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	err = t.run(ctx)
	switch {
	case errors.Is(err, errTooLarge) && t.coverage.Since == 0:
		return nil // there is nobody to judge
	case errors.Is(err, errTooLarge):
		return newUnavailable(err.Error())
	case err != nil && ctx.Err() == nil:
		return j.unavailable(err)
	}

	t.findings.isIncomplete = err != nil || (t.coverage.Since != 0 && t.rerouting.IsExhausted())
	return t.findings.report(t.coverage)
}

func (j *Judge) unavailable(err error) *Report {
	j.o.Logger.Warn("cannot judge whom a change would refuse", "error", err)
	return newUnavailable("the record of calls cannot be read; see the control plane's log")
}

var errTooLarge = errors.New("the change is too large")

// trial is the judgment of one draft. Its copies can judge callers concurrently, and share the findings.
type trial struct {
	*Judge

	draft Draft
	// plugins also has those that the draft defines.
	plugins  *pluginset.Set
	change   *change
	outline  Outline
	findings *findings
	coverage usage.Coverage

	// reroutingMu guards rerouting, which builds its routers on first use, and routings.
	rerouting   *takeover.Rerouting
	routings    map[string]routing
	reroutingMu *sync.Mutex
	// rosters is set while callers are judged.
	rosters *rosters
	// before and after are set during a transaction.
	before, after *world
	// rotations wait for the last uses of their credentials.
	rotations []rotation
}

func (j *Judge) newTrial(d Draft) *trial {
	return &trial{
		Judge:       j,
		draft:       d,
		plugins:     j.o.Plugins.With(definitions.SourcesIn(d.Changes)),
		change:      j.indexChanges(d),
		findings:    newFindings(d.Readers),
		routings:    map[string]routing{},
		reroutingMu: new(sync.Mutex),
	}
}

// run reads the record of calls between transactions, because it may be across the network.
func (t *trial) run(ctx context.Context) error {
	var s *scope
	err := t.view(func() (err error) {
		s, err = t.findScope(ctx)
		return err
	})
	if err != nil || (s.isEmpty() && !t.findings.narrows && !t.rerouting.IsExhausted()) {
		return err
	}

	t.coverage, err = t.o.Callers.Coverage(ctx)
	if err != nil {
		return err
	}
	if t.draft.IsTruncated {
		return errTooLarge
	}

	callers, err := t.readCallers(ctx, s)
	if err != nil {
		return err
	}

	if err := t.judgeInParts(ctx, callers); err != nil {
		return err
	}
	return t.judgeRotations(ctx)
}

func (t *trial) view(fn func() error) error {
	return t.o.View(func(tx store.Tx) error {
		s := newSnapshot(tx, t.plugins, t.outline, t.rosters)
		t.before = newWorld(s, &change{})
		t.after = newWorld(s, t.change)
		err := fn()
		return cmp.Or(s.err, err)
	})
}

// readCallers returns each caller in a scope once, sorted by consumer.
func (t *trial) readCallers(ctx context.Context, s *scope) (callers []usage.Caller, err error) {
	if len(s.routes) > 0 {
		callers, err = t.o.Callers.CallersOfRoutes(ctx, parseIDs(s.routes))
		if err != nil {
			return nil, err
		}
	}
	if len(s.consumers) > 0 {
		more, err := t.o.Callers.CallersOfConsumers(ctx, parseIDs(s.consumers))
		if err != nil {
			return nil, err
		}
		callers = append(callers, more...)
	}

	compare := func(a, b usage.Caller) int {
		if order := bytes.Compare(a.Consumer[:], b.Consumer[:]); order != 0 {
			return order
		}
		return bytes.Compare(a.Route[:], b.Route[:])
	}
	slices.SortFunc(callers, compare)
	return slices.CompactFunc(callers, func(a, b usage.Caller) bool { return compare(a, b) == 0 }), nil
}

func parseIDs(set map[string]bool) (ids []uuid.UUID) {
	for id := range set {
		ids = append(ids, parseID(id))
	}
	return ids
}

// parseID returns zero for "", which stands for anonymous callers.
func parseID(id string) uuid.UUID {
	parsed, _ := uuid.Parse(id)
	return parsed
}
