package bulk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// outline is what a dump must know of all its entities before it can write one.
type outline struct {
	topLevel map[*model.Kind][]placement
	children map[model.Ref][]placement
	// outside holds Dumped.Outside.
	outside map[model.Ref][]string
	// usedIDs is the set of IDs that the document mentions, whose entities must therefore keep them.
	usedIDs map[string]bool
	// rivals counts the entities by the hash of their contest.
	rivals map[model.Hash]int
}

// placement is the place of an entity in the document.
type placement struct {
	kind *model.Kind
	id   string
	// parent is the reference to the entity that it is nested in, or nil at the top level.
	parent *model.Reference
}

func (p *placement) ref() model.Ref { return model.Ref{Kind: p.kind.Name, ID: p.id} }

func (d *dumper) selectWithLookups(ctx context.Context) error {
	if err := d.selectKinds(ctx); err != nil || len(d.selection.Tags) == 0 {
		return err
	}
	if err := d.eachSelected(ctx, d.inferLookupTags); err != nil {
		return err
	}
	return d.selectKinds(ctx) // lookups can select more memberships
}

func (d *dumper) selectKinds(ctx context.Context) error {
	for _, k := range d.kinds.All {
		if err := d.selectStored(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// eachSelected reads the selected entities by kind and ID.
func (d *dumper) eachSelected(ctx context.Context, fn func(*dumpedEntity) error) error {
	for _, k := range d.kinds.All {
		for _, id := range slices.Sorted(maps.Keys(d.selected[k])) {
			stored, err := k.Load(d.tx, id)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			if err := fn(&dumpedEntity{placement: &placement{kind: k, id: id}, stored: stored}); err != nil {
				return err
			}
		}
	}
	return nil
}

// inferLookupTags narrows each kind's lookup tags to those of the unselected entities that e refers to.
func (d *dumper) inferLookupTags(e *dumpedEntity) error {
	indexes, err := e.kind.Indexes(e.stored)
	if err != nil {
		return err
	}

	for _, ref := range d.kinds.ReferencesIn(e.kind, indexes) {
		k := d.kinds.ByName[ref.Kind]
		earlier, limited := d.selection.Lookup[ref.Kind]
		if !limited || d.selected[k][ref.ID] {
			continue
		}

		o, _ := k.Load(d.tx, ref.ID) // a list may hold a missing ID
		tags := model.LinkedIDs(o[model.FieldTags])
		tags = slices.DeleteFunc(tags, func(tag string) bool { return earlier != nil && !slices.Contains(earlier, tag) })
		if len(tags) == 0 {
			const format = "the selected entities refer to other %s, such as %s, which need a common tag for _info.default_lookup_tags"
			return schema.Violate("tags", fmt.Sprintf(format, ref.Kind, ref.ID))
		}
		slices.Sort(tags)
		d.selection.Lookup[ref.Kind] = tags
	}
	return nil
}

func (d *dumper) buildOutline(ctx context.Context) error {
	d.outline = outline{
		topLevel: map[*model.Kind][]placement{},
		children: map[model.Ref][]placement{},
		outside:  map[model.Ref][]string{},
		usedIDs:  map[string]bool{},
		rivals:   map[model.Hash]int{},
	}
	return d.eachSelected(ctx, func(e *dumpedEntity) error {
		d.place(e)
		d.noteUsedIDs(e)
		d.noteRival(e)
		return d.warnOfGaps(e)
	})
}

// place nests an entity in its owner, if it has one and the dump has that too.
func (d *dumper) place(e *dumpedEntity) {
	if ref := e.soleOwner(); ref != nil {
		owner := model.Ref{Kind: ref.Target.Name, ID: model.RefID(e.stored, ref.Field)}
		if d.selected[ref.Target][owner.ID] {
			e.parent = ref
			d.children[owner] = append(d.children[owner], *e.placement)
			return
		}
	}

	d.topLevel[e.kind] = append(d.topLevel[e.kind], *e.placement)
	for _, ref := range e.kind.Foreign {
		if id := model.RefID(e.stored, ref.Field); id != "" && !d.selected[ref.Target][id] {
			d.outside[e.ref()] = append(d.outside[e.ref()], ref.Field)
		}
	}
}

// soleOwner returns the entity's only reference, if nesting can stand for it.
func (e *dumpedEntity) soleOwner() *model.Reference {
	isSet := func(ref model.Reference) bool { return e.stored[ref.Field] != nil }
	first := slices.IndexFunc(e.kind.Foreign, isSet)
	if first < 0 || slices.ContainsFunc(e.kind.Foreign[first+1:], isSet) {
		return nil
	}

	ref := &e.kind.Foreign[first]
	owns := ref.OnDelete == model.OnDeleteCascade || e.kind.Name == model.Routes
	ambiguous := slices.ContainsFunc(e.kind.Foreign, func(other model.Reference) bool { return other != *ref && other.Target == ref.Target })
	if !owns || ambiguous || ref.Target == e.kind {
		return nil
	}
	return ref
}

// warnOfGaps names what an entity has and the dump does not.
func (d *dumper) warnOfGaps(e *dumpedEntity) error {
	if schema.Get(e.stored, "config.generated_secret") != nil {
		const format = "%s has a generated secret, which is never shown, so its sessions end with a restore; set config.secret to keep them"
		d.warnings.Add(review.Origin{}, format, d.describe(e.kind, e.id))
	}
	return d.warnOfAttached(e.kind, e.id)
}
