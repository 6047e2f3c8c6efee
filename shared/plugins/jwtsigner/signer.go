package jwtsigner

import (
	"encoding/json"
	"errors"

	"github.com/go-jose/go-jose/v4"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
)

// signer sends the access token or the channel token upstream.
type signer struct {
	Enabled        bool              `json:"*_signing"`
	Header         tokenHeader       `json:"*_upstream_header"`
	OriginalHeader tokenHeader       `json:"original_*_upstream_header"`
	Issuer         json.RawMessage   `json:"*_issuer"`
	Algorithm      string            `json:"*_signing_algorithm"`
	Leeway         float64           `json:"*_upstream_leeway"`
	VerifyTLS      bool              `json:"*_endpoints_ssl_verify"`
	Remove         []string          `json:"remove_*_claims"`
	Add            map[string]string `json:"add_*_claims"`
	Set            map[string]string `json:"set_*_claims"`
	AddToBoth      map[string]string `json:"add_claims"`
	SetInBoth      map[string]string `json:"set_claims"`

	source keySource
	// If the signer is enabled, one of these supplies its key.
	remote    *idp.Provider
	generated *generatedKey
}

// signedToken is the header value that key has signed.
type signedToken struct {
	key    *jose.JSONWebKey
	header string
}

func (s *signer) configure(env pdk.Env, c config, kind string) error {
	err := errors.Join(c.decode(kind, s), c.decode(kind+"_keyset", &s.source))
	s.Enabled = s.Enabled && s.Header.name != ""
	if err != nil || !s.Enabled {
		return err
	}
	if isURL(s.source.Location) {
		s.remote, err = s.source.provider(env, verificationOf(kind, s.VerifyTLS), true)
		return err
	}
	s.generated = sharedKey(env, s.source.Location, s.Algorithm)
	return nil
}

func (s *signer) currentKey(x *pdk.Exchange) (*jose.JSONWebKey, error) {
	if s.generated != nil {
		return s.generated.current(x, idp.Seconds(s.source.RotatePeriod))
	}
	if err := s.remote.PresentCertificate(x.View); err != nil {
		return nil, err
	}
	return s.remote.SigningKey(x.Start, s.Algorithm)
}

// setHeaders sends t upstream. It signs t once for each key.
func (s *signer) setHeaders(x *pdk.Exchange, t *token) error {
	if h := s.OriginalHeader; h.name != "" {
		x.Request.Header.Set(h.name, x.Text.Concat(h.scheme, t.credential.Token))
	}

	if !s.Enabled {
		return nil
	}

	key, err := s.currentKey(x)
	if err != nil {
		return err
	}

	signed := t.signed.Load()
	if signed == nil || signed.key != key {
		compact, err := sign(key, s.newClaims(t.claims))
		if err != nil {
			return idp.Unavailable("sign token", err)
		}
		signed = &signedToken{key, s.Header.scheme + compact}
		t.signed.Store(signed)
	}

	x.Request.Header.Set(s.Header.name, signed.header)
	return nil
}

func (s *signer) newClaims(original string) map[string]any {
	claims := map[string]any{}
	for name, value := range gjson.Parse(original).ForEach {
		if claims[name.Str] == nil { // of duplicates, the first is the one that was checked
			claims[name.Str] = json.RawMessage(value.Raw)
		}
	}

	if issuer := claims["iss"]; issuer != nil {
		claims["original_iss"] = issuer
	}
	claims["iss"] = s.Issuer
	if expires, _ := idp.TimeClaim(original, "exp"); expires != 0 {
		claims["exp"] = expires + int64(s.Leeway)
	}

	for _, name := range s.Remove {
		delete(claims, name)
	}
	for _, added := range []map[string]string{s.Add, s.AddToBoth} {
		for name, value := range added {
			if claims[name] == nil {
				claims[name] = claimValue(value)
			}
		}
	}
	for _, set := range []map[string]string{s.SetInBoth, s.Set} {
		for name, value := range set {
			claims[name] = claimValue(value)
		}
	}

	return claims
}

func claimValue(configured string) any {
	if json.Valid([]byte(configured)) {
		return json.RawMessage(configured)
	}
	return configured
}

func sign(key *jose.JSONWebKey, claims any) (string, error) {
	body, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}
	options := new(jose.SignerOptions).WithType("JWT")
	if key.KeyID != "" {
		options.WithHeader("kid", key.KeyID)
	}
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: idp.JOSEKey(key.Key)}, options)
	if err != nil {
		return "", err
	}
	signed, err := s.Sign(body)
	if err != nil {
		return "", err
	}
	return signed.CompactSerialize()
}
