package model

import (
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Reasons for which a credential cannot be used.
const (
	msgEmptySecret      = "is empty, as from an empty variable; give it a value"
	MsgSecretReference  = `vault references are not resolved in credentials; give the value, in a file as ${{ env "DECK_NAME" }}`
	MsgControlCharacter = "has a control character, such as a line break, and cannot be sent in a header"
)

// ProofField returns the path of the field against which a client's proof is checked, or "" if the
// entity is not a credential.
func (k *Kind) ProofField(o schema.Object) string {
	if k.Name == Plugins {
		return k.DeclaredPlugin(o).Traits.Proof
	}
	if proof := k.Declared.Traits.Proof; proof != nil {
		return proof(o)
	}
	return k.customSecretField()
}

// customSecretField returns the first generated text of a custom plugin's credential, or "".
func (k *Kind) customSecretField() string {
	owner := k.Schema.Field(FieldConsumer)
	if owner == nil || owner.Reference != Consumers {
		return ""
	}
	for i := range k.Schema.Fields {
		if f := &k.Schema.Fields[i]; f.Auto && f.Type == schema.String && f.Name != k.PK && !f.Referenceable {
			return f.Name
		}
	}
	return ""
}

// UnusableField returns the field of a credential's input that no client can use, and why. out is the stored form.
func (k *Kind) UnusableField(in, out schema.Object) (path, why string) {
	proof := k.ProofField(out)
	if proof == "" || k.IsHashedKey(out) {
		return "", ""
	}
	for _, path := range []string{proof, k.Schema.EndpointKey} {
		if strings.Contains(schema.GetString(in, path), "{vault://") {
			return path, MsgSecretReference
		}
		field := k.Schema.Field(path)
		isNeeded := path == proof || (field != nil && field.Auto)
		if v, given := in[path]; given && v == nil && isNeeded {
			return path, msgEmptySecret
		}
	}
	return "", ""
}

// NewUnsendableField returns a field of out whose value no header can have, unless stored has that value too.
func (k *Kind) NewUnsendableField(out, stored schema.Object) string {
	for _, field := range k.Declared.Traits.HeaderFields {
		value := schema.GetString(out, field)
		if !httpguts.ValidHeaderFieldValue(value) && value != schema.GetString(stored, field) {
			return field
		}
	}
	return ""
}

// HoldsAPIKeys reports whether the kind stores API keys. It is false for a custom plugin's version of such a kind
// that has no field for the hash.
func (k *Kind) HoldsAPIKeys() bool { return k.KeyField != "" }

// IsHashedKey reports whether a credential has its API key only as a hash.
func (k *Kind) IsHashedKey(o schema.Object) bool { return k.HoldsAPIKeys() && o[k.KeyHashField] != nil }

// PlainKey returns "" for a hashed key, and for other kinds.
func (k *Kind) PlainKey(o schema.Object) string {
	if !k.HoldsAPIKeys() {
		return ""
	}
	return schema.GetString(o, k.KeyField)
}

// KeyHash returns the hash of a credential's key in either form, or "" if it has none.
func (k *Kind) KeyHash(o schema.Object) string {
	if !k.HoldsAPIKeys() {
		return ""
	}
	return k.Declared.Traits.APIKey.Hash(o)
}

// HashedForm returns a copy of a stored credential with its plain key hashed, or nil if it has no usable one.
func (k *Kind) HashedForm(stored schema.Object) schema.Object {
	if !k.HoldsAPIKeys() {
		return nil
	}
	return k.Declared.Traits.APIKey.Hashed(stored)
}

// Identity returns an entity's endpoint key, in a form that hashing does not change.
func (k *Kind) Identity(o schema.Object) string {
	if k.HoldsAPIKeys() {
		return k.KeyHash(o)
	}
	return UniqueValue(o, k.Schema.EndpointKey)
}
