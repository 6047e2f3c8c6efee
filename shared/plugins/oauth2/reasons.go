package oauth2

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// reasonMember holds the reason for operators in an error response, until takeReason removes it.
const reasonMember = "reason"

func withReason(response schema.Object, why string) schema.Object {
	response[reasonMember] = why
	return response
}

// takeReason removes the reason from a response, and returns it after the error code. If the response has no
// reason, its error_description is used, which is then precise and does not quote the request.
func takeReason(response schema.Object) string {
	code, failed := response["error"].(string)
	if !failed {
		return ""
	}
	why, given := response[reasonMember].(string)
	if !given {
		why, _ = response["error_description"].(string)
	}
	delete(response, reasonMember)
	return code + ": " + why
}

func describeUnknownToken(x *pdk.Exchange, text string) string {
	if x.View.ByKey(Tokens, "refresh_token", text) != nil {
		return "the token is a refresh token, not an access token"
	}
	return reason.Format(&x.Text, "unknown token: this gateway did not issue it, or it was deleted, refreshed or expired%v", reason.Flaw(text))
}

func describeExpired(x *pdk.Exchange, what reason.Plain, expiresAt float64) string {
	return reason.Format(&x.Text, "%v expired %v ago", what, reason.Seconds(float64(x.Start.UnixMilli())/1000-expiresAt))
}

func (p *plugin) describeInsecure(x *pdk.Exchange) string {
	const plain = "the request arrived without TLS, and "
	switch {
	case !p.AcceptHTTPIfAlreadyTerminated:
		return plain + "accept_http_if_already_terminated is false"
	case !x.Request.Trusted:
		return plain + "its sender is not in trusted_ips"
	}
	return plain + "does not have exactly one X-Forwarded-Proto header with https"
}

func describeGrantType(x *pdk.Exchange, kind string) string {
	switch kind {
	case "":
		return "no grant_type in the query, or in a form, multipart or JSON body"
	case grantClient:
		return "grant_type is client_credentials, but enable_client_credentials is false"
	case grantPassword:
		return "grant_type is password, but enable_password_grant is false"
	}
	return reason.Format(&x.Text, "grant_type is %v, expected authorization_code, client_credentials, password or refresh_token", reason.Unverified(kind))
}

func describeResponseType(x *pdk.Exchange, kind string) string {
	switch kind {
	case "code":
		return "response_type is code, but enable_authorization_code is false"
	case "token":
		return "response_type is token, but enable_implicit_grant is false"
	}
	return reason.Format(&x.Text, "response_type is %v, expected code or token", reason.Unverified(kind))
}

// invalidClient returns the response for a client that is unknown, lacks redirect URIs or sent a wrong secret.
func invalidClient(x *pdk.Exchange, id string, client *Credential, needsRedirect bool) schema.Object {
	var why string
	switch {
	case id == "":
		why = "no client_id in the parameters or in Basic credentials"
	case client == nil:
		why = "no application has the client_id" // it may be the secret
	case needsRedirect && len(client.RedirectURIs) == 0:
		why = reason.Format(&x.Text, "application %v has no redirect_uris, which this grant requires", client.Name)
	default:
		why = reason.Format(&x.Text, "missing or wrong client_secret for application %v", client.Name)
	}
	return withReason(errorResponse("invalid_client", "Invalid client authentication"), why)
}

func invalidRedirect(x *pdk.Exchange, client *Credential, in *parameters) schema.Object {
	var registered []string
	for _, uri := range client.RedirectURIs {
		registered = append(registered, publicURL(uri))
	}
	why := reason.Format(&x.Text, "redirect_uri is %v, but application %v has %v",
		reason.Unverified(publicURL(in.get("redirect_uri"))), client.Name, registered)
	return withReason(errorResponse("invalid_request", "Invalid redirect_uri that does not match with any redirect_uri created with the application"), why)
}

// publicURL returns a URL without its user information and query, which may be secret.
func publicURL(uri string) string {
	uri, _, hasQuery := strings.Cut(uri, "?")
	if scheme, rest, ok := strings.Cut(uri, "://"); ok {
		uri = scheme + "://" + rest[strings.LastIndexByte(rest, '@')+1:]
	}
	if hasQuery {
		uri += " with a query"
	}
	return uri
}

func invalidProvisionKey(in *parameters) schema.Object {
	why := "provision_key is not that of this plugin"
	if in.get("provision_key") == "" {
		why = "no provision_key in the parameters"
	}
	return withReason(errorResponse("invalid_provision_key", "Invalid provision_key"), why)
}

// invalidScope returns the response for an error of validateScope.
func (p *plugin) invalidScope(x *pdk.Exchange, in *parameters, e *errorBody) schema.Object {
	response := errorResponse(e.Error, e.Description)
	for word := range strings.FieldsSeq(in.get("scope")) {
		if !p.allowsScope(word) {
			return withReason(response, reason.Format(&x.Text, "the request has the scope %v, but scopes has %v", reason.Unverified(word), p.Scopes))
		}
	}
	return withReason(response, reason.Format(&x.Text, "the request needs one scope parameter with some of %v", p.Scopes))
}
