package query

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// CandidateIDs returns up to limit IDs, starting after the given one, of entities that may match the
// list options.
func (v *View) CandidateIDs(tx store.Tx, k *model.Kind, o *ListOptions, after string, limit int) ([]string, error) {
	filters := v.indexFilters(k, o)
	switch {
	case len(filters) == 1:
		return filters[0].idsAfter(tx, after, limit)
	case len(filters) > 1:
		return intersect(tx, filters, after, limit)
	case o.NameContains != "":
		return idsContaining(k, tx, o.NameContains, after, limit)
	}

	var ids []string
	err := tx.List(k.Name, after, limit, func(id string, _ []byte) bool {
		ids = append(ids, id)
		return true
	})
	return ids, err
}

// indexFilter matches the entities that a multi-index has under any of the keys.
type indexFilter struct {
	index string
	keys  []string
}

// indexFilters returns the conditions of a list that have an index. An entity must meet them all.
func (v *View) indexFilters(k *model.Kind, o *ListOptions) (filters []indexFilter) {
	if o.Scope.Field != "" {
		filters = append(filters, indexFilter{k.Name + "." + o.Scope.Field, []string{o.Scope.ParentID}})
	}

	for _, r := range k.Foreign {
		if id, isGiven := o.Equal[r.Field].(string); isGiven {
			filters = append(filters, indexFilter{r.Index, []string{id}})
		}
	}

	var tags []string
	for _, tag := range o.Tags {
		tags = append(tags, model.IndexKey(v.tagWorkspace(k), tag))
	}
	if o.AnyTag && len(tags) > 0 {
		return append(filters, indexFilter{model.TagIndex(k.Name), tags})
	}
	for _, tag := range tags {
		filters = append(filters, indexFilter{model.TagIndex(k.Name), []string{tag}})
	}

	// A parent or a tag implies the workspace.
	if len(filters) == 0 && k.WorkspaceScoped && v.Workspace != model.DefaultWorkspace {
		filters = append(filters, indexFilter{model.WorkspaceIndex(k.Name), []string{v.Workspace}})
	}
	return filters
}

// idsAfter returns up to limit IDs, starting after the given one.
func (f indexFilter) idsAfter(tx store.Tx, after string, limit int) (ids []string, _ error) {
	for _, key := range f.keys {
		err := tx.Scan(f.index, key, after, limit, func(id string) bool {
			ids = append(ids, id)
			return true
		})
		if err != nil {
			return nil, err
		}
	}

	slices.Sort(ids)
	ids = slices.Compact(ids)
	return ids[:min(len(ids), limit)], nil
}

// seek returns the first ID that is not less than from, or "" if there is none.
func (f indexFilter) seek(tx store.Tx, from string) (first string, _ error) {
	for _, key := range f.keys {
		err := scanFrom(tx, f.index, key, from, func(id string) bool {
			if first == "" || id < first {
				first = id
			}
			return false
		})
		if err != nil {
			return "", err
		}
	}
	return first, nil
}

// scanFrom is Tx.Scan for the IDs that are not less than from.
func scanFrom(tx store.Tx, index, key, from string, fn func(id string) bool) error {
	shortlyBefore := from[:max(0, len(from)-1)]
	return tx.Scan(index, key, shortlyBefore, model.NoLimit, func(id string) bool { return id < from || fn(id) })
}

// intersect is a leapfrog join: each filter in turn seeks the ID at which the last one stopped. Its cost follows the
// filter with the fewest entities, in whichever order they are given.
func intersect(tx store.Tx, filters []indexFilter, after string, limit int) (ids []string, _ error) {
	candidate := successor(after)
	agreeing := 0
	for turn := 0; len(ids) < limit; turn++ {
		id, err := filters[turn%len(filters)].seek(tx, candidate)
		if err != nil || id == "" {
			return ids, err
		}
		if id != candidate {
			candidate = id
			agreeing = 0
		}

		agreeing++
		if agreeing == len(filters) {
			ids = append(ids, id)
			candidate = successor(id)
			agreeing = 0
		}
	}
	return ids, nil
}

// successor returns the least string that is greater than id.
func successor(id string) string { return id + "\x00" }
