package basicauth

import "github.com/sluice-gateway/sluice/shared/schema"

var basicauthCredentialsDescriptions = schema.Descriptions{
	"consumer": "Consumer that owns the credential.",
	"username": "Username for basic authentication.",
	"password": "Password. Stored as a hash.",
}
