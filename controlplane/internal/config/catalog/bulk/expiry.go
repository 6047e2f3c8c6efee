package bulk

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/consumerdata"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A ttl in a document counts from the first time that the entity was declared. Later loads can only shorten the time left.
// The store remembers that expiry until a document gives the entity no expiry, or lacks it after minExpiryMemory.

// minExpiryMemory keeps a wrong file, or a dump without the expired entity, from erasing the memory.
const minExpiryMemory = 366 * 24 * time.Hour

// keepExpiry replaces the ttl of in with the expiry that the entity already has or had, unless the ttl ends sooner.
func (r *replacer) keepExpiry(k *model.Kind, p *pendingEntity, in schema.Object) error {
	if !k.Schema.TTL || validate.TTL(k, in) != nil {
		return nil
	}
	if in[schema.ExpiresAt] != nil {
		delete(in, "ttl")
	}
	if r.isMigration { // the source gateway counts its ttl down
		return nil
	}

	identity := k.Identity(in)
	p.expiryID = consumerdata.ExpiryID(r.w.View.Workspace, k.Name, cmp.Or(identity, p.id))
	remembered, err := consumerdata.ReadExpiry(r.tx, p.expiryID)
	if err != nil {
		return err
	}
	p.remembered = remembered

	seconds, _ := in["ttl"].(int64)
	p.hasTTL = seconds > 0
	if !p.hasTTL {
		return nil
	}

	earlier := schema.Object{}
	if remembered != nil {
		earlier[schema.ExpiresAt] = remembered.At
	}
	isSameCredential := identity == "" || identity == k.Identity(p.stored) // and not a new key under the old ID
	if isSameCredential && p.stored[schema.ExpiresAt] != nil {
		earlier = p.stored
	}

	at, expires := schema.Expiry(earlier)
	if expires && at.Sub(r.w.View.Now()) <= time.Duration(seconds)*time.Second {
		delete(in, "ttl")
		in[schema.ExpiresAt] = earlier[schema.ExpiresAt]
	}
	return nil
}

// rememberExpiry saves when a valid entity that has or had a ttl ends, or forgets that if it no longer expires.
func (r *replacer) rememberExpiry(k *model.Kind, p *pendingEntity) error {
	isRepeated := r.expiries[p.expiryID]
	if !p.hasTTL && (p.remembered == nil || isRepeated) {
		return nil
	}

	r.expiries[p.expiryID] = true
	if !p.hasTTL && p.out[schema.ExpiresAt] == nil {
		return r.tx.DeleteLocal(consumerdata.KindExpiries, p.expiryID)
	}

	e := consumerdata.Expiry{Kind: k.Name, Tags: r.selection.Tags}
	switch at := p.out[schema.ExpiresAt].(type) {
	case int64:
		e.At = float64(at)
	case float64:
		e.At = at
	default:
		return nil // its plugin has lifted the expiry
	}

	if old := p.remembered; old != nil && old.At == e.At && slices.Equal(old.Tags, e.Tags) {
		return nil
	}
	return e.Save(r.tx, p.expiryID)
}

// forgetExpiries deletes the old expiries in the document's scope whose entities it no longer has.
func (r *replacer) forgetExpiries() error {
	if r.isMerge || r.isMigration {
		return nil
	}
	oldest := float64(r.w.View.Now().Add(-minExpiryMemory).Unix())
	return consumerdata.ForgetExpiries(r.tx, r.w.View.Workspace, func(id string, e *consumerdata.Expiry) bool {
		k := r.kinds.ByName[e.Kind]
		if e.At > oldest || r.expiries[id] || k == nil || r.skips(k, nil) {
			return false
		}
		if len(r.selection.Tags) == 0 && r.selection.looksUp() {
			return len(e.Tags) == 0 // the others may be from the files of the shared entities
		}
		return !slices.ContainsFunc(r.selection.Tags, func(tag string) bool { return !slices.Contains(e.Tags, tag) })
	})
}
