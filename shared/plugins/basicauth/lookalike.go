package basicauth

import (
	"crypto/sha1" //nolint:gosec // only for the length of Kong's hashes
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// decK sends Kong's hash of a password as if it were the password. This file refuses that in a single write. A document
// says for itself what its passwords are.

// plainMark carries a write's "_transform: true" from markPlainPassword to checkLookalike.
const plainMark = "$plain$"

const msgLookalike = "has 40 hex digits like Kong's hash of a password, and would become the password: " +
	"import hashes with sluice migrate, or send _transform: true if it is the password itself"

func isSHA1Hash(text string) bool { return len(text) == 2*sha1.Size && isKongHash(text) }

// markPlainPassword consumes the input "_transform: true", which states that the password is not a hash.
func markPlainPassword(in schema.Object) error {
	if in["_transform"] != true && in["_transform"] != "true" { // a form has only text
		return nil
	}

	delete(in, "_transform")
	if password := schema.GetString(in, "password"); isSHA1Hash(password) {
		in["password"] = plainMark + password
	}
	return nil
}

// checkLookalike refuses a new password that may be a hash. One that the credential has already, as its password or as
// its hash, is replaced with the stored value.
func checkLookalike(o schema.Object, op schema.Op, stored schema.Object) error {
	password, isPlain := strings.CutPrefix(schema.GetString(o, "password"), plainMark)
	if !isSHA1Hash(password) {
		return nil
	}

	storedHash := schema.GetString(stored, "password")
	isInDocument := op == schema.Declare || op == schema.DeclareStored
	if isPlain || isInDocument || password == storedHash {
		o["password"] = password
		return nil
	}

	consumerID := schema.GetString(o, "consumer.id")
	if storedHash == "" || consumerID != schema.GetString(stored, "consumer.id") {
		return schema.Violate("password", msgLookalike)
	}
	rest, isUpgraded := cutWrapped(storedHash)
	isStoredHash := isUpgraded && isUpgradeOf(storedHash, rest, password)
	if !isStoredHash && !matchesPassword(storedHash, password, consumerID) {
		return schema.Violate("password", msgLookalike)
	}
	o["password"] = storedHash
	return nil
}
