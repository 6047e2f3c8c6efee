package jwtsigner

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// maxCacheSeconds bounds how long a verified token is cached.
const maxCacheSeconds = 3600

// signatureBytes estimates what signing adds to a token's claims: a header, more claims and an RSA signature.
const signatureBytes = 768

// verifier checks the access token or the channel token.
type verifier struct {
	Header             tokenHeader `json:"*_request_header"`
	Optional           bool        `json:"*_optional"`
	JWKSURI            string      `json:"*_jwks_uri"`
	VerifySignature    bool        `json:"verify_*_signature"`
	AcceptHMAC         bool        `json:"enable_hs_signatures"`
	VerifyTLS          bool        `json:"*_endpoints_ssl_verify"`
	Introspect         bool        `json:"enable_*_introspection"`
	Endpoint           string      `json:"*_introspection_endpoint"`
	Authorization      string      `json:"*_introspection_authorization"`
	BodyArgs           string      `json:"*_introspection_body_args"`
	Hint               string      `json:"*_introspection_hint"`
	Timeout            float64     `json:"*_introspection_timeout"`
	JWTClaim           []string    `json:"*_introspection_jwt_claim"`
	CacheIntrospection bool        `json:"cache_*_introspection"`
	TrustIntrospection bool        `json:"trust_*_introspection"`

	missing                      *reason.Missing
	policy                       idp.TokenPolicy
	jwtRules, introspectionRules rules
	jwks, introspection          *idp.Provider // nil if not configured
}

// token is what a config derives from an authentic token. Requests share it.
type token struct {
	// claims is the JSON object to sign.
	claims string
	// response is that of the introspection endpoint, or "".
	response    string
	credential  pdk.Credential
	distinction string
	label       string
	consumers   []consumerName
	periods     []idp.Validity
	refusal     error
	// key is the key of jwks that verified the signature, or nil.
	key  *idp.Key
	jwks *idp.Provider

	signed atomic.Pointer[signedToken]
}

// Claims implements pdk.ClaimSource.
func (t *token) Claims(pdk.View, string) pdk.Claims { return pdk.Claims{t.response, t.claims} }

func (v *verifier) configure(env pdk.Env, c config, kind string) error {
	var source keySource
	err := errors.Join(
		c.decode(kind, v),
		c.decode(kind, &v.jwtRules),
		c.decode(kind+introspected, &v.introspectionRules),
		c.decode(kind+"_jwks_uri", &source),
	)
	if err == nil {
		err = c.decode("*", &v.policy) // renames nothing
	}
	v.missing = reason.NewMissing("token", reason.Sources{Headers: []string{v.Header.name}, Scheme: strings.TrimSpace(v.Header.scheme)})
	if err == nil && source.Location != "" {
		v.jwks, err = source.provider(env, verificationOf(kind, v.VerifyTLS), v.AcceptHMAC)
	}
	if err == nil && v.Introspect && v.Endpoint != "" {
		server := idp.WithoutDiscovery(v.Endpoint, v.Timeout, verificationOf(kind, v.VerifyTLS))
		server.Introspection = v.Endpoint
		v.introspection, err = idp.Shared(env, server)
	}
	return err
}

// hasIssuer reports whether the config says how to verify this token.
func (v *verifier) hasIssuer() bool { return v.JWKSURI != "" || v.Endpoint != "" }

// verify returns the request's token, or nil if it is optional and absent. It also returns one that only its claims make it refuse.
func (v *verifier) verify(x *pdk.Exchange, cache *idp.Cache[token], scope tokencache.Scope) (*token, error) {
	h := &x.Request.Header
	raw, isBearer := idp.CutBearer(h.Get(h.ResolveName(v.Header.name)))
	if raw == "" || (v.Header.scheme != "" && !isBearer) {
		if v.Optional {
			return nil, nil
		}
		return nil, idp.NoCredential(x, v.missing)
	}

	trusted := func(t *token) bool { return t.key == nil || (t.jwks == v.jwks && v.jwks.Trusts(x.Start, t.key)) }
	t, err := cache.Find(x, idp.Lookup{Scope: scope, Key: raw}, trusted, func() (idp.Entry[token], error) { return v.load(x, raw) })
	if err != nil {
		return nil, err
	}

	for _, period := range t.periods {
		if err := period.Check(x.Start.Unix()); err != nil {
			return nil, err
		}
	}
	return t, t.refusal
}

