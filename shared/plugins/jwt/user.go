package jwt

import (
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

var _ pdk.SharedCredential = (*Credential)(nil)

// renewedClaims differ between the tokens that one user gets.
var renewedClaims = []string{"exp", "iat", "nbf", "jti"}

// User returns the claims that stay the same when a token is renewed. A credential often stands for an
// identity provider, and any claim may be the one that names its user.
func (*Credential) User(token string) string {
	_, rest, _ := strings.Cut(token, ".")
	segment, _, _ := strings.Cut(rest, ".")
	claims, err := decodeSegment(segment)
	if err != nil {
		return token
	}
	var user strings.Builder
	user.Grow(len(claims))
	for name, value := range gjson.ParseBytes(claims).ForEach {
		if !slices.Contains(renewedClaims, name.Str) {
			user.WriteString(name.Raw)
			user.WriteString(value.Raw)
		}
	}
	return user.String()
}
