package openidconnect

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// credentialFields returns the fields that select the accepted credentials and how they are verified.
func credentialFields() []schema.Field {
	return []schema.Field{
		enumListField("auth_methods", methodNames, "Accepted kinds of credentials.", methodNames...),
		stringField("anonymous", nil, "ID or username of the consumer to use when authentication fails."),
		boolField("run_on_preflight", true, "Authenticates OPTIONS requests too."),
		boolField("hide_credentials", true, "Removes the accepted credential from the upstream request."),
		enumListField("bearer_token_param_type", locations, "Where to look for a bearer token.", "body", "cookie", "header", "query"),
		schema.HeaderName().Named("bearer_token_header_name").Described("The only header to read a bearer token from."),
		stringField("bearer_token_cookie_name", nil, "Cookie to read a bearer token from."),
		enumListField("password_param_type", locations, "Where to look for a username and password.", locations...),
		enumListField("client_credentials_param_type", locations, "Where to look for a client ID and secret.", locations...),
		stringField("refresh_token_param_name", nil, "Header or argument that carries a refresh token."),
		enumListField("refresh_token_param_type", locations, "Where to look for a refresh token.", locations...),
		referenceListField("issuers_allowed", "Accepted values of the iss claim; unset means the provider's own."),
		numberField("leeway", 0, "Tolerated clock skew, in seconds."),
		numberField("max_age", nil, "Maximum seconds since the user's login at the provider (auth_time)."),
		boolField("verify_signature", true, "Verifies JWT signatures. Disable only for debugging."),
		boolField("verify_claims", true, "Verifies the issuer, and that tokens are for client_id. Expiry and issuers_allowed always apply."),
		boolField("enable_hs_signatures", false, "Accepts HMAC signatures made with the client secret."),
		enumListField("ignore_signature", []string{}, "Methods whose JWTs skip the signature check, as the provider vouches for them directly.",
			"authorization_code", "client_credentials", "introspection", "password", "refresh_token", "session", "userinfo"),
		boolField("introspect_jwt_tokens", false, "Introspects JWT access tokens too, to detect revocation."),
		idp.TokenPolicyField(),
		boolField("introspection_check_active", true, "Requires \"active\": true in introspection responses."),
		boolField("search_user_info", false, "Adds the userinfo response to the claims."),
		stringField("jwt_session_cookie", nil, "Cookie that must equal the jwt_session_claim of a bearer JWT."),
		stringField("jwt_session_claim", "sid", "Claim to compare with jwt_session_cookie."),
		enumField("proof_of_possession_mtls", "off",
			"Checks that tokens are bound to the client certificate: all (strict) or those with a cnf claim (optional).",
			"off", "optional", "strict"),
		boolField("proof_of_possession_auth_methods_validation", true, "Refuses auth_methods that cannot prove possession."),
	}
}

type credentialConfig struct {
	AuthMethods                methodSet `json:"auth_methods"`
	Anonymous                  string    `json:"anonymous"`
	RunOnPreflight             bool      `json:"run_on_preflight"`
	HideCredentials            bool      `json:"hide_credentials"`
	BearerTokenParamType       []string  `json:"bearer_token_param_type"`
	BearerTokenHeaderName      string    `json:"bearer_token_header_name"`
	BearerTokenCookieName      string    `json:"bearer_token_cookie_name"`
	PasswordParamType          []string  `json:"password_param_type"`
	ClientCredentialsParamType []string  `json:"client_credentials_param_type"`
	RefreshTokenParamName      string    `json:"refresh_token_param_name"`
	RefreshTokenParamType      []string  `json:"refresh_token_param_type"`
	IssuersAllowed             []string  `json:"issuers_allowed"`
	Leeway                     float64   `json:"leeway"`
	MaxAge                     *float64  `json:"max_age"`
	VerifySignature            bool      `json:"verify_signature"`
	VerifyClaims               bool      `json:"verify_claims"`
	EnableHSSignatures         bool      `json:"enable_hs_signatures"`
	IgnoreSignature            methodSet `json:"ignore_signature"`
	IntrospectJWTTokens        bool      `json:"introspect_jwt_tokens"`
	IntrospectionCheckActive   bool      `json:"introspection_check_active"`
	SearchUserInfo             bool      `json:"search_user_info"`
	JWTSessionCookie           string    `json:"jwt_session_cookie"`
	JWTSessionClaim            string    `json:"jwt_session_claim"`
	ProofMTLS                  string    `json:"proof_of_possession_mtls"`
	ProofAuthMethodsValidation bool      `json:"proof_of_possession_auth_methods_validation"`
}

