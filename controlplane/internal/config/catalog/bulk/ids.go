package bulk

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// idNamespace is the UUID namespace that Kong uses, so a document gets the same IDs in both gateways.
var idNamespace = uuid.MustParse("fd02801f-0957-4a15-a55a-c8d9606f30b5")

// idFromName derives an ID from a name within the workspace. IDs in the default workspace match Kong's.
func (r *replacer) idFromName(k *model.Kind, name string) string {
	if k.WorkspaceScoped && r.w.View.Workspace != model.DefaultWorkspace {
		name = r.w.View.Workspace + "\x00" + name
	}
	return deriveID(k, name)
}

// nameForDerivedID returns the string from which Kong derives the ID of a declared entity, or "" if there is
// none. The string is the composite unique key, with references as written in the document, or else the
// entity's name.
//
// given is the entity as written. in is the same entity with references resolved to IDs; it provides
// the parent of a nested entity.
func nameForDerivedID(k *model.Kind, given, in schema.Object) string {
	if len(k.Schema.CacheKey) == 0 {
		name, _ := given[k.Schema.EndpointKey].(string)
		return name
	}

	parts := []string{k.Name, "*"}
	for _, field := range k.Schema.CacheKey {
		f := k.Schema.Field(field)
		v, present := given[field]
		switch text, isText := v.(string); {
		case f.Auto, f.Required && v == nil:
			return ""
		case isText:
			parts = append(parts, text)
		case v != nil:
			parts = append(parts, model.RefID(in, field))
		case !present && !f.Extra: // an explicit null is omitted
			parts = append(parts, "")
		}
	}

	return strings.Join(parts, ":")
}

// deriveID derives an ID from a name, so the same document always yields the same IDs.
func deriveID(k *model.Kind, name string) string {
	return uuids.V5(uuids.V5(idNamespace, []byte(k.Name)), []byte(name)).String()
}

// resolveReference returns the ID of the entity that a reference points to.
func (r *replacer) resolveReference(target *model.Kind, ref any) (id string, ok bool) {
	id, ok = r.resolveDeclared(target, ref)
	if !ok && r.keepsStored() {
		if stored, found := r.resolveRetained(target, ref); found {
			return stored, true
		}
	}
	return id, ok
}

// resolveDeclared resolves a reference among the declared entities.
func (r *replacer) resolveDeclared(target *model.Kind, ref any) (id string, ok bool) {
	n := r.names[target.Name]
	switch ref := ref.(type) {
	case string:
		if id, ok := n.findID(model.CanonicalID(ref)); ok {
			return id, true
		}
		return n.find(target.Schema.EndpointKey, ref)
	case schema.Object:
		if id, given := ref["id"].(string); given {
			return n.findID(model.CanonicalID(id))
		}
		for i := range target.Uniques {
			if value, given := ref[target.Uniques[i].Name].(string); given {
				return n.find(target.Uniques[i].Name, value)
			}
		}
	}

	return "", false
}

func describeReference(target *model.Kind, ref any) (member, value string) {
	if o, ok := ref.(schema.Object); ok {
		for i := range target.Uniques {
			if v, given := o[target.Uniques[i].Name].(string); given {
				return target.Uniques[i].Name, v
			}
		}
		return "id", ""
	}
	name := target.Schema.EndpointKey
	if name == "" {
		name = "id"
	}
	return name, fmt.Sprint(ref)
}

// unnamedID returns an ID for an entity without a name. If the kind has a composite unique key, it
// reuses the ID of the stored entity with that key or derives one from the key. Otherwise it derives
// the ID from the entity's content and the number of earlier identical entities.
func (r *replacer) unnamedID(k *model.Kind, p *pendingEntity, in schema.Object) (string, error) {
	var name string
	if k.Tuple != nil {
		key, err := k.TupleKey(r.w.View.Workspace, in)
		if err != nil {
			return "", err
		}
		if stored, err := r.tx.Lookup(k.TupleIndex, key); err == nil {
			if id := model.CanonicalID(stored); r.names[k.Name].reserve(id) {
				return id, nil
			}
		}

		written := model.CanonicalID(k.ID(p.given))
		if _, err := r.tx.Get(k.Name, written); err != nil && r.isFallbackID(written) {
			if r.names[k.Name].reserve(written) {
				return written, nil
			}
		}

		// An entity that has an ID here is a copy; see wasCopied.
		if name := cmp.Or(written, nameForDerivedID(k, p.given, in)); name != "" {
			id := r.idFromName(k, name)
			if !r.isRetainedID(k, id) && r.names[k.Name].reserve(id) {
				return id, nil
			}
			p.preferredID = id
		}
		name = "tuple\x00" + key
	} else {
		if k.Name == model.Certificates { // a certificate's identity does not depend on its SNIs
			in = maps.Clone(in)
			delete(in, model.FieldSNIs)
		}
		b, err := schema.EncodeJSON(in)
		if err != nil {
			p.err = err
			return "", nil
		}
		name = "body\x00" + string(b)
	}

	key := model.HashOf(k.Name, name)
	for n := r.repeats[key]; ; n++ {
		id := r.idFromName(k, fmt.Sprintf("%s\x00%d", name, n))
		isTaken := (k.Tuple != nil && r.isRetainedID(k, id)) || r.isAnothersID(k, id, in)
		if isTaken {
			continue
		}
		if r.names[k.Name].reserve(id) {
			if n > 0 {
				r.repeats[key] = n + 1
			}
			return id, nil
		}
	}
}
