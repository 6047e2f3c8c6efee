package bulk

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file keeps a consumer ID from passing to another customer, who would inherit its attached entities and counters.

// customerID returns the ID of the selected consumer that has a declared one's custom_id.
func (m *matcher) customerID(_ int, in schema.Object) string {
	id := m.selectedWith(m.k, model.FieldCustomID, in)
	if m.index.hasID(id) {
		return ""
	}
	return id
}

// isOtherCustomer reports whether a stored consumer shares only its name with one of a dump: both their IDs
// and their custom_ids differ.
func (m *matcher) isOtherCustomer(storedID string, in schema.Object) bool {
	if m.k.Name != model.Consumers || in[model.FieldCustomID] == nil || !m.isFallbackID(model.CanonicalID(m.k.ID(in))) {
		return false
	}
	stored, _ := m.k.Load(m.tx, storedID) // it was just looked up
	return stored[model.FieldCustomID] != nil && stored[model.FieldCustomID] != in[model.FieldCustomID]
}

// selectedWith returns the ID of the selected entity that has the same value in a unique field as in, or "".
func (r *replacer) selectedWith(k *model.Kind, field string, in schema.Object) string {
	value := model.UniqueValue(in, field)
	if value == "" {
		return ""
	}
	id, err := r.w.View.LookupIDByField(r.tx, k, field, value)
	if err != nil || !r.selected[k][id] {
		return ""
	}
	return model.CanonicalID(id)
}

// checkCustomer refuses a consumer that has the custom_id of one stored consumer and the username of a second,
// if the document deletes the second. The document could mean either of them.
func (r *replacer) checkCustomer(k *model.Kind, p *pendingEntity) error {
	if k.Name != model.Consumers || p.stored == nil || statesID(k, p) {
		return nil
	}
	namesake := r.selectedWith(k, model.FieldUsername, p.given)
	if namesake == "" || r.names[k.Name].hasID(namesake) {
		return nil
	}
	return schema.Violate("id", fmt.Sprintf("custom_id is that of %s, but username that of %s; give the id of the one that stays",
		r.describe(k, p.id), r.describe(k, namesake)))
}

// statesID reports whether an entity has the ID that the document gives it.
func statesID(k *model.Kind, p *pendingEntity) bool { return model.CanonicalID(k.ID(p.given)) == p.id }

// isAnothersID reports whether the ID derived for a new entity belongs to another entity: a stored entity
// that was renamed, or a deleted consumer that was another customer.
func (r *replacer) isAnothersID(k *model.Kind, id string, in schema.Object) bool {
	if r.isSoleFile || len(k.Referrers) == 0 {
		return false
	}
	body, err := r.tx.Get(k.Name, id)
	if k.Name == model.Consumers {
		return err == nil || consumerdata.WasAnothers(r.tx, id, in)
	}
	name := uniqueName(k, in)
	return err == nil && name != "" && !strings.EqualFold(name, uniqueName(k, schema.Peek(body, "name")))
}

// merge writes the staged entities, and retires the IDs and records the names of the consumers that this deletes.
func (r *replacer) merge(kinds []string, changed func(kind, id string, before, after []byte) error) error {
	scope, err := r.mergeScope(kinds)
	if err != nil {
		return err
	}

	var retirement consumerdata.Retirement
	var names consumerdata.DeletedNames
	err = r.tx.Merge(scope, r.keepUndeclared, func(kind, id string, before, after []byte) error {
		if slices.Contains(r.migrationRecords, model.Ref{Kind: kind, ID: id}) {
			return nil
		}
		if kind == model.Consumers && after == nil {
			names.Add(before)
			if !r.isSoleFile {
				retirement.Add(before)
			}
		}
		return changed(kind, id, before, after)
	})
	if err != nil {
		return err
	}
	return errors.Join(retirement.Save(r.tx), names.Save(r.tx))
}
