package bulk

import (
	"cmp"
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// aliasField is the nameIndex field for the declared ID of an entity that is assigned a different ID.
const aliasField = "\x00alias"

// matcher gives the declared entities of one kind their IDs.
type matcher struct {
	*replacer

	k        *model.Kind
	index    *nameIndex
	entities EntitySource
	// left is the number of entities without an ID.
	left int
}

// assignIDs gives each entity the first of these IDs: the declared one, the stored one for its custom_id, for
// its name or for its natural key, or one derived from its name. Each rule sees all entities before the
// next, so their order does not matter. The rest get theirs in resolveEntity.
func (r *replacer) assignIDs(ctx context.Context, k *model.Kind, entities EntitySource) error {
	m := &matcher{replacer: r, k: k, index: newNameIndex(entities.Len(k.Name)), entities: entities, left: entities.Len(k.Name)}
	r.names[k.Name] = m.index
	if err := m.assign(ctx, m.declaredID); err != nil {
		return err
	}
	if k.Name == model.Consumers && len(r.selected[k]) > 0 {
		if err := m.assign(ctx, m.customerID); err != nil {
			return err
		}
	}
	if err := m.assign(ctx, m.storedID); err != nil {
		return err
	}
	if err := m.assignByNaturalKey(ctx); err != nil {
		return err
	}
	return m.assign(ctx, m.derivedID)
}

// eachUnassigned calls fn with some fields of each entity that has no ID yet.
func (m *matcher) eachUnassigned(ctx context.Context, fields []string, fn func(i int, in schema.Object)) error {
	if m.left == 0 {
		return nil
	}
	return m.entities.Each(m.k.Name, func(i int, entity []byte) error {
		if m.index.id(i) == "" {
			fn(i, schema.Peek(entity, fields...))
		}
		return ctx.Err()
	})
}

// assign applies a rule, which gets an entity's unique fields and returns its ID or "".
func (m *matcher) assign(ctx context.Context, rule func(i int, in schema.Object) string) error {
	fields := []string{m.k.PK}
	for _, u := range m.k.Uniques {
		fields = append(fields, u.Name)
	}

	if m.k.Name == model.Certificates && m.isMerge {
		fields = append(fields, model.FieldSNIs)
	}

	return m.eachUnassigned(ctx, fields, func(i int, in schema.Object) {
		id := rule(i, in)
		if id == "" {
			return
		}

		m.left--
		m.index.setID(i, id)
		if written := model.CanonicalID(m.k.ID(in)); written != "" && written != id {
			m.index.set(aliasField, written, i)
		}

		for _, u := range m.k.Uniques {
			if value := schema.GetString(in, u.Name); value != "" {
				m.index.set(u.Name, value, i)
			}
		}
	})
}

func (m *matcher) declaredID(i int, in schema.Object) string {
	id := model.CanonicalID(m.k.ID(in))
	switch {
	case id == "":
		return ""
	case m.inventedIDs[id] && m.keepsStored() && !m.isMerge:
		return ""
	case m.sync != nil && (m.isElsewhere(id) || m.wasCopied(id)):
		if len(m.copiedIDs) == 0 {
			m.warnings.Add(originAt(m.k, i), "id: these IDs are from another workspace, so this entity and others like it get their own")
		}
		m.copiedIDs[id] = true
		return ""
	case in[model.FieldSNIs] != nil:
		m.listsSNIs[id] = true
	case m.isFallbackID(id) && !m.inventedIDs[id] && !m.isHere(id):
		return ""
	}
	return id
}

// isHere reports whether an entity of this workspace has an ID.
func (m *matcher) isHere(id string) bool {
	_, err := m.tx.Get(m.k.Name, id)
	return err == nil && !m.isElsewhere(id)
}

// isElsewhere reports whether an entity of another workspace has an ID.
func (m *matcher) isElsewhere(id string) bool {
	body, err := m.tx.Get(m.k.Name, id)
	return err == nil && !m.k.InWorkspace(schema.Peek(body, schema.WorkspaceID), m.w.View.Workspace)
}

// wasCopied reports whether the scope has a copy of an entity, even if the original is gone.
func (m *matcher) wasCopied(id string) bool {
	return !m.selected[m.k][id] && m.selected[m.k][m.idFromName(m.k, id)]
}

func (m *matcher) storedID(_ int, in schema.Object) string {
	if m.k.HoldsAPIKeys() {
		return m.storedKeyID(in)
	}
	for _, u := range m.k.Uniques {
		value := schema.GetString(in, u.Name)
		if value == "" {
			continue
		}
		stored, err := m.tx.Lookup(u.Index, u.Key(m.w.View.Workspace, value))
		if err == nil && !m.index.hasID(model.CanonicalID(stored)) && !m.isOtherCustomer(stored, in) {
			return model.CanonicalID(stored)
		}
		if u.Name == m.k.Schema.EndpointKey {
			break // no other unique value identifies an entity that has a name
		}
	}
	return ""
}

func (m *matcher) derivedID(_ int, in schema.Object) string {
	written := model.CanonicalID(m.k.ID(in))
	name := schema.GetString(in, m.k.Schema.EndpointKey)
	isAnothers := func(id string) bool { return !m.copiedIDs[written] && m.isAnothersID(m.k, id, in) }
	isProposed := m.inventedIDs[written] || (m.isFallbackID(written) && m.k.Tuple == nil)
	switch {
	case isProposed && !m.index.hasID(written) && !m.isElsewhere(written) && !isAnothers(written):
		return written
	case m.k.Tuple != nil:
		return ""
	case name != "" && written == "":
		return m.unusedID(m.k, cmp.Or(nameForDerivedID(m.k, in, in), name), isAnothers)
	case written != "":
		return m.unusedID(m.k, written, isAnothers)
	}
	return ""
}

// checkCopy rejects an entity that depends on an ID that the copy of another workspace could not keep.
func (r *replacer) checkCopy(k *model.Kind, p *pendingEntity) (err error) {
	if len(r.copiedIDs) == 0 {
		return nil
	}
	consumer := cmp.Or(model.RefID(p.given, model.FieldConsumer), schema.GetString(p.given, model.FieldConsumer))
	if r.copiedIDs[model.CanonicalID(consumer)] && hasHashSaltedWithID(k, p.given, false) {
		return schema.Violate(k.Declared.Traits.Password.Field,
			"this hash works only with the consumer's id, which another workspace has; write the password itself")
	}
	eachID(p.out["config"], func(id string) {
		if r.copiedIDs[id] {
			err = schema.Violate("config", "refers to "+id+", which is in another workspace; refer to its copy by name")
		}
	})
	return err
}

// storedKeyID is storedID for an API key.
func (m *matcher) storedKeyID(in schema.Object) string {
	id, err := m.keys.FindOther(m.tx, m.k, m.w.View.Workspace, "", in)
	if err != nil || m.index.hasID(model.CanonicalID(id)) {
		return ""
	}
	return model.CanonicalID(id)
}
