package idp

import (
	"fmt"
	"net/http"

	"github.com/tidwall/gjson"
)

const (
	introspectionEndpoint = "introspection endpoint"
	userInfoEndpoint      = "userinfo endpoint"
)

// Refusal is an error response of the provider (RFC 6749, section 5.2).
type Refusal struct {
	Status int
	// Code is the OAuth error code, or "".
	Code string
	// OfClient is set if the provider refused the gateway's client, not the caller's credential.
	OfClient bool

	description string
}

// Error implements error.
func (r *Refusal) Error() string {
	text := fmt.Sprintf("status %d, error %.64q", r.Status, r.Code)
	if r.OfClient { // other descriptions can quote the caller's credential
		text += fmt.Sprintf(" (%.300q); check client_id, client_secret, client_auth and the client's grants at the provider", r.description)
	}
	return text
}

// statusError converts an error response. It wraps ErrUnavailable unless the provider refused the
// caller's credential.
func (c *Call) statusError(endpoint string, status int, body []byte) error {
	r := &Refusal{Status: status, Code: gjson.GetBytes(body, "error").Str, description: gjson.GetBytes(body, "error_description").Str}
	hasHeader := c.Client.Authorization != ""
	switch {
	case c.FromCaller || (c.Client.ID == "" && !hasHeader) || endpoint == userInfoEndpoint:
	case endpoint == introspectionEndpoint:
		// An unknown token gets status 200 (RFC 7662, section 2.3). Public clients cannot introspect.
		r.OfClient = (hasHeader || c.method() != None) && r.Code != "invalid_token" &&
			(status == http.StatusUnauthorized || status == http.StatusForbidden || r.Code == "invalid_client")
	default:
		// For a wrong secret, Keycloak sends unauthorized_client, and Auth0 access_denied with status 401.
		r.OfClient = r.Code == "invalid_client" || r.Code == "unauthorized_client" || r.Code == "access_denied" && status == http.StatusUnauthorized
	}
	if r.OfClient || status >= 500 || status == http.StatusTooManyRequests {
		return Unavailable(endpoint, r)
	}
	return fmt.Errorf("%s: %w", endpoint, r)
}
