package idp

import (
	"errors"
	"net/url"
	"sync/atomic"
)

// Providers disagree on two details of client authentication, and discovery tells neither:
//   - The audience of an assertion is the endpoint. The variant is the issuer, which Auth0 documents and
//     Keycloak requires for revocation.
//   - Basic credentials are form-encoded (RFC 6749, section 2.3.1). The variant sends them raw, for providers that
//     do not decode them, such as Glewlwyd.

// sendAuthenticated authenticates a call to address and runs send. If the provider refuses the client, it
// tries the other variant once. Later calls start with the one that was accepted.
func sendAuthenticated[T any](p *Provider, c *Call, address string, send func() (T, error)) (result T, err error) {
	attempt := func(variant bool) (refused bool) {
		audience := address
		if variant {
			audience = p.discoveredIssuer(c)
		}
		if err = c.authenticate(audience, variant); err == nil {
			result, err = send()
		}
		refusal, ok := errors.AsType[*Refusal](err)
		return ok && refusal.OfClient
	}

	preference := p.variantPreference(c)
	variant := preference != nil && preference.Load()
	refused := attempt(variant)
	if !refused || preference == nil {
		return result, err
	}

	first := err
	refused = attempt(!variant)
	if refused {
		return result, first
	}
	if err == nil {
		preference.Store(!variant)
	}
	return result, err
}

// variantPreference returns the flag that selects the variant for a call, or nil if it has none.
func (p *Provider) variantPreference(c *Call) *atomic.Bool {
	switch credentials := c.Client.ID + c.Client.Secret; c.method() {
	case SecretJWT, PrivateKeyJWT:
		return &p.assertsToIssuer
	case SecretBasic:
		if url.QueryEscape(credentials) != credentials {
			return &p.sendsRawBasic
		}
	}
	return nil
}

// discoveredIssuer returns the issuer as the provider spells it, or else the configured one.
func (p *Provider) discoveredIssuer(c *Call) string {
	if m := p.discovery.cached(c.Now); m != nil && m.Issuer != "" {
		return m.Issuer
	}
	return p.Issuer
}