// claimFields returns the fields that authorize requests and map claims to consumers.
func claimFields() []schema.Field {
	return []schema.Field{
		stringListField("scopes_claim", "Path of the claim with the scopes.", "scope"),
		stringListField("scopes_required", "Required scopes: any one entry, with all of its space-separated values."),
		stringListField("audience_claim", "Path of the claim with the audiences.", "aud"),
		stringListField("audience_required", "Required audiences, in the form of scopes_required. Unset, a token must name one of client_id, if that is set."),
		stringListField("groups_claim", "Path of the claim with the groups.", "groups"),
		stringListField("groups_required", "Required groups, in the form of scopes_required."),
		stringListField("roles_claim", "Path of the claim with the roles.", "roles"),
		stringListField("roles_required", "Required roles, in the form of scopes_required."),
		stringListField("claims_forbidden", "Claims that a token must not have."),
		stringListField("domains", "Accepted values of the hd claim."),
		schema.ArrayOf(schema.ArrayOf(schema.Field{Type: schema.String})).Named("consumer_claims").
			Described("Paths of claims that name a consumer; the first match wins."),
		stringListField("consumer_claim", "Path of one claim that names a consumer, tried after consumer_claims."),
		enumListField("consumer_by", []string{"custom_id", "username"}, "Consumer fields to match, in order.", "custom_id", "id", "username"),
		boolField("by_username_ignore_case", false, "Matches usernames case-insensitively."),
		boolField("consumer_optional", false, "Admits requests that match no consumer."),
		stringListField("consumer_groups_claim", "Path of the claim that names consumer groups."),
		boolField("consumer_groups_optional", false, "Admits requests that match no consumer group."),
		stringListField("credential_claim", "Path of the claim that identifies the credential, as for rate limiting.", "sub"),
		stringListField("authenticated_groups_claim", "Path of the claim with groups for the acl plugin."),
	}
}

type claimConfig struct {
	ScopesClaim              []string   `json:"scopes_claim"`
	ScopesRequired           []string   `json:"scopes_required"`
	AudienceClaim            []string   `json:"audience_claim"`
	AudienceRequired         []string   `json:"audience_required"`
	GroupsClaim              []string   `json:"groups_claim"`
	GroupsRequired           []string   `json:"groups_required"`
	RolesClaim               []string   `json:"roles_claim"`
	RolesRequired            []string   `json:"roles_required"`
	ClaimsForbidden          []string   `json:"claims_forbidden"`
	Domains                  []string   `json:"domains"`
	ConsumerClaims           [][]string `json:"consumer_claims"`
	ConsumerClaim            []string   `json:"consumer_claim"`
	ConsumerBy               []string   `json:"consumer_by"`
	ByUsernameIgnoreCase     bool       `json:"by_username_ignore_case"`
	ConsumerOptional         bool       `json:"consumer_optional"`
	ConsumerGroupsClaim      []string   `json:"consumer_groups_claim"`
	ConsumerGroupsOptional   bool       `json:"consumer_groups_optional"`
	CredentialClaim          []string   `json:"credential_claim"`
	AuthenticatedGroupsClaim []string   `json:"authenticated_groups_claim"`
}

// headerFields returns the fields that forward tokens and claims in headers.
func headerFields() []schema.Field {
	return []schema.Field{
		claimHeaders().Named("upstream_headers").Described("Request headers to set from claims."),
		stringListField("upstream_headers_claims", "Top-level claims for upstream_headers_names, in order."),
		stringListField("upstream_headers_names", "Request headers to set from upstream_headers_claims."),
		stringField("upstream_access_token_header", "authorization:bearer", "Request header for the access token; authorization:bearer adds the scheme."),
		stringField("upstream_access_token_jwk_header", nil, "Request header for the access token's signing key, in base64."),
		stringField("upstream_id_token_header", nil, "Request header for the ID token."),
		stringField("upstream_id_token_jwk_header", nil, "Request header for the ID token's signing key, in base64."),
		stringField("upstream_refresh_token_header", nil, "Request header for the refresh token."),
		stringField("upstream_introspection_header", nil, "Request header for the introspection response, in base64."),
		stringField("upstream_user_info_header", nil, "Request header for the userinfo response, in base64."),
		stringField("upstream_session_id_header", nil, "Request header for the session ID."),
		claimHeaders().Named("downstream_headers").Described("Response headers to set from claims."),
		stringListField("downstream_headers_claims", "Top-level claims for downstream_headers_names, in order."),
		stringListField("downstream_headers_names", "Response headers to set from downstream_headers_claims."),
		stringField("downstream_access_token_header", nil, "Response header for the access token; authorization:bearer adds the scheme."),
		stringField("downstream_access_token_jwk_header", nil, "Response header for the access token's signing key, in base64."),
		stringField("downstream_id_token_header", nil, "Response header for the ID token."),
		stringField("downstream_id_token_jwk_header", nil, "Response header for the ID token's signing key, in base64."),
		stringField("downstream_refresh_token_header", nil, "Response header for the refresh token."),
		stringField("downstream_introspection_header", nil, "Response header for the introspection response, in base64."),
		stringField("downstream_user_info_header", nil, "Response header for the userinfo response, in base64."),
		stringField("downstream_session_id_header", nil, "Response header for the session ID."),
	}
}

