package history

import (
	"context"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// Values of Change.Operation.
const (
	Created = "create"
	Updated = "update"
	Deleted = "delete"
)

// Change describes an actual or previewed change to an entity.
type Change struct {
	Operation string
	Kind, ID  string
	// Name is the entity's display name, or "".
	Name string
	// Workspace is the workspace ID, or "" for the default workspace.
	Workspace string
	// References lists what the entity refers to, or did when it was deleted.
	References []Reference
	// Fields lists the changed fields by path. For a created or deleted entity it lists all fields that
	// are set.
	Fields []Field
}

// Paths returns the paths of c.Fields.
func (c Change) Paths() []string {
	paths := make([]string, len(c.Fields))
	for i, f := range c.Fields {
		paths[i] = f.Path
	}
	return paths
}

// Field is a field that changed. Secrets are masked.
type Field struct {
	Path          string
	Before, After any
	// Secret means that the values are masked.
	Secret bool
	// References lists the IDs in Before and After. Their Kind is "" if the schema does not declare one.
	References []Reference
}

// ignoredFields are bookkeeping fields that diffs omit.
var ignoredFields = []string{"updated_at", "created_at", "id", schema.WorkspaceID}

// Changes returns the changes of a revision, ordered by kind and ID. workspace filters as in List.
func (h *History) Changes(ctx context.Context, n uint64, workspace *string) (out []Change, r Revision, err error) {
	err = h.readChangeSet(ctx, n, func(_ store.Tx, c *store.ChangeSet) error {
		changes, found := h.filterChanges(c, workspace)
		if !found {
			return ErrFutureRevision // the revision is not visible in this workspace
		}

		r = h.summarize(c, changes)
		differ := h.within(c.Changes)
		for i := range changes {
			change := &changes[i]
			before := change.Before
			entry := differ.diffEntity(change.Kind, change.ID, before, change.Body)
			if !c.Reversible && change.Op == store.Put {
				entry.Operation = "" // without the previous body, a create cannot be distinguished from an update
			}
			out = append(out, entry)
		}
		return nil
	})

	return out, r, err
}

// Compare returns the diffs of changes that have both bodies, such as those of a bulk.Preview.
func (h *History) Compare(changes []store.Change) []Change {
	out := make([]Change, len(changes))
	differ := h.within(changes)
	for i := range changes {
		c := &changes[i]
		out[i] = differ.diffEntity(c.Kind, c.ID, c.Before, c.Body)
	}
	return out
}

// within returns a History that masks the entities of one revision.
func (h *History) within(changes []store.Change) *History {
	o := h.o
	if o.MaskOf != nil {
		o.Mask = o.MaskOf(changes)
	}
	return &History{o: o}
}

// diffEntity compares two bodies of an entity; nil means absent.
func (h *History) diffEntity(kind, id string, before, after []byte) Change {
	c := Change{Operation: Updated, Kind: kind, ID: id}
	old := h.decodeBody(kind, before)
	updated := h.decodeBody(kind, after)
	shown := updated
	switch {
	case before == nil:
		c.Operation = Created
	case after == nil:
		c.Operation = Deleted
		shown = old
	}

	c.Name = h.nameOf(kind, shown)
	c.References = h.referencesOf(kind, shown)
	c.Workspace, _ = shown[schema.WorkspaceID].(string)
	d := differ{}
	maskedOld, _ := h.o.Mask(kind, old)
	maskedNew, _ := h.o.Mask(kind, updated)
	d.diffObjects("", old, updated, maskedOld, maskedNew)
	c.Fields = d.fields

	if def := h.o.Kinds.ByKind(kind); def != nil {
		c.Fields = slices.DeleteFunc(c.Fields, func(changed Field) bool {
			f := def.Schema.Field(changed.Path)
			return f != nil && f.Hidden
		})
		for i := range c.Fields {
			c.Fields[i].findReferences(def.Schema)
		}
	}
	return c
}

// decodeBody decodes a body. It returns nil if the body is absent or invalid.
func (h *History) decodeBody(kind string, body []byte) schema.Object {
	if body == nil {
		return nil
	}
	decode := schema.DecodeObject
	if def := h.o.Kinds.ByKind(kind); def != nil {
		decode = def.Schema.Decode
	}
	o, err := decode(body)
	if err != nil {
		return nil
	}
	return o
}

// nameOf returns the display name of an entity, skipping secret fields.
func (h *History) nameOf(kind string, o schema.Object) string {
	for _, field := range []string{"name", "username", "target", "prefix", "custom_id", "group"} {
		if name, ok := o[field].(string); ok && name != "" {
			if _, secrets := h.o.Mask(kind, schema.Object{field: name, "tags": o["tags"]}); !slices.Contains(secrets, field) {
				return name
			}
		}
	}
	return ""
}

// differ collects the fields in which two objects differ. The reported values come from masked copies.
type differ struct{ fields []Field }

func (d *differ) diffObjects(path string, old, updated, maskedOld, maskedNew schema.Object) {
	names := map[string]bool{}
	for name := range old {
		names[name] = true
	}

	for name := range updated {
		names[name] = true
	}

	list := make([]string, 0, len(names))
	for name := range names {
		if path != "" || !slices.Contains(ignoredFields, name) {
			list = append(list, name)
		}
	}

	slices.Sort(list)
	for _, name := range list {
		at := name
		if path != "" {
			at = path + "." + name
		}
		d.diffValues(at, old[name], updated[name], maskedOld[name], maskedNew[name])
	}
}

func (d *differ) diffValues(path string, old, updated, maskedOld, maskedNew any) {
	if equalJSON(old, updated) {
		return
	}
	a, oldIsObject := old.(schema.Object)
	b, newIsObject := updated.(schema.Object)
	shownA, _ := maskedOld.(schema.Object)
	shownB, _ := maskedNew.(schema.Object)
	oldIsObjectOrNil := oldIsObject || old == nil
	newIsObjectOrNil := newIsObject || updated == nil
	hasSecretKeys := shownA[mask.Placeholder] != nil || shownB[mask.Placeholder] != nil
	if oldIsObjectOrNil && newIsObjectOrNil && !hasSecretKeys {
		d.diffObjects(path, a, b, shownA, shownB)
		return
	}
	d.fields = append(d.fields, Field{Path: path, Before: maskedOld, After: maskedNew, Secret: !equalJSON(old, maskedOld) || !equalJSON(updated, maskedNew)})
}

func equalJSON(a, b any) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	x, errX := schema.EncodeJSON(a)
	y, errY := schema.EncodeJSON(b)
	return errX == nil && errY == nil && string(x) == string(y)
}
