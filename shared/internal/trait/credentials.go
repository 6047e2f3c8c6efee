package trait

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
)

// Credentials names the headers, query arguments and body fields in which a config reads or sends credentials. Logs
// and mirrors do not get their values. Cookies and the headers whose name [SuggestsCredential] need no declaration.
type Credentials struct {
	// Read is masked in the whole workspace, because clients send their credentials to its other routes too.
	Read []string
	// Local is masked only where the config applies. It is for what the plugin sends, and for names with other uses.
	Local []string
	// Unnamed means that another server or foreign code decides what is a credential. Where the config applies, each
	// query argument that [SuggestsCredential] is masked.
	Unnamed bool
}

// UnnamedCredentials is [Plugin.Credentials] for a plugin that cannot name any.
func UnnamedCredentials(json.RawMessage) Credentials { return Credentials{Unnamed: true} }

// ConfigStrings returns the strings, and those of the lists, at some GJSON paths of a config.
func ConfigStrings(config json.RawMessage, paths ...string) (list []string) {
	for _, path := range paths {
		for _, v := range gjson.GetBytes(config, path).Array() {
			if v.Str != "" {
				list = append(list, v.Str)
			}
		}
	}
	return list
}

// ConfigNames is like [ConfigStrings], but cuts off what follows a colon, such as the scheme in "authorization:bearer".
func ConfigNames(config json.RawMessage, paths ...string) []string {
	names := ConfigStrings(config, paths...)
	for i := range names {
		names[i], _, _ = strings.Cut(names[i], ":")
	}
	return names
}

var (
	credentialEndings = []string{"key", "token", "secret", "password", "auth", "authorization", "jwt", "credential", "signature", "assertion"}
	harmlessKeys      = []string{
		"cache-key", "idempotency-key", "websocket-key", "surrogate-key", "page_token", "pagetoken", "page-token", "postman-token",
	}
)

// CredentialEndings returns the endings that [SuggestsCredential] looks for.
func CredentialEndings() []string { return slices.Clone(credentialEndings) }

// SuggestsCredential reports whether a name ends like that of a credential, as X-Api-Key and access_token do.
func SuggestsCredential(name string) bool {
	return hasEnding(name, credentialEndings) && !hasEnding(name, harmlessKeys)
}

// hasEnding ignores the case of name. Each ending is in lower case, and starts with a letter.
func hasEnding(name string, endings []string) bool {
	for _, ending := range endings {
		start := len(name) - len(ending)
		if start >= 0 && name[start]|0x20 == ending[0] && strings.EqualFold(name[start:], ending) {
			return true
		}
	}
	return false
}
