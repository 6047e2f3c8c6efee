package jwt

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/base/pemdata"
	"github.com/sluice-gateway/sluice/shared/base/x509compat"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// algorithmAliases maps the fully specified algorithm names of RFC 9864 to their older JWS names.
var algorithmAliases = map[string]string{"ESP256": "ES256", "ESP384": "ES384", "ESP512": "ES512", "Ed25519": "EdDSA"}

// verifiedToken is a token with a valid signature.
type verifiedToken struct {
	credential *Credential
	exp, nbf   timeClaim
	// user is whom the claims name, or "".
	user string
}

// cacheUntil returns the Unix time until which the token is worth keeping: its expiry, or at most an hour.
func (t verifiedToken) cacheUntil(now time.Time) int64 {
	until := now.Add(time.Hour).Unix()
	if t.exp.seconds > float64(now.Unix()) && t.exp.seconds < float64(until) {
		return int64(t.exp.seconds)
	}
	return until
}

// refusal holds the message of a 401 response and the reason for operators. The zero value means success.
type refusal struct{ message, reason string }

// verify checks a token's signature.
func (p *plugin) verify(x *pdk.Exchange, text string) (v verifiedToken, _ refusal) {
	t := &x.Text
	headerText, rest, _ := strings.Cut(text, ".")
	claimsText, signatureText, complete := strings.Cut(rest, ".")
	var header, claims segmentFields
	if !complete || !header.decode(headerText, p.KeyClaimName) || !claims.decode(claimsText, p.KeyClaimName) {
		return v, refusal{"Bad token; invalid JSON", reason.Malformed(t, text)}
	}

	method := gojwt.GetSigningMethod(cmp.Or(algorithmAliases[header.alg], header.alg))
	if header.alg == "none" || method == nil {
		return v, refusal{
			"Bad token; invalid alg",
			reason.Format(t, "the token's alg is %v, which is not a supported signature algorithm", reason.Unverified(header.alg)),
		}
	}
	signature, err := decodeSegment(signatureText)
	if err != nil {
		return v, refusal{"Bad token; invalid signature", reason.Format(t, "the token's signature is not base64url%v", reason.Flaw(text))}
	}

	name := claims.key
	if !name.Exists() {
		name = header.key
	}
	switch {
	case name.Type == gjson.Null:
		return v, refusal{
			"No mandatory '" + p.KeyClaimName + "' in claims",
			reason.Format(t, "the token has no claim %v, which key_claim_name requires", p.KeyClaimName),
		}
	case name.Str == "":
		return v, refusal{"Invalid '" + p.KeyClaimName + "' in claims", reason.Format(t, "the token's claim %v is empty or not a string", p.KeyClaimName)}
	}

	signed := signedText{method, text[:len(text)-len(signatureText)-1], signature}
	c, _ := x.View.ByKey(Credentials, "key", name.Str).(*Credential)
	if c == nil || c.Consumer == nil {
		return v, refusal{"No credentials found for given '" + p.KeyClaimName + "'", p.describeUnknownKey(x, name.Str, signed)}
	}
	if header.alg != c.Algorithm {
		return v, refusal{"Invalid algorithm", describeAlgorithm(t, header.alg, c)}
	}

	key, ok := p.verificationKey(c)
	if !ok {
		return v, refusal{"Invalid key/secret", p.describeUnusableKey(t, c)}
	}
	if !signed.matches(key) {
		return v, refusal{"Invalid signature", p.describeSignature(t, c, signed)}
	}
	if idp.IsBoundToKey(claims.object) {
		return v, refusal{"Bad token; bound to a key", idp.ErrBoundToKey.Error()}
	}
	user := strings.Clone(idp.Label(text, claims.object))
	return verifiedToken{credential: c, exp: claims.exp, nbf: claims.nbf, user: user}, refusal{}
}

// signedText is a token's header and claims, and their signature.
type signedText struct {
	method    gojwt.SigningMethod
	text      string
	signature []byte
}

func (s signedText) matches(key any) bool { return s.method.Verify(s.text, s.signature, key) == nil }

func isHMAC(algorithm string) bool { return strings.HasPrefix(algorithm, "HS") }

// segmentFields holds the fields of a token's header or claims that the plugin reads.
type segmentFields struct {
	// object is the whole segment as JSON.
	object   string
	key      gjson.Result
	alg      string
	exp, nbf timeClaim
}

// decode reads a segment without building a map. The last duplicate wins (RFC 7519, section 4).
func (m *segmentFields) decode(segment, keyName string) bool {
	b, err := decodeSegment(segment)
	if err != nil || !gjson.ValidBytes(b) {
		return false
	}

	object := gjson.ParseBytes(b)
	m.object = object.Raw
	object.ForEach(func(name, value gjson.Result) bool {
		if name.Str == keyName {
			m.key = value
		}
		switch name.Str {
		case "alg":
			m.alg = value.Str
		case "exp":
			m.exp = readTime(value)
		case "nbf":
			m.nbf = readTime(value)
		}
		return true
	})

	return object.IsObject() || object.Type == gjson.Null
}

func decodeSegment(s string) ([]byte, error) {
	return base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
}

var toBase64URL = strings.NewReplacer("+", "-", "/", "_")

// verificationKey returns a credential's key, and reports whether it is valid for the credential's
// algorithm.
func (p *plugin) verificationKey(c *Credential) (any, bool) {
	if isHMAC(c.Algorithm) {
		if !p.SecretIsBase64 {
			return []byte(c.Secret), auth.IsUsableSecret(c.Secret)
		}
		b, err := decodeSegment(toBase64URL.Replace(c.Secret))
		return b, err == nil && len(b) > 0
	}

	k, ok := p.keys.Get(0, c.RSAPublicKey)
	if !ok {
		var err error
		if k, err = parsePublicKey(c.RSAPublicKey); err != nil {
			return nil, false
		}
		p.keys.Put(0, c.RSAPublicKey, k, len(c.RSAPublicKey))
	}

	switch k.(type) {
	case *rsa.PublicKey:
		return k, c.Algorithm[0] == 'R' || c.Algorithm[0] == 'P'
	case *ecdsa.PublicKey:
		return k, c.Algorithm[:2] == "ES"
	case ed25519.PublicKey:
		return k, c.Algorithm[:2] == "Ed"
	}
	return nil, false
}

// parsePublicKey returns the key from a PEM public key or certificate.
func parsePublicKey(text string) (any, error) {
	block, _ := pem.Decode(pemdata.Bytes(text))
	if block == nil {
		return nil, errors.New("no PEM")
	}
	if k, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
		return k, x509compat.CheckKey(k)
	}
	if k, err := x509.ParsePKCS1PublicKey(block.Bytes); err == nil {
		return k, nil
	}
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("read public key: %w", err)
	}
	return c.PublicKey, nil
}
