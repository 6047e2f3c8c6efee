package bulk

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// looksUp reports whether Lookup has tags for any kind.
func (s Selection) looksUp() bool {
	for _, tags := range s.Lookup {
		if len(tags) > 0 {
			return true
		}
	}
	return false
}

// unselectShared takes the shared entities of a kind out of a selection that has no tags. Their parents must be out already.
func (r *selector) unselectShared(k *model.Kind) error {
	if !r.selection.looksUp() {
		return nil
	}

	r.shared[k] = map[string][]string{}
	refersToOwnKind := slices.ContainsFunc(k.Foreign, func(ref model.Reference) bool { return ref.Target == k })
	for {
		before := len(r.selected[k])
		for _, id := range slices.Sorted(maps.Keys(r.selected[k])) {
			o, err := k.Load(r.tx, id)
			if err != nil {
				return err
			}
			if tags := r.sharedBy(k, o); tags != nil {
				r.shared[k][id] = tags
				delete(r.selected[k], id)
			}
		}

		if !refersToOwnKind || len(r.selected[k]) == before { // otherwise a child may have come before its parent
			return nil
		}
	}
}

// sharedBy returns the lookup tags that make an entity shared, or nil. What its owner has attached to a shared entity is
// shared too, so that a service does not stay without its login. The owner's entities are those with the same tags.
func (r *selector) sharedBy(k *model.Kind, o schema.Object) []string {
	if tags := r.selection.Lookup[k.Name]; hasAllTags(o, tags) {
		return tags
	}

	var ofParents [][]string
	for _, ref := range k.Foreign {
		if id := model.RefID(o, ref.Field); id != "" {
			ofParents = append(ofParents, r.shared[ref.Target][id])
		}
	}

	allAreShared := len(ofParents) > 0 && !slices.ContainsFunc(ofParents, func(tags []string) bool { return tags == nil })
	if allAreShared && followsParent(k) && isUntagged(o) {
		return ofParents[0]
	}
	for _, tags := range ofParents {
		if hasAllTags(o, tags) {
			return tags
		}
	}
	return nil
}
