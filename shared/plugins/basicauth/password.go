package basicauth

import (
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // verifies Kong's password hashes
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/bcrypt"
)

// A stored password has one of these formats:
//
//	$argon2id$v=19$m=7168,t=5,p=1$SALT$KEY        Argon2id of the password, used for new passwords
//	$sha1+argon2id$v=19$m=7168,t=5,p=1$SALT$KEY   Argon2id of Kong's hash, after an upgrade
//	$2b$10$...                                    bcrypt, accepted as is
//	40 hex digits                                 Kong's hash: SHA-1 of password and consumer ID
//	64 hex digits, and $sha256+argon2id$...       the same with SHA-256, from Kong Enterprise 3.14
//
// The Argon2id parameters are the OWASP recommendation with the lowest memory use, because nodes verify
// passwords while they proxy traffic. bcrypt needs less memory, but truncates passwords at 72 bytes.
const (
	argonMemory  = 7 << 10 // KiB
	argonPasses  = 5
	argonThreads = 1
	saltLen      = 16
	keyLen       = 32

	// The following constants limit the cost parameters of imported hashes.
	maxMemory     = 64 << 10
	maxPasses     = 16
	maxThreads    = 4
	maxKeyLen     = 64
	maxBcryptCost = 13

	argonPrefix   = "$argon2id$"
	wrappedSHA1   = "$sha1+argon2id$"
	wrappedSHA256 = "$sha256+argon2id$"
)

var (
	errMalformedHash = errors.New("the hash is malformed")
	errTooExpensive  = fmt.Errorf("the hash is too expensive to verify: the limits are %d KiB, %d passes and %d threads for argon2id, and cost %d for bcrypt",
		maxMemory, maxPasses, maxThreads, maxBcryptCost)
)

// argonHash is a parsed Argon2id hash.
type argonHash struct {
	memory, passes uint32
	threads        uint8
	salt, key      []byte
}

func newArgonHash() argonHash {
	d := argonHash{memory: argonMemory, passes: argonPasses, threads: argonThreads, salt: make([]byte, saltLen)}
	_, _ = rand.Read(d.salt) // never fails
	return d
}

func (d *argonHash) deriveKey(text string) []byte {
	return argon2.IDKey([]byte(text), d.salt, d.passes, d.memory, d.threads, keyLen)
}

func (d *argonHash) encode(hashPrefix string) string {
	b64 := base64.RawStdEncoding
	return fmt.Sprintf("%sv=%d$m=%d,t=%d,p=%d$%s$%s",
		hashPrefix, argon2.Version, d.memory, d.passes, d.threads, b64.EncodeToString(d.salt), b64.EncodeToString(d.key))
}

// parseArgonHash parses an Argon2id hash without its prefix.
func parseArgonHash(text string) (d argonHash, err error) {
	parts := strings.Split(text, "$")
	if len(parts) != 4 || parts[0] != "v="+strconv.Itoa(argon2.Version) {
		return d, errMalformedHash
	}

	numbers := strings.Split(parts[1], ",")
	if len(numbers) != 3 {
		return d, errMalformedHash
	}
	var values [3]uint64
	for i, prefix := range []string{"m=", "t=", "p="} {
		n, ok := strings.CutPrefix(numbers[i], prefix)
		if !ok {
			return d, errMalformedHash
		}
		values[i], err = strconv.ParseUint(n, 10, 32)
		if err != nil || values[i] == 0 {
			return d, errMalformedHash
		}
	}

	d.salt, err = base64.RawStdEncoding.Strict().DecodeString(parts[2])
	if err != nil || len(d.salt) < 8 || len(d.salt) > maxKeyLen {
		return d, errMalformedHash
	}
	d.key, err = base64.RawStdEncoding.Strict().DecodeString(parts[3])
	if err != nil || len(d.key) < 16 || len(d.key) > maxKeyLen {
		return d, errMalformedHash
	}

	if values[0] > maxMemory || values[1] > maxPasses || values[2] > maxThreads {
		return d, errTooExpensive
	}
	d.memory = uint32(values[0])
	d.passes = uint32(values[1])
	d.threads = uint8(values[2])
	return d, nil
}

