package skew

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ControlPlane is a member of the cluster: a control plane that shares the store, whether it is up or down.
type ControlPlane struct {
	NodeID, Hostname, Version string
	// Format is the newest format that it reads.
	Format uint32
	Up     bool
}

// FormatGuard is a store that raises its format in the transaction that first needs it. Any write needs the last
// release's format, and a feature which that release would misread needs the current one. The guard refuses the
// write while a control plane that cannot read the format is a member.
type FormatGuard struct {
	store.Store
	// Detector is built from the bundled plugins.
	Detector *vocabulary.Detector
	// Members reads the control planes that share the store; nil means that there can be no others.
	Members func(context.Context) ([]ControlPlane, error)
	// IgnoreDown makes every write disregard members that are down, as Allow does for one.
	IgnoreDown bool
}

// Update implements store.Store.
func (g *FormatGuard) Update(ctx context.Context, info store.Info, fn func(store.WriteTx) error) (store.Position, error) {
	return g.Store.Update(ctx, info, func(tx store.WriteTx) error {
		guarded := g.wrap(ctx, tx)
		if err := guarded.excludeOlderReleases(); err != nil {
			return err
		}
		return fn(guarded)
	})
}

// Load implements store.Store.
func (g *FormatGuard) Load(ctx context.Context, info store.Info, fn func(store.BulkTx) error) (store.Position, error) {
	return g.Store.Load(ctx, info, func(tx store.BulkTx) error {
		guarded := g.wrap(ctx, tx)
		if err := guarded.excludeOlderReleases(); err != nil {
			return err
		}
		return fn(&formatLoad{guarded, tx})
	})
}

// ExcludeOlderReleases gives a store behind a FormatGuard at least the last release's format. It only reads a store that has it.
func ExcludeOlderReleases(ctx context.Context, st store.Store) error {
	var format uint32
	err := st.View(ctx, func(tx store.Tx) error {
		format = tx.Format().Format
		return nil
	})
	if err != nil || format >= vocabulary.LastReleaseFormat {
		return err
	}
	_, err = st.Update(ctx, store.Info{Summary: "raise the format"}, func(store.WriteTx) error { return nil })
	return err
}

func (g *FormatGuard) wrap(ctx context.Context, tx store.WriteTx) *formatTx {
	return &formatTx{
		WriteTx:    tx,
		detector:   g.Detector,
		ignoreDown: g.IgnoreDown || ctx.Value(allowKey{}) != nil,
		members: sync.OnceValues(func() ([]ControlPlane, error) {
			if g.Members == nil {
				return nil, nil
			}
			members, err := g.Members(ctx)
			if err != nil {
				return nil, fmt.Errorf("%w: list the control planes: %s", store.ErrUnavailable, err.Error())
			}
			return members, nil
		}),
	}
}

type formatTx struct {
	store.WriteTx
	detector   *vocabulary.Detector
	members    func() ([]ControlPlane, error)
	ignoreDown bool
}

func (t *formatTx) Put(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.admit(findingOf(t.detector, kind, id, body)); err != nil {
		return err
	}
	return t.WriteTx.Put(kind, id, body, indexes)
}

func (t *formatTx) PutLocal(kind, id string, body []byte, indexes []store.Index) error {
	if err := t.admit(findingOf(t.detector, kind, id, body)); err != nil {
		return err
	}
	return t.WriteTx.PutLocal(kind, id, body, indexes)
}

func (t *formatTx) SetMeta(key string, value []byte) error {
	findings, err := findingsOfMeta(t.detector, key, value)
	if err != nil {
		return err
	}
	for _, f := range findings {
		if err := t.admit(f); err != nil {
			return err
		}
	}
	return t.WriteTx.SetMeta(key, value)
}

// excludeOlderReleases raises the store's format to the last release's, unless CheckMembers fails.
func (t *formatTx) excludeOlderReleases() error {
	if t.Format().Format >= vocabulary.LastReleaseFormat {
		return nil
	}
	members, err := t.members()
	if err != nil {
		return err
	}
	if err := CheckMembers(members); err != nil {
		return err
	}
	return t.SetFormat(vocabulary.Need{Format: vocabulary.LastReleaseFormat})
}

// CheckMembers fails while a control plane that is older than the last release is up, because it can neither read nor write a store
// that this version has used. One that is down does not count, because it would keep its successor from starting.
func CheckMembers(members []ControlPlane) error {
	for _, m := range members {
		if m.Up && m.Format < vocabulary.LastReleaseFormat {
			return fmt.Errorf("control plane %s (%s, version %s) uses the store, and is older than Sluice %s: stop it, or first upgrade it to that release",
				m.NodeID, m.Hostname, m.Version, vocabulary.LastRelease)
		}
	}
	return nil
}

// admit raises the store's format to the one that f needs, or returns an *Error if a member cannot read that format.
//
// For example, a write sets a field that the last release lacks, and one member runs that release:
//   - If that member is up, the write is refused, even with [Allow].
//   - If it is down, the write is refused unless ignoreDown is set. With ignoreDown, the store gets the current format, and that member cannot open it again.
func (t *formatTx) admit(f finding) error {
	if f.need.Format == 0 || f.need.Format <= t.Format().Format {
		return nil
	}
	members, err := t.members()
	if err != nil {
		return err
	}
	for _, m := range members {
		counts := m.Up || !t.ignoreDown
		if counts && m.Format < f.need.Format {
			return &Error{Use: f.Use, Node: m.NodeID, controlPlane: &m}
		}
	}
	return t.SetFormat(f.need)
}

type formatLoad struct {
	*formatTx
	bulk store.BulkTx
}

func (t *formatLoad) Add(kind, id string, body []byte, indexes []store.Index) error {
	return t.bulk.Add(kind, id, body, indexes)
}

func (t *formatLoad) Merge(scope store.MergeScope, keep func(string, string, []byte) (bool, error), changed func(string, string, []byte, []byte) error) error {
	return t.bulk.Merge(scope, keep, func(kind, id string, before, after []byte) error {
		if err := t.admit(findingOf(t.detector, kind, id, after)); err != nil {
			return &store.EntityError{Kind: kind, ID: strings.Clone(id), Err: err}
		}
		return changed(kind, id, before, after)
	})
}

// finding is a stored item and the format that it needs. The zero value needs nothing.
type finding struct {
	Use
	need vocabulary.Need
}

// findingOf returns the format that an entity or a local record needs. A local record is one that is not sent to nodes, such as an admin.
func findingOf(detector *vocabulary.Detector, kind, id string, body []byte) finding {
	need := detector.ToStore(kind, body)
	if need.Format == 0 {
		need = recordNeed(kind, body)
	}
	if need.Format == 0 {
		return finding{}
	}
	name := schema.GetString(schema.Peek(body, "name"), "name")
	return finding{Use{Kind: kind, ID: strings.Clone(id), Name: strings.Clone(name), Terms: need.Features}, need}
}

// findingsOfMeta inspects a value of Tx.Meta.
func findingsOfMeta(detector *vocabulary.Detector, key string, value []byte) ([]finding, error) {
	need := recordNeed(key, value)
	findings := []finding{{Use{Kind: "record", ID: key, Terms: need.Features}, need}}
	if key != stagedChangesKey || value == nil {
		return findings, nil
	}
	var changes []store.Change
	if err := json.Unmarshal(value, &changes); err != nil {
		return nil, fmt.Errorf("decode the staged changes: %w", err)
	}
	for _, change := range changes {
		f := findingOf(detector, change.Kind, change.ID, change.Body)
		f.Kind = "staged " + f.Kind
		findings = append(findings, f)
	}
	return findings, nil
}
