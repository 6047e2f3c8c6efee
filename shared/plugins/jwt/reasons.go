package jwt

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// describeUnknownKey returns the reason for a token whose key claim names no credential.
func (p *plugin) describeUnknownKey(x *pdk.Exchange, key string, signed signedText) string {
	const unknown = "the token's claim %v is %v, but no jwt credential has that key"
	t := &x.Text
	for _, similar := range [...]string{t.Concat(key, "/"), strings.TrimSuffix(key, "/"), strings.TrimSpace(key)} {
		if c, _ := x.View.ByKey(Credentials, "key", similar).(*Credential); c != nil {
			return reason.Format(t, unknown+"; one has %v", p.KeyClaimName, key, c.Key)
		}
	}

	switch {
	case x.View.ByID(Credentials, key) != nil:
		return reason.Format(t, unknown+"; it is the ID of one", p.KeyClaimName, key)
	case auth.ConsumerBy(x, key, "id", "username") != nil:
		return reason.Format(t, unknown+"; it names a consumer", p.KeyClaimName, key)
	case !isHMAC(signed.method.Alg()): // the client has no shared secret to confuse with the key
		return reason.Format(t, unknown, p.KeyClaimName, key)
	case signed.matches([]byte(key)):
		return reason.Format(t, unknown, p.KeyClaimName, reason.Plain("the secret that signed it"))
	}
	return reason.Format(t, unknown, p.KeyClaimName, reason.MaybeSecret(key))
}

func describeAlgorithm(t *pdk.Arena, algorithm string, c *Credential) string {
	var ignored reason.Plain
	if isHMAC(c.Algorithm) && c.RSAPublicKey != "" {
		ignored = ", which ignores its rsa_public_key; algorithm defaults to HS256"
	}
	return reason.Format(t, "the token's alg is %v, but credential %v has the algorithm %v%v", algorithm, c.Key, c.Algorithm, ignored)
}

func (p *plugin) describeUnusableKey(t *pdk.Arena, c *Credential) string {
	switch {
	case !isHMAC(c.Algorithm):
		return reason.Format(t, "the rsa_public_key of credential %v is not a PEM public key for its algorithm %v", c.Key, c.Algorithm)
	case !auth.IsUsableSecret(c.Secret):
		return reason.Format(t, "the secret of credential %v is empty or a vault reference, which credentials do not resolve", c.Key)
	}
	return reason.Format(t, "secret_is_base64 is true, but the secret of credential %v is not base64", c.Key)
}

// describeSignature returns the reason for a wrong signature. It tries the other value of secret_is_base64.
func (p *plugin) describeSignature(t *pdk.Arena, c *Credential, signed signedText) string {
	const wrong = "the token's signature does not match the %v of credential %v"
	if !isHMAC(c.Algorithm) {
		return reason.Format(t, wrong, reason.Plain("rsa_public_key"), c.Key)
	}
	var other reason.Plain
	if p.SecretIsBase64 {
		if signed.matches([]byte(c.Secret)) {
			other = "; it would with secret_is_base64 set to false"
		}
	} else if decoded, err := decodeSegment(toBase64URL.Replace(c.Secret)); err == nil && signed.matches(decoded) {
		other = "; it would with secret_is_base64 set to true"
	}
	return reason.Format(t, wrong+"%v", reason.Plain("secret"), c.Key, other)
}
