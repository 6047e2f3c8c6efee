package bulk

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/conflict"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Dump says how to declare the dumped entities, so that a Sync changes nothing.
type Dump struct {
	// Stored, KeepExistingIDs and Selection are as in a Declaration.
	Stored, KeepExistingIDs bool
	// HasBareHashes means that the hash of a password does not name its algorithm, so that it could be a password itself.
	HasBareHashes bool
	Selection     Selection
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
	// Emit receives the top-level entities: each kind sorted, and before the kinds that it refers to. It is
	// required. It runs in the transaction, so it must not wait for a client.
	Emit func(Dumped) error
}

// Dumped is a top-level entity of a dump.
type Dumped struct {
	Kind string
	// Fields has the children in sorted lists by kind. References use names.
	Fields schema.Object
	// Outside lists the foreign fields that refer to an entity that the dump does not have.
	Outside []string
}

// dumper reads the entities twice, so that it need not hold them: first for the outline, and then to emit them.
type dumper struct {
	selector
	outline

	o      DumpOptions
	result Dump
	// clashes is nil until mayHaveMistake needs it.
	clashes reject.Clashes
}

// dumpedEntity is an entity that is being read. in is its form in the document.
type dumpedEntity struct {
	*placement

	stored, in schema.Object
}

// encodedEntity is an entity without its children, in a form that is small enough to sort a whole kind.
type encodedEntity struct {
	*placement

	// sortKey is the name, a zero byte and the JSON.
	sortKey string
}

// Dump passes the entities that a Sync would replace to o.Emit, in one transaction. It fills in the tags for
// the kinds in o.Lookup. ctx must come from WithSync.
func (w *Workspace) Dump(ctx context.Context, o DumpOptions) (*Dump, error) {
	d := &dumper{o: o}
	err := w.View.Read(ctx, func(tx store.Tx) error {
		d.selector = newSelector(ctx, w, tx, o.Selection)
		if err := d.selectWithLookups(ctx); err != nil {
			return err
		}
		if err := d.buildOutline(ctx); err != nil {
			return err
		}

		clear(d.selected) // it is large, and the outline has replaced it
		return d.emit(ctx)
	})
	if err != nil {
		return nil, err
	}

	d.warnings.SendTo(o.Warn)
	result := d.result
	result.Selection = d.selection
	return &result, nil
}

func (d *dumper) emit(ctx context.Context) error {
	for _, k := range slices.Backward(d.kinds.All) {
		err := d.eachSorted(ctx, d.topLevel[k], func(p *placement, fields schema.Object) error {
			return d.o.Emit(Dumped{Kind: k.Name, Fields: fields, Outside: d.outside[p.ref()]})
		})
		if err != nil {
			return err
		}
		delete(d.topLevel, k)
	}
	return nil
}

// eachSorted calls fn with one entity and its descendants at a time, in the document's order.
func (d *dumper) eachSorted(ctx context.Context, siblings []placement, fn func(*placement, schema.Object) error) error {
	sorted := make([]encodedEntity, len(siblings))
	for i := range siblings {
		var err error
		sorted[i], err = d.encode(&siblings[i])
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	slices.SortFunc(sorted, func(a, b encodedEntity) int { return strings.Compare(a.sortKey, b.sortKey) })

	for _, e := range sorted {
		fields, err := d.withChildren(ctx, e)
		if err != nil {
			return err
		}
		if err := fn(e.placement, fields); err != nil {
			return err
		}
	}
	return nil
}

func (d *dumper) withChildren(ctx context.Context, e encodedEntity) (schema.Object, error) {
	text := e.sortKey[strings.LastIndexByte(e.sortKey, 0)+1:] // JSON has no zero byte
	fields, err := e.kind.Schema.Decode([]byte(text))
	if err != nil {
		return nil, err
	}

	err = d.eachSorted(ctx, d.children[e.ref()], func(p *placement, child schema.Object) error {
		delete(child, p.parent.Field)
		list, _ := fields[p.kind.Name].([]any)
		fields[p.kind.Name] = append(list, child)
		return nil
	})
	return fields, err
}

// encode reads an entity, and notes in d.result what it needs of the document.
func (d *dumper) encode(p *placement) (encodedEntity, error) {
	stored, err := p.kind.Load(d.tx, p.id)
	if err != nil {
		return encodedEntity{}, err
	}

	e := &dumpedEntity{placement: p, stored: stored}
	transformed := d.minimize(e)
	if transformed || e.isOnlyValidAsStored() {
		d.result.Stored = true
	}
	if d.mayHaveMistake(e) || hasNull(e.in) { // in another document, a null can be the default
		d.result.KeepExistingIDs = true // which marks the document as a dump
	}
	d.result.HasBareHashes = d.result.HasBareHashes || e.hasBareHash()
	d.keepNeededIdentity(e)

	name := cmp.Or(model.UniqueValue(e.in, "name"), model.UniqueValue(e.in, e.kind.Schema.EndpointKey))
	text, err := schema.AppendJSON(make([]byte, 0, 256), e.in)
	if err != nil {
		return encodedEntity{}, fmt.Errorf("dump %s %s: %w", p.kind.Name, p.id, err)
	}
	return encodedEntity{placement: p, sortKey: name + "\x00" + string(text)}, nil
}

// minimize sets e.in to the entity's minimal input. See minimalInput for the meaning of transformed.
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
	return transformed
}

// isOnlyValidAsStored reports whether a gateway without the entity would refuse or misread it, except from an export.
func (e *dumpedEntity) isOnlyValidAsStored() bool {
	unusable, _ := e.kind.UnusableField(e.in, e.stored)
	if unusable != "" || e.kind.NewUnsendableField(e.stored, nil) != "" {
		return true
	}

	password := e.kind.Declared.Traits.Password
	if !hasHashSaltedWithID(e.kind, e.in, true) || password.LooksPlain == nil {
		return false
	}
	return password.LooksPlain(model.UniqueValue(e.in, password.Field))
}

func (e *dumpedEntity) hasBareHash() bool {
	return hasHashSaltedWithID(e.kind, e.in, true) && !strings.HasPrefix(model.UniqueValue(e.in, e.kind.Declared.Traits.Password.Field), "$")
}

func hasNull(v any) bool {
	switch v := v.(type) {
	case []any:
		return slices.ContainsFunc(v, hasNull)
	case schema.Object:
		for _, member := range v {
			if hasNull(member) {
				return true
			}
		}
	}
	return v == nil
}

// mayHaveMistake reports whether the entity may be refused in a document that is not a dump.
func (d *dumper) mayHaveMistake(e *dumpedEntity) bool {
	hasPairedScope := e.kind.Name == model.Plugins && e.stored["route"] != nil && e.stored["service"] != nil
	if hasPairedScope || d.w.Validator.Mistakes(e.kind, e.in, e.stored, nil) != nil {
		return true
	}

	if d.clashes == nil {
		d.clashes = d.w.Validator.Clashes(conflict.Stored(d.w.View, d.tx))
	}
	m, err := d.clashes.Note(e.kind.Name, e.stored, nil).Find()
	return m != nil || err != nil
}

func (d *dumper) nameOrID(k *model.Kind, id string) string {
	field := k.Schema.EndpointKey
	if k.FindUniqueField(field) == nil {
		return id
	}

	body, _ := d.tx.Get(k.Name, id) // a missing entity has no name
	name := model.UniqueValue(schema.Peek(body, field), field)
	if _, err := uuid.Parse(name); name == "" || err == nil {
		return id
	}
	return name
}
