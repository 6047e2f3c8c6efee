package nginx

import (
	"slices"
	"strings"
)

const challengePrefix = "/.well-known/acme-challenge"

// exemption lists the starts of the Ingress paths that need no authentication, or no HTTPS.
type exemption []string

func (e exemption) covers(path string) bool {
	if path == "" {
		path = "/"
	}
	return slices.ContainsFunc(e, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// exemption reads no-auth-locations or no-tls-redirect-locations. IsChallenge stands for their default.
func (r *reader) exemption(key string) exemption {
	e := exemption(r.list(key, challengePrefix))
	if !e.covers(challengePrefix + "/") {
		r.v.WarnKey(r.ref(), r.configMapKey(key), "IgnoredKey", "%s applies, but ACME challenges are exempt although it does not list them", r.describe(key))
	}
	return slices.DeleteFunc(e, func(prefix string) bool { return prefix == challengePrefix })
}
