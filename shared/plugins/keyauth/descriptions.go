package keyauth

import "github.com/sluice-gateway/sluice/shared/schema"

var keyauthCredentialsDescriptions = schema.Descriptions{
	"consumer": "Consumer that owns the credential.",
	"key":      "API key. Generated when unset.",
}
