package basicauth

import (
	"crypto/sha1" //nolint:gosec // only for the length of Kong's hashes
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// decK sends Kong's hash of a password as if it were the password. This file refuses a new password of that form,
// unless the write says which of the two it is.

// UnstatedMark is the prefix of such a password in a declarative config that does not say so.
const UnstatedMark = "$unstated$"

// plainMark carries a write's "_transform: true" from markPlainPassword to checkLookalike.
const plainMark = "$plain$"

const (
	msgLookalike = "has 40 hex digits like Kong's hash of a password, and would become the password: " +
		"import hashes with sluice migrate, or send _transform: true if it is the password itself"
	msgUnstated = "has 40 hex digits, so it may be a password or Kong's hash of one: " +
		"add _transform: true to each file if they have plain passwords, or _transform: false if they have hashes"
)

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
	password, isUnstated := strings.CutPrefix(password, UnstatedMark)
	if !isSHA1Hash(password) {
		return nil
	}

	isInDocument := op == schema.Declare || op == schema.DeclareStored
	isStated := isPlain || (isInDocument && !isUnstated)
	switch {
	case isStated, !isUnstated && password == stored["password"]:
		o["password"] = password
	case isKnownTo(stored, password, schema.GetString(o, "consumer.id")):
		o["password"] = stored["password"]
	case isUnstated:
		return schema.Violate("password", msgUnstated)
	default:
		return schema.Violate("password", msgLookalike)
	}
	return nil
}

// isKnownTo reports whether a text is the password or Kong's hash of a consumer's stored credential, which may be nil.
func isKnownTo(stored schema.Object, text, consumerID string) bool {
	storedHash := schema.GetString(stored, "password")
	if storedHash == "" || consumerID != schema.GetString(stored, "consumer.id") {
		return false
	}

	rest, isUpgraded := cutWrapped(storedHash)
	isStoredHash := text == storedHash || (isUpgraded && isUpgradeOf(storedHash, rest, text))
	return isStoredHash || matchesPassword(storedHash, text, consumerID)
}
