package hmacauth

import "github.com/sluice-gateway/sluice/shared/schema"

var hmacauthCredentialsDescriptions = schema.Descriptions{
	"consumer": "Consumer that owns the credential.",
	"username": "Username that clients send with the signature.",
	"secret":   "HMAC secret. Generated when unset.",
}
