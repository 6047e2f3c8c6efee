package jwt

import "github.com/sluice-gateway/sluice/shared/schema"

var jwtSecretsDescriptions = schema.Descriptions{
	"consumer":       "Consumer that owns the credential.",
	"key":            "Value that tokens carry in the key claim, iss by default. Generated when unset.",
	"secret":         "Secret for the HMAC algorithms. Generated when unset.",
	"rsa_public_key": "PEM public key for the asymmetric algorithms.",
	"algorithm":      "Algorithm that tokens must be signed with.",
}
