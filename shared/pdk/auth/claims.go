package auth

import (
	"crypto/sha256"
	"slices"

	"github.com/tidwall/gjson"
)

// renewedClaims differ between the tokens that one user gets.
var renewedClaims = []string{"exp", "iat", "nbf", "jti"}

// ClaimsDigest returns a binary hash of the claims in JSON objects that stay the same when a token is
// renewed. Any claim may be the one that names the user, the tenant or the permissions.
func ClaimsDigest(objects ...string) string {
	stable := make([]byte, 0, 1024)
	for _, object := range objects {
		for name, value := range gjson.Parse(object).ForEach {
			if !slices.Contains(renewedClaims, name.Str) {
				stable = append(stable, name.Raw...)
				stable = append(stable, value.Raw...)
			}
		}
	}
	sum := sha256.Sum256(stable)
	return string(sum[:])
}