func (v *verifier) load(x *pdk.Exchange, raw string) (entry idp.Entry[token], err error) {
	if err := idp.CheckSyntax(raw); err != nil {
		return entry, err
	}
	t := &token{jwks: v.jwks}
	until := x.Start.Unix() + maxCacheSeconds
	response := ""
	server := v.JWKSURI
	if idp.IsJWT(raw) {
		err = v.readJWT(x, t, raw, v.VerifySignature)
	} else {
		server = v.Endpoint
		response, err = v.introspect(x, t, raw)
		expires, _ := idp.TimeClaim(response, v.introspectionRules.ExpiryClaim...) // the rules refuse a bad one
		until = min(until, cmp.Or(expires, until))
		if !v.CacheIntrospection {
			until = 0
		}
	}
	if err != nil {
		return entry, err
	}
	if err := v.policy.CheckKind(raw, response, v.Hint); err != nil {
		return entry, err
	}
	if idp.IsBoundToKey(t.claims) { // those of a JWT in the response
		return entry, idp.ErrBoundToKey
	}
	if response == "" || !v.TrustIntrospection {
		v.jwtRules.apply(t, t.claims)
	} else if err := v.jwtRules.unlessSetIn(&v.introspectionRules).checkValues(t.claims); err != nil {
		t.refusal = cmp.Or(t.refusal, idp.Explain(err, "%v; for another rule on opaque tokens, set that field with introspection_ before it",
			reason.Plain(idp.Reason(err))))
	}
	v.jwtRules.nameConsumer(t, t.claims)
	t.credential, t.distinction = idp.Caller(raw, server, response, t.claims)
	t.response = response
	t.label = idp.Label(raw, response, t.claims)

	bytes := tokencache.SizeOf[token](raw, response, t.claims, t.distinction, t.credential.Authority)
	bytes += signatureBytes + base64.RawURLEncoding.EncodedLen(len(t.claims)) // t.signed
	return idp.Entry[token]{Value: t, Until: until, Bytes: bytes, Token: t.credential.Token}, nil
}

func (v *verifier) readJWT(x *pdk.Exchange, t *token, raw string, verify bool) error {
	parsed, err := idp.ParseJWT(raw)
	if err != nil {
		return err
	}
	t.claims = parsed.Claims
	if !verify {
		return nil
	}
	if v.jwks == nil {
		return errors.New("the token is a JWT, but its jwks_uri is not set")
	}
	if err := v.jwks.PresentCertificate(x.View); err != nil {
		return err
	}
	t.key, err = v.jwks.Verify(x.Start, parsed, "")
	return err
}

// introspect fills in t for an opaque token, and returns the introspection response.
func (v *verifier) introspect(x *pdk.Exchange, t *token, raw string) (string, error) {
	if v.introspection == nil {
		return "", idp.Explain(errors.New("the token is opaque, but introspection is not configured"),
			"%v; introspection is not configured", reason.Plain(reason.Malformed(nil, raw)))
	}

	call := idp.NewCall(x, &idp.Client{Authorization: v.Authorization})
	call.Args, _ = url.ParseQuery(v.BodyArgs) // the schema has checked it

	response, err := v.introspection.IntrospectActive(call, raw, v.Hint)
	if err != nil {
		return "", err
	}

	v.introspectionRules.apply(t, response)
	v.introspectionRules.nameConsumer(t, response)
	t.claims = response

	if len(v.JWTClaim) > 0 {
		verify := v.VerifySignature && v.jwks != nil && !v.TrustIntrospection
		err = v.readJWT(x, t, idp.FindClaim(v.JWTClaim, response).Str, verify)
	}
	return response, err
}
