package mtlsauth

import "github.com/sluice-gateway/sluice/shared/schema"

var mtlsAuthCredentialsDescriptions = schema.Descriptions{
	"consumer":   "Consumer that owns the credential.",
	"lookup_key": "Internal index derived from the subject name and CA.",
}
