package openidconnect

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// This file supplies access_token.claims to the conditions and templates of other plugins.

// claimParts are the parts of a session that have claims.
const claimParts = accessTokenPart | idTokenPart | introspectionPart

// Claims implements pdk.ClaimSource, in the order of identity.claim.
func (id *identity) Claims(pdk.View, string) pdk.Claims {
	return pdk.Claims{id.Introspection, id.accessClaims, id.idClaims, id.userInfo}
}

// publishClaims sets the request's claims, unless they rest on a client's JWT that nobody has verified.
func (r *request) publishClaims(id *identity) {
	isUnchecked := id.Method == byBearer && !r.VerifySignature && id.Introspection == ""
	if !isUnchecked {
		r.x.SetClaims(id, "")
	}
}

// keptClaims returns the named claims that a new session keeps.
func (r *request) keptClaims() []string {
	_, kept := r.x.Host().NamedClaims()
	return kept
}

// keptClaimsDigest identifies the keptClaims, and is "" if there are none.
func (r *request) keptClaimsDigest() string {
	kept := r.keptClaims()
	if len(kept) == 0 {
		return ""
	}
	return shortDigest(kept...)
}

// wantsNamedClaims reports whether new tokens must bring the claims that others name. A login may have begun on a
// node that knows more names than this one.
func (r *request) wantsNamedClaims() bool {
	return len(r.keptClaims()) > 0 || (r.login != nil && r.login.Claims != "")
}

// needsOfClaims returns what a session needs in order to have the named claims.
func needsOfClaims(names []string) *needs {
	if slices.Contains(names, pdk.AllClaims) {
		return &needs{parts: claimParts}
	}
	return &needs{claims: names}
}

// checkNamedClaims returns an error if a session began before a claim that the request needs was named, and so may have lost it.
func (r *request) checkNamedClaims(id *identity) error {
	needed, _ := r.x.Host().NamedClaims()
	if len(needed) == 0 || id.Method&byAccessToken != 0 {
		return nil
	}

	isOpaque := id.accessClaims == "" && id.Introspection == ""
	if isOpaque && !id.Asked {
		return fmt.Errorf("%w: the claims of its opaque access token", errDropped)
	}
	if id.Excerpt == nil || id.Excerpt.Parts&claimParts == claimParts {
		return nil
	}
	return id.Excerpt.check(needsOfClaims(needed))
}
