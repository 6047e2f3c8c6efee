package oauth2

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	gohash "hash"
	"regexp"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// The PBKDF2 parameters match Kong's, so that hashes are interchangeable.
const (
	iterations = 10000
	hashLength = 32
	saltLength = 16
	// maxIterations and maxHashLength limit the cost of verifying an imported hash.
	maxIterations = 10_000_000
	maxHashLength = 128
)

// phcPattern matches a hash in PHC string format: algorithm, iterations and length, salt, hash.
var phcPattern = regexp.MustCompile(`^\$pbkdf2-(sha256|sha512)\$i=(\d{1,8}),l=(\d{1,3})\$([A-Za-z0-9+/]+)\$([A-Za-z0-9+/]+)$`)

func isHash(text string) bool { return phcPattern.MatchString(text) }

// pbkdf2Hash returns the salted PBKDF2 hash of secret in PHC string format.
func pbkdf2Hash(secret string) string {
	salt := make([]byte, saltLength)
	_, _ = rand.Read(salt) // never fails
	key, err := pbkdf2.Key(sha512.New, secret, salt, iterations, hashLength)
	if err != nil {
		panic(err) // unreachable: the parameters are valid constants
	}
	return fmt.Sprintf("$pbkdf2-sha512$i=%d,l=%d$%s$%s", iterations, hashLength,
		base64.RawStdEncoding.EncodeToString(salt), base64.RawStdEncoding.EncodeToString(key))
}

// verifyHash reports whether hashed is a hash of secret.
func verifyHash(secret, hashed string) bool {
	m := phcPattern.FindStringSubmatch(hashed)
	if m == nil || !auth.IsUsableSecret(secret) {
		return false
	}
	digests := map[string]func() gohash.Hash{"sha256": sha256.New, "sha512": sha512.New}
	rounds, _ := strconv.Atoi(m[2])
	length, _ := strconv.Atoi(m[3])
	salt, saltErr := base64.RawStdEncoding.DecodeString(m[4])
	want, wantErr := base64.RawStdEncoding.DecodeString(m[5])
	if saltErr != nil || wantErr != nil || rounds < 1 || rounds > maxIterations || length < 1 || length > maxHashLength {
		return false
	}
	got, err := pbkdf2.Key(digests[m[1]], secret, salt, rounds, length)
	return err == nil && subtle.ConstantTimeCompare(got, want) == 1
}

// checkSecret reports whether secret is that of a confidential client.
func (p *plugin) checkSecret(client *Credential, secret string) (bool, error) {
	if !client.HashSecret {
		return secretsEqual(secret, client.ClientSecret), nil
	}
	key := p.hashes.Key(client.ID, client.ClientSecret, secret)
	return p.hashes.Check(key, func() bool { return verifyHash(secret, client.ClientSecret) })
}

// secretsEqual compares secrets in constant time. An empty secret, such as a client_secret that was set
// to null, matches nothing.
func secretsEqual(a, b string) bool {
	return auth.IsUsableSecret(a) && subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1
}
