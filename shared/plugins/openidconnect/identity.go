package openidconnect

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/oauth2"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// tokenSet holds the tokens that result from authentication. Sessions store it.
type tokenSet struct {
	Method authMethod `json:"m"`
	// Client is the ID of the configured client that was selected.
	Client  string `json:"c,omitempty"`
	Access  string `json:"a"`
	IDToken string `json:"i,omitempty"`
	Refresh string `json:"r,omitempty"`
	// Caller is the client whose own credentials obtained the tokens, or "".
	Caller string `json:"g,omitempty"`
	// Expires is the access token's expiry in Unix seconds, 0 if unknown.
	Expires int64 `json:"e,omitempty"`
	// Scope is what the token endpoint granted.
	Scope string `json:"s,omitempty"`
	// Introspection is the introspection response as a JSON object, or "".
	Introspection string `json:"n,omitempty"`
	// Unverified is set if the access token is a JWT whose signature could not be verified. It then counts as opaque.
	Unverified bool `json:"v,omitempty"`
	// Asked is set if the access token is opaque, and the provider was asked for the claims that other plugins name.
	Asked bool `json:"q,omitempty"`
	// Excerpt is nil unless a session has dropped some of the above.
	Excerpt *excerpt `json:"x,omitempty"`
}

// identity is a verified tokenSet and everything that one config derives from it. It is shared between
// requests, and immutable except for its atomic fields.
type identity struct {
	tokenSet
	accessClaims, idClaims, userInfo string // JSON objects, or ""
	// userInfoCall identifies the request that returned userInfo, or is ""; see needs.
	userInfoCall string

	// The fields below record what the verification relied on, so that isStillTrusted can check it again.
	provider         *idp.Provider
	accessKey, idKey *idp.Key
	gatewayToken     *oauth2.Token
	revocationKey    string
	freshUntil       int64

	// Values that are checked on every request.
	notBefore, authTime int64
	thumbprint          string // SHA-256 thumbprint of the client certificate that the token is bound to
	sessionClaim        string
	forbidden           error
	consumerNames       []string
	consumerGroupNames  []string

	credential           pdk.Credential
	subject, label       string
	claimsDigest         string
	groups               []string
	upstream, downstream []pdk.Field

	// Results of earlier requests, reused to avoid allocations.
	consumerGroups atomic.Pointer[[]*entity.ConsumerGroup]
	issued         atomic.Pointer[issuedSession]
}

func (r *request) newIdentity(t tokenSet) *identity {
	return &identity{tokenSet: t, provider: r.provider, freshUntil: math.MaxInt64, revocationKey: r.revocationKey(t.Access)}
}

// size estimates the memory use of an identity in bytes. withSession includes a session issued for it.
func (id *identity) size(withSession bool) int {
	n := tokencache.SizeOf[identity](id.Access, id.IDToken, id.Refresh, id.Introspection, id.accessClaims, id.idClaims, id.userInfo,
		id.revocationKey, id.claimsDigest, id.credential.Authority)
	n += idp.SizeOfHeaders(id.upstream) + idp.SizeOfHeaders(id.downstream)
	n += tokencache.SizeOfList(id.groups) + tokencache.SizeOfList(id.consumerGroupNames)
	if id.Excerpt != nil { // it holds the claims once more
		n += excerptBytes + len(id.Introspection) + len(id.accessClaims) + len(id.idClaims) + len(id.userInfo)
	}
	if withSession { // a session holds the tokens twice, and compression offsets their Base64 overhead
		n += sessionBytes + 2*(len(id.Access)+len(id.IDToken)+len(id.Refresh)+len(id.Introspection))
	}
	return n
}

const (
	// sessionBytes estimates the memory of an issuedSession without its tokens.
	sessionBytes = 768
	// excerptBytes estimates the memory of an excerpt without its claims.
	excerptBytes = 1536
)

// accessClaim returns a claim about the access token.
func (id *identity) accessClaim(path ...string) gjson.Result {
	return idp.FindClaim(path, id.Introspection, id.accessClaims)
}

