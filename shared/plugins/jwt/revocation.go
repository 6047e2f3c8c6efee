package jwt

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Revokes implements pdk.RevocableCredential. It ignores the secret that is generated for a credential
// with a public key.
func (c *Credential) Revokes(a pdk.Admission) bool {
	old := a.Previous.(*Credential)
	if c.Key != old.Key || c.Algorithm != old.Algorithm {
		return true
	}
	if strings.HasPrefix(c.Algorithm, "HS") {
		return c.Secret != old.Secret
	}
	return c.RSAPublicKey != old.RSAPublicKey
}
