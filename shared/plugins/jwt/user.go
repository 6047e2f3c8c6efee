package jwt

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

var _ pdk.SharedCredential = (*Credential)(nil)

// User identifies a user by the claims, because a credential often stands for an identity provider.
func (*Credential) User(token string) string {
	claims, err := decodeClaims(token)
	if err != nil {
		return token
	}
	return auth.ClaimsDigest(string(claims))
}

// Claims implements pdk.ClaimSource.
func (*Credential) Claims(_ pdk.View, token string) pdk.Claims {
	claims, _ := decodeClaims(token) // verify has decoded them
	return pdk.Claims{string(claims)}
}

func decodeClaims(token string) ([]byte, error) {
	_, rest, _ := strings.Cut(token, ".")
	segment, _, _ := strings.Cut(rest, ".")
	return decodeSegment(segment)
}
