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
	"math"
	"strings"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/internal/x509compat"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pemdata"
)

// algorithmAliases maps the fully specified algorithm names of RFC 9864 to their older JWS names.
var algorithmAliases = map[string]string{"ESP256": "ES256", "ESP384": "ES384", "ESP512": "ES512", "Ed25519": "EdDSA"}

// verifiedToken is a token with a valid signature. exp and nbf are NaN if the claim is missing or not a
// number.
type verifiedToken struct {
	credential *Credential
	exp, nbf   float64
}

// verify checks a token's signature. It returns the message of the 401 response, or "".
func (p *plugin) verify(view pdk.View, text string) (v verifiedToken, message string) {
	headerText, rest, _ := strings.Cut(text, ".")
	claimsText, signatureText, complete := strings.Cut(rest, ".")
	var header, claims segmentFields
	if !complete || !header.decode(headerText, p.KeyClaimName) || !claims.decode(claimsText, p.KeyClaimName) {
		return v, "Bad token; invalid JSON"
	}
	method := gojwt.GetSigningMethod(cmp.Or(algorithmAliases[header.alg], header.alg))
	if header.alg == "none" || method == nil {
		return v, "Bad token; invalid alg"
	}
	signature, err := decodeSegment(signatureText)
	if err != nil {
		return v, "Bad token; invalid signature"
	}
	name := claims.key
	if !name.Exists() {
		name = header.key
	}
	switch {
	case name.Type == gjson.Null:
		return v, "No mandatory '" + p.KeyClaimName + "' in claims"
	case name.Str == "":
		return v, "Invalid '" + p.KeyClaimName + "' in claims"
	}
	c, _ := view.ByKey(Credentials, "key", name.Str).(*Credential)
	if c == nil || c.Consumer == nil {
		return v, "No credentials found for given '" + p.KeyClaimName + "'"
	}
	if header.alg != c.Algorithm {
		return v, "Invalid algorithm"
	}
	key, ok := p.verificationKey(c)
	if !ok {
		return v, "Invalid key/secret"
	}
	if method.Verify(text[:len(text)-len(signatureText)-1], signature, key) != nil {
		return v, "Invalid signature"
	}
	return verifiedToken{credential: c, exp: claims.exp, nbf: claims.nbf}, ""
}

// segmentFields holds the fields of a token's header or claims that the plugin reads.
type segmentFields struct {
	key      gjson.Result
	alg      string
	exp, nbf float64
}

// decode reads a segment without building a map. The last duplicate wins (RFC 7519, section 4).
func (m *segmentFields) decode(segment, keyName string) bool {
	b, err := decodeSegment(segment)
	if err != nil || !gjson.ValidBytes(b) {
		return false
	}
	object := gjson.ParseBytes(b)
	m.exp, m.nbf = math.NaN(), math.NaN()
	object.ForEach(func(name, value gjson.Result) bool {
		if name.Str == keyName {
			m.key = value
		}
		switch name.Str {
		case "alg":
			m.alg = value.Str
		case "exp":
			m.exp = numberOrNaN(value)
		case "nbf":
			m.nbf = numberOrNaN(value)
		}
		return true
	})
	return object.IsObject() || object.Type == gjson.Null
}

func numberOrNaN(v gjson.Result) float64 {
	if v.Type != gjson.Number || math.IsInf(v.Num, 0) {
		return math.NaN()
	}
	return v.Num
}

func decodeSegment(s string) ([]byte, error) {
	return base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
}

var toBase64URL = strings.NewReplacer("+", "-", "/", "_")

// verificationKey returns a credential's key, and reports whether it is valid for the credential's
// algorithm.
func (p *plugin) verificationKey(c *Credential) (any, bool) {
	if strings.HasPrefix(c.Algorithm, "HS") {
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

// describeClaimErrors returns the reason for the result of checkTimes.
func describeClaimErrors(claimErrors map[string]string) string {
	claim := "exp"
	if claimErrors[claim] == "" {
		claim = "nbf"
	}
	if strings.HasPrefix(claimErrors[claim], "token ") {
		return claimErrors[claim]
	}
	return claim + " " + claimErrors[claim]
}

// checkTimes returns a message for each time claim that fails, or nil.
func (p *plugin) checkTimes(t verifiedToken, now time.Time) (claimErrors map[string]string) {
	fail := func(claim, message string) {
		if claimErrors == nil {
			claimErrors = map[string]string{}
		}
		claimErrors[claim] = message
	}
	seconds := float64(now.UnixMilli()) / 1000
	for _, name := range p.ClaimsToVerify {
		switch {
		case name == "exp" && math.IsNaN(t.exp), name == "nbf" && math.IsNaN(t.nbf):
			fail(name, "must be a number")
		case name == "exp" && t.exp <= seconds:
			fail(name, "token expired")
		case name == "nbf" && t.nbf > seconds:
			fail(name, "token not valid yet")
		}
	}
	if p.MaximumExpiration > 0 && claimErrors == nil && (math.IsNaN(t.exp) || t.exp-seconds > p.MaximumExpiration) {
		fail("exp", "exceeds maximum allowed expiration")
	}
	return claimErrors
}
