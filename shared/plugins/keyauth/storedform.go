package keyauth

import (
	"maps"

	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file decides whether an API key is stored plain or hashed. The setting hash_api_keys decides for a new key,
// and a stored key keeps its form. A hash has its own field, so that no release can take it for a key.

const (
	fieldKey         = "key"
	fieldKeyHash     = "key_hash"
	fieldKeyHint     = "key_hint"
	fieldFingerprint = "session_fingerprint"
)

func isHashedKey(o schema.Object) bool { return o[fieldKeyHash] != nil }

func plainKey(o schema.Object) string { return schema.GetString(o, fieldKey) }

// keyHash returns the hash of a credential's key in either form, or "" if it has none.
func keyHash(o schema.Object) string {
	c := Credential{Key: plainKey(o), KeyHash: schema.GetString(o, fieldKeyHash)}
	return c.Hash()
}

// keyHint returns the key_hint of a key, or "" if the key is too short to show a part of it.
func keyHint(key string) string {
	const minHintedLength = 20 // leaves at least 16 characters unknown
	characters := []rune(key)
	if len(characters) < minHintedLength {
		return ""
	}
	return string(characters[len(characters)-hintLength:])
}

// settleKey converts the key in out to the form in which it is stored, plain or hashed. in is the input, and out is
// the result of validating it.
func settleKey(op schema.Op, in, out, stored schema.Object, hashesNew bool) error {
	if !hashesNew && !isHashedKey(in) && !isHashedKey(stored) {
		return nil
	}
	_, keyGiven := in[fieldKey]
	isEdit := op == schema.Update || op == schema.Upsert
	if !isEdit && !keyGiven && !isHashedKey(in) && isHashedKey(stored) {
		out[fieldKey] = nil // a document keeps a generated key
		out[fieldKeyHash] = stored[fieldKeyHash]
	}
	if keyGiven && !isHashedKey(in) {
		delete(out, fieldKeyHash) // a key, even null, replaces the stored hash
	}
	key := plainKey(out)
	hash := keyHash(out)
	repeatsStored := isEdit && in[fieldKeyHash] == stored[fieldKeyHash]
	if isHashedKey(in) && in[fieldKeyHash] != hash && !repeatsStored {
		return schema.Violate(fieldKeyHash, "is not the hash of key; give only one of them")
	}

	delete(out, fieldKeyHash)
	delete(out, fieldKeyHint)
	delete(out, fieldFingerprint)
	hashes := hashesNew
	var earlier schema.Object
	if hash == keyHash(stored) {
		earlier = stored
		hashes = isHashedKey(stored)
	}
	isUnusable := hash == "" || (key != "" && !auth.IsUsableSecret(key))
	staysPlain := !hashes && in[fieldKeyHash] != hash
	if isUnusable || staysPlain {
		return nil
	}
	setHash(out, hash, earlier)
	if key == "" {
		setText(out, fieldKeyHint, schema.GetString(in, fieldKeyHint))
	}
	return nil
}

// setHash replaces a credential's key with its hash. earlier is a version with the same key, or nil; its
// sessions stay valid.
func setHash(o schema.Object, hash string, earlier schema.Object) {
	setText(o, fieldKeyHint, keyHint(plainKey(o)))
	setText(o, fieldKeyHint, schema.GetString(earlier, fieldKeyHint))
	setText(o, fieldFingerprint, schema.GetString(earlier, fieldFingerprint))
	if key := plainKey(earlier); key != "" {
		plain := Credential{ID: schema.GetString(earlier, "id"), Key: key}
		o[fieldFingerprint] = plain.Fingerprint()
	}
	o[fieldKey] = nil
	o[fieldKeyHash] = hash
}

func setText(o schema.Object, field, text string) {
	if text != "" {
		o[field] = text
	}
}

// hashedForm returns a copy of a stored credential with its plain key hashed, or nil if it has no usable one.
func hashedForm(stored schema.Object) schema.Object {
	if !auth.IsUsableSecret(plainKey(stored)) {
		return nil
	}
	o := maps.Clone(stored)
	setHash(o, keyHash(stored), stored)
	return o
}
