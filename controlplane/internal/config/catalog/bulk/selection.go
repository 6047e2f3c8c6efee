package bulk

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Selection limits a Declaration to a part of its workspace, like decK's select_tags. The zero value
// selects everything.
type Selection struct {
	// Tags selects the stored entities that have all of them. The declared entities must have them too.
	Tags []string
	// Lookup holds, by kind, the tags of the unselected entities that declared ones may refer to. A kind
	// with no tags allows no such reference, and an absent kind allows any. Without Tags, all other entities are selected.
	Lookup map[string][]string
	// SkipConsumers leaves out the entities that consumerdata.Includes.
	SkipConsumers bool
}

func (s Selection) isPartial() bool { return len(s.Tags) > 0 || s.SkipConsumers || s.looksUp() }

// selector finds the stored entities that a document stands for.
type selector struct {
	w         *Workspace
	kinds     *model.Kinds
	tx        store.Tx
	selection Selection
	// sync is set by WithSync.
	sync *Sync
	// isMerge means that undeclared entities are retained.
	isMerge bool
	// selected holds the IDs of the stored entities that a sync, or a replace with a Selection, deletes
	// unless they are declared.
	selected map[*model.Kind]map[string]bool
	// shared holds the entities that unselectShared has found, each with its lookup tags.
	shared   map[*model.Kind]map[string][]string
	warnings review.Warnings
	// attached counts the findings of warnOfAttached.
	attached int
}

func newSelector(ctx context.Context, w *Workspace, tx store.Tx, selection Selection) selector {
	sync, _ := ctx.Value(syncKey{}).(*Sync)
	return selector{
		w:         w,
		kinds:     w.View.Kinds,
		tx:        tx,
		selection: selection,
		sync:      sync,
		selected:  map[*model.Kind]map[string]bool{},
		shared:    map[*model.Kind]map[string][]string{},
	}
}

// hasAllTags reports whether an entity has every one of the tags. It is false if there are none.
func hasAllTags(o schema.Object, tags []string) bool {
	has, _ := o[model.FieldTags].([]any)
	return len(tags) > 0 && !slices.ContainsFunc(tags, func(tag string) bool { return !slices.Contains(has, any(tag)) })
}

func isUntagged(o schema.Object) bool {
	has, _ := o[model.FieldTags].([]any)
	return len(has) == 0
}

// followsParent reports whether untagged entities of the kind are selected with their parent, because
// the usual way to create them takes no tags.
func followsParent(k *model.Kind) bool {
	return !k.Tagged || k.Declared.Traits.FollowsParent
}

// selectStored adds the selected entities of a kind to r.selected. Their parents must be there already.
func (r *selector) selectStored(ctx context.Context, k *model.Kind) error {
	r.selected[k] = map[string]bool{}
	switch whole := len(r.selection.Tags) == 0; {
	case r.isMerge, k.Local, k.Schema.Runtime, r.skips(k, nil):
		return nil
	case r.sync == nil && !r.selection.isPartial():
		return nil
	case r.sync != nil && r.sync.WorkspaceOnly && !k.WorkspaceScoped:
		return nil
	case r.sync != nil && r.sync.KeepVaults && k.Name == entity.Vaults.Kind():
		return nil
	case !k.WorkspaceScoped && r.w.View.Workspace != model.DefaultWorkspace:
		return nil
	case whole:
		if err := r.selectWorkspace(ctx, k); err != nil {
			return err
		}
		return r.unselectShared(k)
	}

	ids, err := r.candidates(k)
	if err != nil {
		return err
	}

	for _, id := range ids {
		if err := ctx.Err(); err != nil {
			return err
		}
		o, err := k.Load(r.tx, id)
		if err != nil {
			return err
		}

		if k.Workspace(o) != r.w.View.Workspace || r.w.isProtected(r.tx, k.Name, id) {
			continue
		}
		if r.sync != nil && managed.IsObject(o) {
			continue
		}
		if r.skips(k, o) {
			continue
		}
		if hasAllTags(o, r.selection.Tags) || (isUntagged(o) && r.hasSelectedParent(k, o)) {
			r.selected[k][id] = true
		}
	}
	return nil
}

