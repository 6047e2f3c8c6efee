package idp

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Client authentication methods.
const (
	SecretBasic   = "client_secret_basic"
	SecretPost    = "client_secret_post"
	SecretJWT     = "client_secret_jwt"
	PrivateKeyJWT = "private_key_jwt"
	TLS           = "tls_client_auth"
	SelfSignedTLS = "self_signed_tls_client_auth"
	None          = "none"
)

// Client is an OAuth client registered at the provider.
type Client struct {
	ID, Secret string
	// Auth is the authentication method; "" means SecretBasic, or None without a secret.
	Auth string
	// Algorithm is the signature algorithm of assertions; "" selects it by the key type.
	Algorithm string
	// JWK is the private key for PrivateKeyJWT.
	JWK json.RawMessage
	// Authorization is a ready-made Authorization header, for a client without an ID.
	Authorization string
}

// Assertion returns a single-use client assertion (RFC 7523) for SecretJWT or PrivateKeyJWT.
func (c *Client) Assertion(method, audience string, now time.Time) (string, error) {
	key := jose.JSONWebKey{Key: []byte(c.Secret)}
	algorithm := "HS256"
	if method == PrivateKeyJWT {
		if err := key.UnmarshalJSON(c.JWK); err != nil || key.IsPublic() {
			return "", errors.New("private_key_jwt needs a valid private JWK")
		}
		switch k := key.Key.(type) {
		case *ecdsa.PrivateKey:
			algorithm = "ES" + strconv.Itoa(min(k.Params().BitSize, 512))
		case ed25519.PrivateKey:
			algorithm = "EdDSA"
		default:
			algorithm = "RS256"
		}
	}

	options := new(jose.SignerOptions).WithType("JWT")
	// Entra ID finds the key by its certificate's thumbprint.
	for name, sum := range map[jose.HeaderKey][]byte{"x5t": key.CertificateThumbprintSHA1, "x5t#S256": key.CertificateThumbprintSHA256} {
		if len(sum) > 0 {
			options.WithHeader(name, base64.RawURLEncoding.EncodeToString(sum))
		}
	}

	algorithm = cmp.Or(c.Algorithm, key.Algorithm, algorithm)
	key.Key = JOSEKey(key.Key)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(algorithm), Key: key}, options)
	if err != nil {
		return "", fmt.Errorf("sign with %s: %w", algorithm, err)
	}

	return jwt.Signed(signer).Claims(jwt.Claims{
		Issuer:   c.ID,
		Subject:  c.ID,
		Audience: jwt.Audience{audience},
		ID:       rand.Text(),
		IssuedAt: jwt.NewNumericDate(now),
		Expiry:   jwt.NewNumericDate(now.Add(time.Minute)),
	}).Serialize()
}

func (c *Call) method() string {
	if c.Client.Secret == "" {
		return cmp.Or(c.Auth, c.Client.Auth, None)
	}
	return cmp.Or(c.Auth, c.Client.Auth, SecretBasic)
}

// authenticate adds the client's credentials to a call. audience is that of an assertion. If rawBasic
// is set, Basic credentials are not form-encoded.
func (c *Call) authenticate(audience string, rawBasic bool) error {
	if c.Client.Authorization != "" {
		c.Header.Set("Authorization", c.Client.Authorization)
	}

	switch method := c.method(); method {
	case SecretBasic:
		id := c.Client.ID
		secret := c.Client.Secret
		if !rawBasic {
			id = url.QueryEscape(id)
			secret = url.QueryEscape(secret)
		}
		(&http.Request{Header: c.Header}).SetBasicAuth(id, secret)
		return nil
	case SecretPost:
		c.Args.Set("client_secret", c.Client.Secret)
	case SecretJWT, PrivateKeyJWT:
		assertion, err := c.Client.Assertion(method, audience, c.Now)
		if err != nil {
			return Unavailable("client authentication", err)
		}
		c.Args.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		c.Args.Set("client_assertion", assertion)
	}

	if c.Client.ID != "" {
		c.Args.Set("client_id", c.Client.ID)
	}
	return nil
}