type headerConfig struct {
	UpstreamHeaders                []claimHeader `json:"upstream_headers"`
	UpstreamHeadersClaims          []string      `json:"upstream_headers_claims"`
	UpstreamHeadersNames           []string      `json:"upstream_headers_names"`
	UpstreamAccessTokenHeader      string        `json:"upstream_access_token_header"`
	UpstreamAccessTokenJWKHeader   string        `json:"upstream_access_token_jwk_header"`
	UpstreamIDTokenHeader          string        `json:"upstream_id_token_header"`
	UpstreamIDTokenJWKHeader       string        `json:"upstream_id_token_jwk_header"`
	UpstreamRefreshTokenHeader     string        `json:"upstream_refresh_token_header"`
	UpstreamIntrospectionHeader    string        `json:"upstream_introspection_header"`
	UpstreamUserInfoHeader         string        `json:"upstream_user_info_header"`
	UpstreamSessionIDHeader        string        `json:"upstream_session_id_header"`
	DownstreamHeaders              []claimHeader `json:"downstream_headers"`
	DownstreamHeadersClaims        []string      `json:"downstream_headers_claims"`
	DownstreamHeadersNames         []string      `json:"downstream_headers_names"`
	DownstreamAccessTokenHeader    string        `json:"downstream_access_token_header"`
	DownstreamAccessTokenJWKHeader string        `json:"downstream_access_token_jwk_header"`
	DownstreamIDTokenHeader        string        `json:"downstream_id_token_header"`
	DownstreamIDTokenJWKHeader     string        `json:"downstream_id_token_jwk_header"`
	DownstreamRefreshTokenHeader   string        `json:"downstream_refresh_token_header"`
	DownstreamIntrospectionHeader  string        `json:"downstream_introspection_header"`
	DownstreamUserInfoHeader       string        `json:"downstream_user_info_header"`
	DownstreamSessionIDHeader      string        `json:"downstream_session_id_header"`
}

// errorFields returns the fields that configure error responses.
func errorFields() []schema.Field {
	return []schema.Field{
		stringField("unauthorized_error_message", "Unauthorized", "Message of 401 responses."),
		urlListField("unauthorized_redirect_uri", "Redirect target that replaces 401 responses."),
		boolField("unauthorized_destroy_session", true, "Ends the session of a request that gets 401."),
		stringField("forbidden_error_message", "Forbidden", "Message of 403 responses."),
		urlListField("forbidden_redirect_uri", "Redirect target that replaces 403 responses."),
		boolField("forbidden_destroy_session", false, "Ends the session of a request that gets 403."),
		urlListField("unexpected_redirect_uri", "Redirect target that replaces 503 responses."),
		boolField("display_errors", false, "Adds the reason to error messages."),
		boolField("expose_error_code", true, "Adds the RFC 6750 error code to WWW-Authenticate."),
	}
}

type errorConfig struct {
	UnauthorizedErrorMessage   string   `json:"unauthorized_error_message"`
	UnauthorizedRedirectURI    []string `json:"unauthorized_redirect_uri"`
	UnauthorizedDestroySession bool     `json:"unauthorized_destroy_session"`
	ForbiddenErrorMessage      string   `json:"forbidden_error_message"`
	ForbiddenRedirectURI       []string `json:"forbidden_redirect_uri"`
	ForbiddenDestroySession    bool     `json:"forbidden_destroy_session"`
	UnexpectedRedirectURI      []string `json:"unexpected_redirect_uri"`
	DisplayErrors              bool     `json:"display_errors"`
	ExposeErrorCode            bool     `json:"expose_error_code"`
}
