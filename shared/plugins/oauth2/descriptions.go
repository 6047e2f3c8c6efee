package oauth2

import "github.com/sluice-gateway/sluice/shared/schema"

var oauth2CredentialsDescriptions = schema.Descriptions{
	"consumer":      "Consumer that owns the application.",
	"name":          "Name of the application.",
	"client_id":     "OAuth 2.0 client ID. Generated when unset.",
	"client_secret": "OAuth 2.0 client secret. Generated when unset.",
	"hash_secret":   "Store the client secret as a hash.",
	"redirect_uris": "Allowed redirect URIs.",
	"client_type":   "Whether the client can keep a secret (confidential) or not (public).",
}

var oauth2AuthorizationCodesDescriptions = schema.Descriptions{
	"service":              "Service that the code is valid for. Null for global credentials.",
	"credential":           "Application that the code was issued to.",
	"code":                 "Authorization code.",
	"authenticated_userid": "ID of the end user who authorized the application.",
	"scope":                "Granted scopes, separated by spaces.",
	"challenge":            "PKCE code challenge.",
	"challenge_method":     "PKCE challenge method.",
	"plugin":               "Plugin instance that issued the code.",
}

var oauth2TokensDescriptions = schema.Descriptions{
	"service":              "Service that the token is valid for. Null for global credentials.",
	"credential":           "Application that the token was issued to.",
	"token_type":           "Token type.",
	"expires_in":           "Lifetime in seconds, from created_at. 0 is unlimited.",
	"access_token":         "Access token. Generated when unset.",
	"refresh_token":        "Refresh token, if the grant issues one.",
	"authenticated_userid": "ID of the end user who authorized the application.",
	"scope":                "Granted scopes, separated by spaces.",
}