// claim returns a claim about the access token or the user.
func (id *identity) claim(path ...string) gjson.Result {
	return idp.FindClaim(path, id.Introspection, id.accessClaims, id.idClaims, id.userInfo)
}

// applyTimeClaims restricts the identity's validity period to the exp, nbf and iat claims of its access
// token.
func (id *identity) applyTimeClaims() error {
	for _, object := range []string{id.accessClaims, id.Introspection} {
		for _, name := range []string{"exp", "nbf", "iat"} {
			seconds, err := idp.TimeClaim(object, name)
			switch {
			case err != nil:
				return err
			case seconds == 0:
			case name == "exp":
				id.Expires = min(seconds, cmp.Or(id.Expires, seconds))
			case name == "nbf" && id.Method&byAccessToken != 0:
				id.notBefore = max(id.notBefore, seconds)
			default:
				id.notBefore = max(id.notBefore, seconds-idp.IssuerSkew)
			}
		}
	}
	return nil
}

// completeIdentity derives the remaining fields of an identity from its verified tokens.
func (r *request) completeIdentity(id *identity) (*identity, error) {
	if r.records.logouts.has(r.x, id.revocationKey) {
		return nil, errRevoked
	}
	if err := id.applyTimeClaims(); err != nil {
		return nil, err
	}

	if err := r.addUserInfo(id); err != nil {
		return nil, err
	}

	if r.MaxAge != nil {
		claim := id.claim("auth_time")
		id.authTime = claim.Int()
		if id.authTime == 0 && claim.Type == gjson.String {
			id.authTime = max(claim.Time().Unix(), 1) // AD FS's access tokens have an RFC 3339 time
		}
	}
	if r.ProofMTLS != "off" {
		id.thumbprint = id.accessClaim("cnf", "x5t#S256").String()
	}
	if r.JWTSessionCookie != "" {
		id.sessionClaim = id.accessClaim(r.JWTSessionClaim).String()
	}

	id.forbidden = cmp.Or(r.checkApplication(id), r.checkClaims(id))
	for _, path := range r.ConsumerClaims {
		if v := id.claim(path...); v.Type == gjson.String || v.Type == gjson.Number {
			id.consumerNames = append(id.consumerNames, v.String())
		}
	}
	id.consumerGroupNames = idp.ClaimValues(id.claim(r.ConsumerGroupsClaim...))
	id.groups = slices.Clip(idp.ClaimValues(id.claim(r.AuthenticatedGroupsClaim...)))

	name := idp.HeaderValue(id.claim(r.CredentialClaim...))
	id.credential = pdk.Credential{ID: name, Key: name, Token: id.Access}
	if id.Unverified {
		id.credential.Token = "" // later plugins would trust its claims
	}
	if id.Method != byKongOAuth2 {
		id.credential.Authority = idp.Authority(r.provider.Issuer, id.Introspection, id.accessClaims, id.idClaims)
	}
	id.subject = idp.HeaderValue(id.claim("sub"))
	id.label = idp.Label(id.Access, id.Introspection, id.accessClaims, id.idClaims, id.userInfo)
	id.claimsDigest = id.digest()
	id.upstream = applyRules(r.upstreamRules, id)
	id.downstream = applyRules(r.downstreamRules, id)
	return id, nil
}

// addUserInfo sets an identity's userinfo claims, if the config uses them.
func (r *request) addUserInfo(id *identity) error {
	isWanted := r.SearchUserInfo || r.UpstreamUserInfoHeader != "" || r.DownstreamUserInfoHeader != ""
	if !isWanted || id.userInfo != "" || id.Method == byKongOAuth2 || r.isExpired(id) {
		return nil
	}

	if id.Access == "" {
		id.userInfoCall = r.needs.userInfoCall
		id.userInfo = id.Excerpt.object(userInfoSource)
		return nil
	}

	err := r.fetchUserInfo(id)
	if err == nil {
		id.userInfoCall = r.needs.userInfoCall
	}

	// Ignore errors other than outages. The userinfo endpoint rejects tokens that have no user, and
	// such tokens simply get no userinfo claims.
	if isOutage(err) && !idp.MayBeRejection(err) {
		return err
	}
	return nil
}
