package bulk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Dump holds the entities that a Sync would replace, in a form that makes it change nothing.
type Dump struct {
	// Entities holds sorted lists by kind. Children are nested, and references use names.
	Entities schema.Object
	// Stored, KeepExistingIDs and Selection are as in a Declaration.
	Stored, KeepExistingIDs bool
	Selection               Selection
}

// DumpOptions says what to dump.
type DumpOptions struct {
	Selection

	// NoIDs keeps only the IDs that the document needs, so that another gateway can keep its own.
	NoIDs bool
	// KindsWithID lists the kinds whose entities have their IDs even if a restore would derive them, unless NoIDs is set.
	KindsWithID []string
	// Warn receives what a restore from the dump would lack. It may be nil.
	Warn func(review.Warning)
}

type dumpedEntity struct {
	kind       *model.Kind
	stored, in schema.Object
	sortKey    string
}

type dumper struct {
	selector

	entities map[model.Ref]*dumpedEntity
	// referenced holds the entities outside the selection that selected ones refer to.
	referenced map[model.Ref]schema.Object
	// usedIDs is the set of IDs that the document mentions, whose entities must therefore keep them.
	usedIDs map[string]bool
	noIDs   bool
}

// Dump reads a selection of the workspace in one transaction. It fills in the tags for
// the kinds in o.Lookup. ctx must come from WithSync.
func (w *Workspace) Dump(ctx context.Context, o DumpOptions) (*Dump, error) {
	d := &dumper{usedIDs: map[string]bool{}, noIDs: o.NoIDs}
	err := w.View.Read(ctx, func(tx store.Tx) error {
		d.selector = newSelector(ctx, w, tx, o.Selection)
		if err := d.readWithLookups(ctx); err != nil {
			return err
		}
		return d.warnOfGaps()
	})
	if err != nil {
		return nil, err
	}
	out := &Dump{Entities: schema.Object{}, Selection: d.selection}
	for _, e := range d.entities {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		transformed := d.minimize(e)
		out.Stored = out.Stored || transformed
	}
	d.warnings.SendTo(o.Warn)
	d.keepDecisiveAges()
	for ref, e := range d.entities {
		wanted := !o.NoIDs && slices.Contains(o.KindsWithID, ref.Kind)
		if !wanted && !d.needsID(ref.ID, e) {
			delete(e.in, "id")
		} else if !d.usedIDs[ref.ID] && e.isFoundWithoutID() {
			out.KeepExistingIDs = true
		}
		text, _ := schema.EncodeJSON(e.in) // it was decoded from JSON
		e.sortKey = cmp.Or(model.UniqueValue(e.in, "name"), model.UniqueValue(e.in, e.kind.Schema.EndpointKey)) + "\x00" + string(text)
	}
	for _, e := range slices.SortedFunc(maps.Values(d.entities), func(a, b *dumpedEntity) int { return cmp.Compare(a.sortKey, b.sortKey) }) {
		into := out.Entities
		if parent, field := d.parentOf(e); parent != nil {
			into = parent.in
			delete(e.in, field)
		}
		list, _ := into[e.kind.Name].([]any)
		into[e.kind.Name] = append(list, e.in)
	}
	return out, nil
}

func (d *dumper) readWithLookups(ctx context.Context) error {
	if err := d.read(ctx); err != nil || len(d.selection.Tags) == 0 {
		return err
	}
	if err := d.inferLookupTags(); err != nil {
		return err
	}
	return d.read(ctx) // lookups can select more memberships
}

