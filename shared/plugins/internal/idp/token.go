package idp

import (
	"errors"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// MaxCredentialBytes is the maximum length of a token or password.
const MaxCredentialBytes = 32 << 10

// CutBearer returns a header value without the scheme Bearer, and whether it had that scheme.
func CutBearer(value string) (token string, found bool) {
	const scheme = "bearer "
	if len(value) > len(scheme) && pdk.EqualFold(value[:len(scheme)], scheme) {
		return strings.TrimSpace(value[len(scheme):]), true
	}
	return value, false
}

// CheckSyntax refuses a text that cannot be a token.
func CheckSyntax(token string) error {
	if len(token) > MaxCredentialBytes || strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return Explain(errors.New("malformed token"), "malformed token: expected at most %v visible ASCII characters%v", MaxCredentialBytes, reason.Flaw(token))
	}
	return nil
}

// CheckActive checks that an introspection response describes an active token. Unless strict is
// set, the response may omit "active".
func CheckActive(response string, strict bool) error {
	switch active := gjson.Get(response, "active").Type; {
	case active == gjson.False:
		return Explain(ErrInactive, "token not active: the introspection endpoint responded with active=false")
	case strict && active != gjson.True:
		return Explain(ErrInactive, "token not active: the introspection response lacks active=true")
	}
	return nil
}

// IntrospectActive returns the introspection response for an active token, whose kind
// [TokenPolicy.CheckKind] must then check. hint may be "".
func (p *Provider) IntrospectActive(c *Call, token, hint string) (string, error) {
	c.Args.Set("token", token)
	if hint != "" {
		c.Args.Set("token_type_hint", hint)
	}
	response, err := p.Introspect(c)
	if err != nil {
		return "", err
	}
	if err := CheckActive(response, true); err != nil {
		return response, Explain(err, "%v%v", reason.Plain(Reason(err)), reason.Flaw(token))
	}
	return response, nil
}

// IssuerSkew is how far an issuer's clock may be ahead of the node's, in seconds. Issuers set nbf and iat to their
// own time, so without it a new token would be refused.
const IssuerSkew = 60

// Validity is the period in which a token is accepted, in Unix seconds. A zero bound does not apply.
type Validity struct{ NotBefore, Expires, Leeway int64 }

// Check returns an error if now is outside the period.
func (v Validity) Check(now int64) error {
	switch {
	case v.Expires != 0 && now >= v.Expires+v.Leeway:
		return Explain(ErrExpired, "token expired %v ago", reason.Seconds(now-v.Expires))
	case now+v.Leeway < v.NotBefore:
		return Explain(ErrNotYetValid, "token not valid yet: it starts %v ahead of this node's clock", reason.Seconds(v.NotBefore-now))
	}
	return nil
}
