package declarative

import (
	"regexp"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/basicauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Kong's password hashes, and Sluice's upgrades of them. The consumer's ID is the salt of each.
var (
	sha1Hash     = regexp.MustCompile(`^[0-9a-f]{40}$`)
	sha256Hash   = regexp.MustCompile(`^[0-9a-f]{64}$`)
	upgradedHash = regexp.MustCompile(`^\$sha(1|256)\+argon2id\$`)
)

const (
	msgHashNeedsID = "a password hash from Kong works only with its consumer's id, which is missing; " +
		"dump with --with-id, or set _transform: true if the file has plain passwords"
	msgTakenAsPassword = "the password looks like a hash from Kong, but is taken as the password itself; to import hashes, use sluice migrate"
	msgTakenAsHash     = "passwords of 64 hex digits are taken as Kong's hashes; set _transform: true if the file has plain passwords"
)

// passwordOf returns the password of a basic-auth credential. If a Lua plugin defines that kind, it returns "",
// because such a plugin does not understand basicauth.KongMark.
func passwordOf(def *entity.Def, fields schema.Object) (password string, ok bool) {
	if def.Kind() != "basicauth_credentials" {
		return "", false
	}
	if _, bundled := def.New().(*basicauth.Credential); !bundled {
		return "", true
	}
	return schema.GetString(fields, "password"), true
}

// PasswordWarning returns a warning if a write hashed a password that looks like Kong's SHA-256 hash, or "".
func PasswordWarning(def *entity.Def, sent, written schema.Object) string {
	password, _ := passwordOf(def, sent)
	if sha256Hash.MatchString(password) && written["password"] != password && sent["_transform"] == nil {
		return msgTakenAsPassword
	}
	return ""
}

func looksHashed(password string) bool {
	return sha1Hash.MatchString(password) || sha256Hash.MatchString(password)
}

// markPasswordHash marks a password that is a hash from Kong. Without _transform, 40 hex digits are one in
// a migration or in a dump that says so, and elsewhere must match the stored credential. Generated passwords often have 64, so those are hashes
// only in a migration.
func (f *flattener) markPasswordHash(def *entity.Def, fields schema.Object, at *pathNode, consumerHasID bool) {
	password, ok := passwordOf(def, fields)
	if !ok {
		return
	}

	migrating := f.s.keep != nil
	saysHashed := f.info.hashedPasswords || f.transform == false
	isMarked := schema.Get(f.configs, dumpMark+"."+keyPasswordHashes) == true
	isSHA1 := sha1Hash.MatchString(password)
	switch {
	case upgradedHash.MatchString(password):
		// An upgraded hash needs no mark, but still needs its consumer's ID.
	case !looksHashed(password):
		if f.info.hashedPasswords {
			f.addError(append(at.path(), "password"), "expected a SHA-1 hash from Kong, or a SHA-256 one, because _info.skip_hash_for_basic_auth is set")
		}
		return
	case !saysHashed && f.transform != nil:
		return
	case saysHashed, isSHA1 && (migrating || isMarked):
		fields["password"] = basicauth.KongMark + password
	case isSHA1:
		fields["password"] = basicauth.UnstatedMark + password
		return
	case migrating:
		fields["password"] = basicauth.KongMark + password
		f.reportOnce(f.warn, at, msgTakenAsHash)
	default:
		f.reportOnce(f.warn, at, msgTakenAsPassword)
		return
	}

	if consumerHasID {
		return
	}
	if migrating {
		f.reportOnce(f.addError, at, msgHashNeedsID)
	} else { // the consumer may exist, or get the ID that DB-less Kong gave it
		f.reportOnce(f.warn, at, msgHashNeedsID)
	}
}

// reportOnce reports a problem only for the first password that has it. The fix is the same for all.
func (f *flattener) reportOnce(report func(docPath, string), at *pathNode, message string) {
	if !slices.Contains(f.reported, message) {
		f.reported = append(f.reported, message)
		report(append(at.path(), "password"), message)
	}
}
