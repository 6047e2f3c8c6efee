package htpasswdauth

import (
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Hints lays out the form of [Plugin].
var Hints = schema.Hints{
	Summary:   "Authenticates users by the password hashes of an htpasswd file, without consumers.",
	Category:  layout.Authentication,
	First:     layout.Paths("htpasswd realm hide_credentials"),
	Multiline: layout.Paths("htpasswd"),
}
