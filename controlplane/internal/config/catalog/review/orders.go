package review

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxNamesInWarning bounds the names in a warning, which is sent as a header. The note has all.
const maxNamesInWarning = 10

// orderChanges collects what decides the certificate orders that follow a change. Only the default workspace counts.
type orderChanges struct {
	// before and after hold the changed plugins that order certificates, by name.
	before, after map[string]schema.Object
	// exists tells whether a changed entity that may hold a certificate remains, by the hash of its kind and key.
	exists      map[model.Hash]bool
	isMigration bool
}

func newOrderChanges() orderChanges {
	return orderChanges{before: map[string]schema.Object{}, after: map[string]schema.Object{}, exists: map[model.Hash]bool{}}
}

// NoteMigration tells the reviewer that the change is a migration from Kong.
func (r *Reviewer) NoteMigration() { r.orders.isMigration = true }

// certificateKey returns the unique field of a kind whose entities decide whether a name needs an order, or "".
func certificateKey(k *model.Kind) string {
	switch {
	case k.Name == model.SNIs:
		return "name"
	case k.Declared.Traits.Certificate != nil:
		return "key"
	}
	return ""
}

func (r *Reviewer) noteOrderChange(kind string, before, after []byte) {
	k := r.view.Kinds.ByName[kind]
	if k == nil {
		return
	}
	if k.Name == model.Plugins {
		r.addIssuer(r.orders.before, k, before)
		r.addIssuer(r.orders.after, k, after)
		return
	}

	field := certificateKey(k)
	if field == "" {
		return
	}
	if key, ok := defaultWorkspaceField(k, before, field); ok {
		hash := model.HashOf(kind, key)
		if _, isNoted := r.orders.exists[hash]; !isNoted { // another entity may have taken the key
			r.orders.exists[hash] = false
		}
	}
	if key, ok := defaultWorkspaceField(k, after, field); ok {
		r.orders.exists[model.HashOf(kind, key)] = true
	}
}

// defaultWorkspaceField returns a field of an entity. ok is false if the entity is absent or in another workspace.
func defaultWorkspaceField(k *model.Kind, body []byte, field string) (value string, ok bool) {
	if body == nil {
		return "", false
	}
	o := schema.Peek(body, field, schema.WorkspaceID)
	return schema.GetString(o, field), k.Workspace(o) == model.DefaultWorkspace
}

func (r *Reviewer) addIssuer(issuers map[string]schema.Object, k *model.Kind, body []byte) {
	name, ok := defaultWorkspaceField(k, body, "name")
	if !ok {
		return
	}
	if p := r.view.Kinds.Bundled.ByName(name); p != nil && p.Traits.CertificateOrders != nil {
		issuers[strings.Clone(name)], _ = k.Schema.Decode(slices.Clone(body)) // it has been validated
	}
}

// reviewOrders names the certificate orders that the change starts.
func (r *Reviewer) reviewOrders(ctx context.Context) error {
	if len(r.orders.after) == 0 {
		return nil
	}

	return r.view.Read(ctx, func(tx store.Tx) (failure error) {
		exists := func(kind, key string) bool {
			found, err := r.existsAfter(tx, r.view.Kinds.ByName[kind], key)
			failure = cmp.Or(failure, err)
			return found
		}

		for _, name := range slices.Sorted(maps.Keys(r.orders.after)) {
			after := r.orders.after[name]
			s := newSubject(r.view.Kinds.ByName[model.Plugins], schema.GetString(after, "id"), after)
			traits := &r.view.Kinds.Bundled.ByName(name).Traits
			for _, orders := range traits.OrdersOf(r.orders.before[name], after, r.orders.isMigration, exists) {
				r.warnOfOrders(s, orders.Text, orders.Names)
			}
		}
		return failure
	})
}

// existsAfter reports whether an entity with a certificateKey exists after the change. k may be nil.
func (r *Reviewer) existsAfter(tx store.Tx, k *model.Kind, key string) (bool, error) {
	if k == nil {
		return false, nil
	}
	if exists, isChanged := r.orders.exists[model.HashOf(k.Name, key)]; isChanged {
		return exists, nil
	}

	view := r.view.In(model.DefaultWorkspace)
	id, err := view.LookupIDByField(tx, k, certificateKey(k), key)
	if err == nil {
		_, err = view.Find(tx, k, query.Key{ID: id}, query.Scope{})
	}
	if errors.Is(err, reject.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (r *Reviewer) warnOfOrders(s subject, text string, names []string) {
	r.note(s, text+": "+strings.Join(names, ", "))

	shown := strings.Join(names[:min(len(names), maxNamesInWarning)], ", ")
	if more := len(names) - maxNamesInWarning; more > 0 {
		shown += fmt.Sprintf(" and %d more", more)
	}
	r.warnings.addOfSort(text, s.warning(text+": "+shown))
}