// candidates returns the sorted IDs of the entities that the selection's tags may select.
func (r *selector) candidates(k *model.Kind) ([]string, error) {
	refersToOwnKind := slices.ContainsFunc(k.Foreign, func(ref model.Reference) bool { return ref.Target == k })
	if followsParent(k) && refersToOwnKind { // its parents are not known yet
		return r.w.View.CandidateIDs(r.tx, k, &query.ListOptions{}, "", model.NoLimit)
	}

	ids, err := r.w.View.CandidateIDs(r.tx, k, &query.ListOptions{Tags: r.selection.Tags}, "", model.NoLimit)
	if err != nil || !followsParent(k) {
		return ids, err
	}
	for _, ref := range k.Foreign {
		for parent := range r.selected[ref.Target] {
			children, err := model.ScanAll(r.tx, ref.Index, parent)
			if err != nil {
				return nil, err
			}
			ids = append(ids, children...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// skips reports whether SkipConsumers leaves out an entity, or for nil its whole kind.
func (r *selector) skips(k *model.Kind, o schema.Object) bool {
	return r.selection.SkipConsumers && consumerdata.Includes(r.w.Defs, k.Name, o)
}

// hasSelectedParent reports whether an entity refers to a selected one, and to none that the document
// could not refer to.
func (r *selector) hasSelectedParent(k *model.Kind, o schema.Object) (found bool) {
	for _, ref := range k.Foreign {
		id := model.RefID(o, ref.Field)
		if r.selected[ref.Target][id] {
			found = true
		} else if id != "" && !r.mayReferTo(ref.Target, id) {
			return false
		}
	}
	return found
}

// mayReferTo reports whether Selection.Lookup allows a reference to a stored entity.
func (r *selector) mayReferTo(k *model.Kind, id string) bool {
	tags, limited := r.selection.Lookup[k.Name]
	if !limited {
		return true
	}
	if len(tags) == 0 {
		return false
	}
	o, err := k.Load(r.tx, id)
	return err == nil && hasAllTags(o, tags)
}

// isReplaced reports whether a partial document overwrites or deletes a stored entity.
func (r *replacer) isReplaced(k *model.Kind, id string) bool {
	return r.names[k.Name].hasID(id) || r.selected[k][id]
}

// checkSelection rejects a declared entity that overwrites or refers to one that it may not.
func (r *replacer) checkSelection(k *model.Kind, p *pendingEntity) error {
	if p.stored != nil && r.skips(k, p.stored) {
		message := fmt.Sprintf("already exists (id = %s) for a consumer or group, which _info.skip_consumers leaves alone", p.id)
		return &reject.Error{Code: reject.CodeUniqueViolation, Name: "unique constraint violation", Message: message, Fields: nil}
	}

	if len(r.selection.Tags) == 0 {
		return nil
	}
	if !r.mayOverwrite(k, p) {
		message := fmt.Sprintf("already exists (id = %s) outside _info.select_tags: rename one of them, or tag the existing one with %s",
			p.id, strings.Join(r.selection.Tags, ", "))
		return &reject.Error{Code: reject.CodeUniqueViolation, Name: "unique constraint violation", Message: message, Fields: nil}
	}

	if r.isMerge {
		return nil
	}

	indexes, err := k.Indexes(p.out)
	if err != nil {
		return err
	}
	for _, ref := range r.kinds.ReferencesIn(k, indexes) {
		if r.names[ref.Kind].hasID(ref.ID) {
			continue
		}
		if !r.mayReferTo(r.kinds.ByName[ref.Kind], ref.ID) {
			message := fmt.Sprintf("refers to %s %s, which neither the document nor _info.default_lookup_tags.%[1]s includes", ref.Kind, ref.ID)
			return &schema.Violation{Fields: schema.Object{"@entity": []any{message}}}
		}
		r.neededBy[ref] = model.Ref{Kind: k.Name, ID: p.id}
	}
	return nil
}

func (r *replacer) mayOverwrite(k *model.Kind, p *pendingEntity) bool {
	switch {
	case p.stored == nil, r.selected[k][p.id], hasAllTags(p.stored, r.selection.Tags):
		return true
	case r.w.isProtected(r.tx, k.Name, p.id):
		return true // the catalog's store refuses it, and names the Kubernetes object
	case r.isMerge:
		return isUntagged(p.stored)
	case k.Tagged:
		return false
	}
	return !slices.ContainsFunc(k.Foreign, func(ref model.Reference) bool {
		return model.RefID(p.out, ref.Field) != model.RefID(p.stored, ref.Field)
	})
}
