package bulk

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file handles the entities outside a selection that refer to one inside it.

// referrersOf returns the foreign fields and the ID lists that can refer to a kind.
func referrersOf(k *model.Kind) []model.Reference {
	referrers := slices.Clone(k.Referrers)
	for _, s := range k.SoftReferrers {
		referrers = append(referrers, model.Reference{Kind: s.Kind, Index: s.Index})
	}
	return referrers
}

// eachOutsider calls fn for each unselected entity that refers to the given one.
func (r *selector) eachOutsider(k *model.Kind, id string, fn func(ref model.Reference, child string, o schema.Object) error) error {
	return r.eachOutsiderIn(referrersOf(k), id, fn)
}

// eachOutsiderIn is eachOutsider for some of the fields that can refer to the entity.
func (r *selector) eachOutsiderIn(referrers []model.Reference, id string, fn func(model.Reference, string, schema.Object) error) error {
	for _, ref := range referrers {
		if ref.Kind.Local {
			continue
		}

		children, err := model.ScanAll(r.tx, ref.Index, id)
		if err != nil {
			return err
		}

		for _, child := range children {
			if r.selected[ref.Kind][child] {
				continue
			}
			o, err := ref.Kind.Load(r.tx, child)
			if err != nil {
				return err
			}
			if err := fn(ref, child, o); err != nil {
				return err
			}
		}
	}

	return nil
}

// warnOfAttached warns of the entities that belong to a selected entity but lack the selection's tags: its children,
// and untagged entities that refer to it.
func (r *selector) warnOfAttached(k *model.Kind, id string) error {
	if len(r.selection.Tags) == 0 {
		return nil
	}
	const format = "%s belongs to %s, but is outside _info.select_tags and so not in the document"
	referrers := slices.DeleteFunc(referrersOf(k), func(ref model.Reference) bool {
		mayAttach := ref.OnDelete == model.OnDeleteCascade || ref.Kind.Name == model.Routes
		return !mayAttach || ref.Kind.Schema.Runtime || r.skips(ref.Kind, nil)
	})
	return r.eachOutsiderIn(referrers, id, func(ref model.Reference, child string, o schema.Object) error {
		attached := ref.OnDelete == model.OnDeleteCascade || isUntagged(o)
		if attached && !r.skips(ref.Kind, o) && ref.Kind.InWorkspace(o, r.w.View.Workspace) {
			r.attached++
			r.warnings.Add(review.Origin{}, format, description{r, ref.Kind, child}, description{r, k, id})
		}
		return nil
	})
}

// description calls describe lazily, because describe reads the entity and most repeated warnings are only counted.
type description struct {
	selector *selector
	kind     *model.Kind
	id       string
}

func (d description) String() string { return d.selector.describe(d.kind, d.id) }

// cascadeSelection checks the deletion of the selected entities that the document does not declare.
// Kinds are in dependency order, so it also visits the children that it selects.
func (r *replacer) cascadeSelection() error {
	if err := r.checkTakeovers(); err != nil {
		return err
	}
	for _, k := range r.kinds.All {
		for _, id := range slices.Sorted(maps.Keys(r.selected[k])) {
			visit := r.cascadeFrom
			if r.names[k.Name].hasID(id) {
				visit = r.warnOfAttached
			}
			if err := visit(k, id); err != nil {
				return err
			}
		}
	}
	return nil
}

// cascadeFrom selects the children of a deleted entity that no other selection has. It fails if any other
// retained entity refers to it.
func (r *replacer) cascadeFrom(k *model.Kind, id string) error {
	refuse := func(format string, args ...any) error {
		message := "the document deletes " + r.describe(k, id) + fmt.Sprintf(format, args...)
		return &reject.Error{Code: reject.CodeReferencedByOthers, Name: "referenced by others", Message: message, Fields: nil}
	}

	scope := "_info.select_tags"
	if len(r.selection.Tags) == 0 || r.selection.SkipConsumers {
		scope = "its scope"
	}

	return r.eachOutsider(k, id, func(ref model.Reference, child string, o schema.Object) error {
		onlySkipped := r.skips(ref.Kind, o) && (len(r.selection.Tags) == 0 || hasAllTags(o, r.selection.Tags))
		cascades := ref.OnDelete == model.OnDeleteCascade && (isUntagged(o) || onlySkipped)
		switch {
		case r.isReplaced(ref.Kind, child):
			return nil
		case r.sync != nil && r.sync.Kept[model.Ref{Kind: ref.Kind.Name, ID: child}] != "":
			return refuse(", but only an operator can delete its %s: declare it, with its id if you rename it",
				r.sync.Kept[model.Ref{Kind: ref.Kind.Name, ID: child}])
		case ref.Kind.Schema.Runtime:
			// Runtime entities, such as tokens, are deleted without a warning.
		case !cascades:
			return refuse(", but %s is outside %s and refers to it", r.describe(ref.Kind, child), scope)
		case k.Name == model.Services && r.moves.fromServices[id]:
			return refuse(" but not its routes, which would lose %s from outside %s: move or delete that first", r.describe(ref.Kind, child), scope)
		case r.mayBeRenamed(k, id):
			return refuse(
				" and creates other %s, which would lose %s from outside %s: for a rename, give the new one this id; otherwise apply the deletion first",
				k.Name, r.describe(ref.Kind, child), scope,
			)
		default:
			r.warnings.Add(review.Origin{}, "%s is outside %s, but is deleted with %s", r.describe(ref.Kind, child), scope, r.describe(k, id))
		}

		r.selected[ref.Kind][child] = true
		if ref.Kind == k { // cascadeSelection has already listed this kind
			return r.cascadeFrom(k, child)
		}
		return nil
	})
}

// mayBeRenamed reports whether a deleted entity may be meant to be renamed to a new entity of the document.
func (r *replacer) mayBeRenamed(k *model.Kind, id string) bool {
	if r.isStartupFile {
		return false // no client is there to handle a rejection
	}
	if k.Name != model.Consumers {
		return r.creates[k]
	}
	// An unrelated new consumer must not block this deletion, which revokes access.
	o, _ := k.Load(r.tx, id) // it was just selected
	return slices.ContainsFunc(k.Uniques, func(u model.UniqueField) bool {
		_, declared := r.names[k.Name].find(u.Name, model.UniqueValue(o, u.Name))
		return declared
	})
}

// describe identifies a stored entity in a message. It shows no credential and no name from another workspace.
func (r *selector) describe(k *model.Kind, id string) string {
	o, _ := k.Load(r.tx, id) // the ID alone will do
	for _, field := range []string{"name", "username"} {
		if name, ok := o[field].(string); ok && k.InWorkspace(o, r.w.View.Workspace) {
			return review.Describe(model.Ref{Kind: k.Name, ID: id}, name)
		}
	}
	return review.Describe(model.Ref{Kind: k.Name, ID: id}, "")
}
