package basicauth

import (
	"errors"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// KongMark is the prefix that marks a password in a declarative config as either of Kong's hashes. Without
// it, passwords are treated as plaintext unless the whole config is marked as already transformed.
const KongMark = "$kong-sha1$"

// hashCache caches on the control plane which password matches which hash, so that reloading the same
// declarative config is fast.
var hashCache = sync.OnceValue(newPasswordCache)

// hashPasswordField replaces the plaintext password in o with its hash. It keeps a value that already
// is a hash or equals the stored value, so that a dump can be loaded again. Passwords from a
// declarative config get Kong's cheap SHA-1 hash first and are upgraded later, because there may be
// thousands of them.
func hashPasswordField(o schema.Object, op schema.Op, stored schema.Object) error {
	if err := checkLookalike(o, op, stored); err != nil {
		return err
	}

	password, _ := o["password"].(string)
	consumer, _ := o["consumer"].(schema.Object)
	consumerID, _ := consumer["id"].(string)
	storedHash, _ := stored["password"].(string)
	old, _ := stored["consumer"].(schema.Object)
	sameConsumer := storedHash != "" && old["id"] == consumerID

	if password == storedHash && storedHash != "" {
		if op == schema.Update && !sameConsumer && !strings.HasPrefix(storedHash, argonPrefix) {
			// Kong's hash is salted with the consumer ID, so the password would stop matching.
			return errors.New("all or none of these fields must be set: 'password', 'consumer.id'")
		}
		return nil
	}

	alreadyHashed, err := isHash(password)
	if err != nil {
		return schema.Violate("password", err.Error())
	}
	kongHash, marked := strings.CutPrefix(password, KongMark)
	marked = marked && isKongHash(kongHash)

	switch {
	case alreadyHashed:
	case op == schema.DeclareStored && isKongHash(password), marked:
		if marked {
			password = kongHash
		}
		o["password"] = password
		if rest, wrapped := cutWrapped(storedHash); wrapped && sameConsumer && isUpgradeOf(storedHash, rest, password) {
			o["password"] = storedHash
		}
	case op == schema.DeclareStored:
		return schema.Violate("password", "expected a hash, because the document is marked as already transformed")
	case op == schema.Declare:
		o["password"] = kongHashOf(password, consumerID)
		if sameConsumer && matchesPassword(storedHash, password, consumerID) {
			o["password"] = storedHash
		}
	case sameConsumer && strings.HasPrefix(storedHash, argonPrefix) && matchesPassword(storedHash, password, consumerID):
		o["password"] = storedHash // keep the stored hash, so that writing the same password again changes nothing
	default:
		o["password"] = hashPassword(password)
	}
	return nil
}

// matchesPassword reports whether storedHash is a hash of password.
func matchesPassword(storedHash, password, consumerID string) bool {
	if rest, wrapped := cutWrapped(storedHash); wrapped {
		return isUpgradeOf(storedHash, rest, kongHashLike(storedHash, password, consumerID))
	}
	valid, err := hashCache().check("", storedHash, password, consumerID)
	return err == nil && valid
}

// isUpgradeOf reports whether stored is the Argon2id upgrade of kongHash. unprefixed is the stored hash
// without its prefix.
func isUpgradeOf(stored, unprefixed, kongHash string) bool {
	v := hashCache()
	if valid, known := v.Known(v.key("", stored, kongHash)); known {
		return valid
	}
	if !verifyArgon(unprefixed, kongHash) {
		return false
	}
	v.remember("", stored, kongHash)
	return true
}

// upgradeCredential returns a copy of the credential with its Kong hash wrapped in Argon2id.
// Other credentials are returned unchanged.
func upgradeCredential(o schema.Object) schema.Object {
	password, _ := o["password"].(string)
	if !isKongHash(password) {
		return o
	}
	out := schema.Clone(o)
	wrapped := wrapKongHash(password)
	out["password"] = wrapped
	hashCache().remember("", wrapped, password)
	return out
}

// needsKeyDerivation reports whether hashPasswordField has to run Argon2id, which takes tens of
// milliseconds. For a declarative config that is only the case if hashCache cannot tell whether the
// password matches the stored hash.
func needsKeyDerivation(in schema.Object, op schema.Op, stored schema.Object) bool {
	password, _ := in["password"].(string)
	storedHash, _ := stored["password"].(string)
	if alreadyHashed, _ := isHash(password); alreadyHashed || password == "" || password == storedHash {
		return false
	}
	if op != schema.Declare && op != schema.DeclareStored {
		return true
	}
	if storedHash == "" || isKongHash(storedHash) {
		return false
	}

	if _, wrapped := cutWrapped(storedHash); wrapped {
		kongHash, marked := strings.CutPrefix(password, KongMark)
		if !marked && op == schema.Declare {
			consumer, _ := stored["consumer"].(schema.Object)
			consumerID, _ := consumer["id"].(string)
			kongHash = kongHashLike(storedHash, password, consumerID)
		}
		password = kongHash
	}

	v := hashCache()
	_, known := v.Known(v.key("", storedHash, password))
	return !known
}