// isHash reports whether text is an Argon2id or bcrypt hash. It returns an error for a hash that is too
// expensive to verify.
func isHash(text string) (bool, error) {
	for _, hashPrefix := range []string{argonPrefix, wrappedSHA1, wrappedSHA256} {
		if rest, ok := strings.CutPrefix(text, hashPrefix); ok {
			_, err := parseArgonHash(rest)
			return err == nil, ignoreMalformed(err)
		}
	}
	if isBcrypt(text) {
		cost, err := bcrypt.Cost([]byte(text))
		if err == nil && cost > maxBcryptCost {
			return false, errTooExpensive
		}
		return err == nil, nil
	}
	return false, nil
}

func ignoreMalformed(err error) error {
	if errors.Is(err, errTooExpensive) {
		return err
	}
	return nil // a malformed hash is treated as a password
}

func isBcrypt(text string) bool {
	if len(text) != 60 {
		return false
	}
	return strings.HasPrefix(text, "$2a$") || strings.HasPrefix(text, "$2b$") || strings.HasPrefix(text, "$2y$")
}

// isKongHash reports whether text has the format of Kong's SHA-1 or SHA-256 hashes.
func isKongHash(text string) bool {
	if len(text) != 2*sha1.Size && len(text) != 2*sha256.Size {
		return false
	}
	for i := range len(text) {
		if c := text[i]; (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}

// hashPassword returns the Argon2id hash of a password.
func hashPassword(password string) string {
	d := newArgonHash()
	d.key = d.deriveKey(password)
	return d.encode(argonPrefix)
}

// wrapKongHash upgrades a Kong hash by hashing it with Argon2id, which does not need the password.
func wrapKongHash(kongHash string) string {
	d := newArgonHash()
	d.key = d.deriveKey(kongHash)
	if usesSHA256(kongHash) {
		return d.encode(wrappedSHA256)
	}
	return d.encode(wrappedSHA1)
}

// cutWrapped returns the Argon2id part of an upgraded Kong hash.
func cutWrapped(stored string) (rest string, ok bool) {
	if usesSHA256(stored) {
		return strings.CutPrefix(stored, wrappedSHA256)
	}
	return strings.CutPrefix(stored, wrappedSHA1)
}

// usesSHA256 reports whether a Kong hash, upgraded or not, was made with SHA-256.
func usesSHA256(stored string) bool {
	return strings.HasPrefix(stored, wrappedSHA256) || (len(stored) == 2*sha256.Size && stored[0] != '$')
}

// verifyPassword reports whether a consumer's password matches the stored hash. Except for Kong's
// hashes, it takes tens of milliseconds.
func verifyPassword(stored, password, consumer string) bool {
	if isKongHash(stored) {
		return matchesKongHash(stored, password, consumer)
	}
	if rest, ok := cutWrapped(stored); ok {
		return verifyArgon(rest, kongHashLike(stored, password, consumer))
	}
	if rest, ok := strings.CutPrefix(stored, argonPrefix); ok {
		return verifyArgon(rest, password)
	}
	if isBcrypt(stored) {
		return len(password) <= 72 && bcrypt.CompareHashAndPassword([]byte(stored), []byte(password)) == nil
	}
	return false
}

func verifyArgon(rest, text string) bool {
	d, err := parseArgonHash(rest)
	if err != nil {
		return false
	}
	key := argon2.IDKey([]byte(text), d.salt, d.passes, d.memory, d.threads, uint32(len(d.key)))
	return subtle.ConstantTimeCompare(key, d.key) == 1
}

// kongHashOf returns Kong's hash of a password: the hex SHA-1 of the password and the consumer ID.
func kongHashOf(password, consumer string) string { return kongHashLike("", password, consumer) }

// kongHashLike is like kongHashOf, but uses the algorithm of the stored hash.
func kongHashLike(stored, password, consumer string) string {
	return string(appendKongHash(nil, stored, password, consumer))
}

// matchesKongHash compares a password with a Kong hash in constant time, without allocating.
func matchesKongHash(stored, password, consumer string) bool {
	var got, want [2 * sha256.Size]byte
	return subtle.ConstantTimeCompare(appendKongHash(got[:0], stored, password, consumer), append(want[:0], stored...)) == 1
}

func appendKongHash(b []byte, stored, password, consumer string) []byte {
	var buf [256]byte // large enough for almost all inputs
	salted := append(append(buf[:0], password...), consumer...)
	if usesSHA256(stored) {
		sum := sha256.Sum256(salted)
		return hex.AppendEncode(b, sum[:])
	}
	sum := sha1.Sum(salted) //nolint:gosec // verifies Kong's password hashes
	return hex.AppendEncode(b, sum[:])
}
