package jwt

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

var _ pdk.SharedCredential = (*Credential)(nil)

// User identifies a user by the claims, because a credential often stands for an identity provider.
func (*Credential) User(token string) string {
	_, rest, _ := strings.Cut(token, ".")
	segment, _, _ := strings.Cut(rest, ".")
	claims, err := decodeSegment(segment)
	if err != nil {
		return token
	}
	return auth.ClaimsDigest(string(claims))
}
