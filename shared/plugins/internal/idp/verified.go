package idp

import "github.com/sluice-gateway/sluice/shared/pdk"

// Claims is the JSON object that describes a verified access token. A plugin passes it to later ones as
// [pdk.Credential.Entity].
type Claims string

// VerifiedClaims returns the [Claims] of the request's credential, or "".
func VerifiedClaims(x *pdk.Exchange) string {
	claims, _ := x.Credential.Entity.(Claims)
	return string(claims)
}
