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
func sendAuthenticated[T any](p *Provider, c *Call, address string, send func() (T, error)) (T, error) {
	attempt := func(useVariant bool) (T, error) {
		audience := address
		if useVariant {
			audience = p.discoveredIssuer(c)
		}
		if err := c.authenticate(audience, useVariant); err != nil {
			var zero T
			return zero, err
		}
		return send()
	}

	preference := p.variantPreference(c)
	useVariant := preference != nil && preference.Load()
	result, firstErr := attempt(useVariant)
	if preference == nil || !refusesClient(firstErr) {
		return result, firstErr
	}

	result, err := attempt(!useVariant)
	if refusesClient(err) {
		return result, firstErr
	}
	if err == nil {
		preference.Store(!useVariant)
	}
	return result, err
}

// refusesClient reports whether err is the provider's refusal of the gateway's client credentials.
func refusesClient(err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.OfClient
}

// variantPreference returns the flag that selects the variant for a call, or nil if the call has no variant.
func (p *Provider) variantPreference(c *Call) *atomic.Bool {
	switch c.method() {
	case SecretJWT, PrivateKeyJWT:
		return &p.assertsToIssuer
	case SecretBasic:
		credentials := c.Client.ID + c.Client.Secret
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
