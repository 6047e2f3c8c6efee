package bulk

import (
	"context"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/shared/schema"
)

type startupKey struct{}

// ForStartupFile returns a context in which a credential that admits nobody is only a warning, because it must not stop
// a gateway.
func ForStartupFile(ctx context.Context) context.Context {
	return context.WithValue(ctx, startupKey{}, true)
}

// IsStartupFile reports whether a context comes from ForStartupFile.
func IsStartupFile(ctx context.Context) bool { return ctx.Value(startupKey{}) != nil }

// checkCredential rejects an unusable credential. It only warns for an empty one in a startup file, for one that is already stored
// that way, and for an exported credential that cannot displace a working one.
func (r *replacer) checkCredential(k *model.Kind, p *pendingEntity) error {
	path, why := k.UnusableField(p.in, p.out)
	if path == "" {
		return nil
	}
	unchanged := p.stored != nil && !k.IsHashedKey(p.stored) && schema.Get(p.stored, path) == schema.Get(p.out, path)
	exported := p.stored == nil && r.op == schema.DeclareStored && p.given[k.PK] != nil && !r.mayDelete(k)
	if r.isMigration && why == model.MsgSecretReference {
		exported = false // the source gateway may have resolved the vault reference
	}
	isHarmlessAtStart := r.isStartupFile && why != model.MsgSecretReference
	if !unchanged && !exported && !isHarmlessAtStart {
		return schema.Violate(path, why)
	}
	r.warnings.Add(originAt(k, p.index), "%s: this credential does not work as intended: %s", path, why)
	return nil
}

// mayDelete reports whether the document's scope has a stored entity of a kind.
func (r *replacer) mayDelete(k *model.Kind) bool {
	if r.keepsStored() {
		return len(r.selected[k]) > 0
	}
	if found, known := r.hasStored[k]; known {
		return found
	}
	found := false
	err := k.ListCandidates(r.tx, r.w.View.Workspace, func(_ string, body []byte) bool {
		found = k.InWorkspace(schema.Peek(body, schema.WorkspaceID), r.w.View.Workspace)
		return !found
	})
	r.hasStored[k] = found || err != nil
	return r.hasStored[k]
}

// hasHashSaltedWithID reports whether a declared password is a hash that works only with its consumer's ID.
// stored means that the entity is in stored form.
func hasHashSaltedWithID(k *model.Kind, in schema.Object, stored bool) bool {
	password := k.Declared.Traits.Password
	return password.NeedsConsumerID != nil && password.NeedsConsumerID(schema.GetString(in, password.Field), stored)
}

// checkHeaderFields rejects a new value that cannot be sent in a header. For an export, a migration or a startup file, it only warns.
func (r *replacer) checkHeaderFields(k *model.Kind, p *pendingEntity) error {
	field := k.NewUnsendableField(p.out, p.stored)
	if field == "" {
		return nil
	}
	isExported := r.op == schema.DeclareStored || r.isMigration
	if !isExported && !r.isStartupFile {
		return schema.Violate(field, model.MsgControlCharacter)
	}
	r.warnings.Add(originAt(k, p.index), "%s has a control character, so upstreams get it percent-encoded", field)
	return nil
}

// warnOfUnseenKey reports a key that a document generates, because no response can show it.
func (r *replacer) warnOfUnseenKey(k *model.Kind, p *pendingEntity) {
	if k.IsHashedKey(p.out) && p.given[k.KeyField] == nil && !k.IsHashedKey(p.given) && !k.IsHashedKey(p.stored) {
		r.warnings.Add(originAt(k, p.index),
			"%s: no client can use this credential: hash_api_keys is on, so a generated key cannot be read; give a value", k.KeyField)
	}
}