// warnOfGaps names what the selected entities have and the dump does not.
func (d *dumper) warnOfGaps() error {
	for _, k := range d.kinds.All {
		for _, id := range slices.Sorted(maps.Keys(d.selected[k])) {
			if schema.Get(d.entities[model.Ref{Kind: k.Name, ID: id}].stored, "config.generated_secret") != nil {
				d.warnings.Add(review.Origin{}, "%s has a generated secret, which is never shown, so its sessions end with a restore; set config.secret to keep them", d.describe(k, id))
			}
			if err := d.warnOfAttached(k, id); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *dumper) read(ctx context.Context) error {
	d.entities = map[model.Ref]*dumpedEntity{}
	d.referenced = map[model.Ref]schema.Object{}
	for _, k := range d.kinds.All {
		if err := d.selectStored(ctx, k); err != nil {
			return err
		}
		for id := range d.selected[k] {
			o, err := k.Load(d.tx, id)
			if err != nil {
				return err
			}
			d.entities[model.Ref{Kind: k.Name, ID: id}] = &dumpedEntity{kind: k, stored: o}
		}
	}
	for _, e := range d.entities {
		indexes, err := e.kind.Indexes(e.stored)
		if err != nil {
			return err
		}
		for _, ref := range d.kinds.ReferencesIn(e.kind, indexes) {
			if d.entities[ref] == nil && d.referenced[ref] == nil {
				d.referenced[ref], _ = d.kinds.ByName[ref.Kind].Load(d.tx, ref.ID) // a list may hold a missing ID
			}
		}
	}
	return nil
}

// inferLookupTags finds, for each kind, the tags that all referenced entities share.
func (d *dumper) inferLookupTags() error {
	for ref, o := range d.referenced {
		earlier, limited := d.selection.Lookup[ref.Kind]
		if !limited {
			continue
		}
		tags := slices.DeleteFunc(model.LinkedIDs(o[model.FieldTags]), func(tag string) bool { return earlier != nil && !slices.Contains(earlier, tag) })
		if len(tags) == 0 {
			return schema.Violate("tags", fmt.Sprintf("the selected entities refer to other %s, such as %s, which need a common tag for _info.default_lookup_tags", ref.Kind, ref.ID))
		}
		slices.Sort(tags)
		d.selection.Lookup[ref.Kind] = tags
	}
	return nil
}

// minimize sets e.in, and reports whether it needs Dump.Stored.
func (d *dumper) minimize(e *dumpedEntity) (transformed bool) {
	e.in, transformed = minimalInput(e.kind, e.stored)
	for _, ref := range e.kind.Foreign {
		if id := model.RefID(e.stored, ref.Field); id != "" {
			e.in[ref.Field] = d.nameOrID(ref.Target, id)
		}
	}
	if len(d.selection.Tags) > 0 && slices.Equal(model.LinkedIDs(e.in[model.FieldTags]), d.selection.Tags) {
		delete(e.in, model.FieldTags)
	}
	for name, v := range e.in {
		if name != "id" {
			eachID(v, func(id string) { d.usedIDs[id] = true })
		}
	}
	// An unusable credential is accepted only from an export.
	if e.kind.NewUnsendableField(e.stored, nil) != "" {
		transformed = true // otherwise a gateway without the entity would refuse it
	}
	if path, _ := e.kind.UnusableField(e.in, e.stored); path != "" {
		d.usedIDs[e.kind.ID(e.stored)] = true
		transformed = true
	}
	if hasHashSaltedWithID(e.kind, e.in, true) {
		d.usedIDs[model.RefID(e.stored, "consumer")] = true
		password := e.kind.Declared.Traits.Password
		return transformed || (password.LooksPlain != nil && password.LooksPlain(model.UniqueValue(e.in, password.Field)))
	}
	return transformed
}

func (d *dumper) nameOrID(k *model.Kind, id string) string {
	o := d.referenced[model.Ref{Kind: k.Name, ID: id}]
	if e := d.entities[model.Ref{Kind: k.Name, ID: id}]; e != nil {
		o = e.stored
	}
	name := model.UniqueValue(o, k.Schema.EndpointKey)
	if name == "" || k.FindUniqueField(k.Schema.EndpointKey) == nil || uuid.Validate(name) == nil {
		return id
	}
	return name
}

// parentOf returns the entity to nest e in, if e has one owner, and the field that refers to it.
func (d *dumper) parentOf(e *dumpedEntity) (*dumpedEntity, string) {
	refs := slices.DeleteFunc(slices.Clone(e.kind.Foreign), func(ref model.Reference) bool { return e.stored[ref.Field] == nil })
	if len(refs) != 1 {
		return nil, ""
	}
	ref := refs[0]
	owns := ref.OnDelete == model.OnDeleteCascade || e.kind.Name == model.Routes
	ambiguous := slices.ContainsFunc(e.kind.Foreign, func(other model.Reference) bool { return other != ref && other.Target == ref.Target })
	if !owns || ambiguous || ref.Target == e.kind {
		return nil, ""
	}
	return d.entities[model.Ref{Kind: ref.Target.Name, ID: model.RefID(e.stored, ref.Field)}], ref.Field
}
