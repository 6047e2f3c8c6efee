package access

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/crypto/bcrypt"
)

const (
	bcryptCost = 9 // as in Kong
	// maxVerified bounds the cache of bcrypt results.
	maxVerified = 4096
)

// UserToken is the token of an RBAC user. Such tokens are chosen by people and may be weak, so they are
// hashed with bcrypt.
type UserToken struct{ plaintext, hash string }

// NewUserToken validates and hashes a token. It is slow: call it outside of transactions.
func NewUserToken(token string) (*UserToken, error) {
	switch {
	case len(token) > maxTokenLength:
		return nil, fmt.Errorf("length must be at most %d", maxTokenLength)
	case token == "" || strings.TrimSpace(token) != token || strings.ContainsFunc(token, unicode.IsControl):
		return nil, errors.New("must be a valid header value without leading or trailing spaces")
	}
	hash, err := hashSecret(token)
	if err != nil {
		return nil, fmt.Errorf("hash token: %w", err)
	}
	return &UserToken{token, hash}, nil
}

// hashSecret hashes the digest of a token or a password, because bcrypt accepts at most 72 bytes.
func hashSecret(secret string) (string, error) {
	hash, err := bcrypt.GenerateFromPassword([]byte(tokenDigest(secret)), bcryptCost)
	return string(hash), err
}

// minStrongTokenLength is the minimum length at which a token is assumed to be random: 128 bits in base64.
const minStrongTokenLength = 22

// IsGuessableToken reports whether a user token is short enough to warn about. Throttling cannot protect it,
// because a valid token is accepted from any address.
func IsGuessableToken(token string) bool { return token != "" && len(token) < minStrongTokenLength }

// GuessableAdvice is the end of the warning about a guessable token.
const GuessableAdvice = "is short, and guesses are not rate limited: use at least 22 random characters"

// tokenDigestBucket returns the first 16 bits of a token's digest. Users are indexed by this value, so that a
// token needs a bcrypt comparison with only a few of them.
func tokenDigestBucket(token string) string { return tokenDigest(token)[:4] }

// tokenVerifier caches the results of bcrypt comparisons. The cache key includes the stored hash, so entries
// cannot go stale.
type tokenVerifier struct {
	mu      sync.Mutex
	results map[[2]string]bool
}

func (v *tokenVerifier) verify(hash, token string) bool {
	key := [2]string{hash, tokenDigest(token)}
	v.mu.Lock()
	match, known := v.results[key]
	v.mu.Unlock()
	if known {
		return match
	}
	match = bcrypt.CompareHashAndPassword([]byte(hash), []byte(key[1])) == nil
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.results == nil || len(v.results) >= maxVerified {
		v.results = map[[2]string]bool{}
	}
	v.results[key] = match
	return match
}
