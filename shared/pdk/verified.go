package pdk

import "slices"

// IsCredentialHeader reports whether an upstream may take a request header to say who the client is. These are the headers
// that logs always mask, except the signature that Vercel's CDN adds to every visitor's request.
//
// For bundled plugins.
func IsCredentialHeader(name string) bool {
	return standardFilter.MayHave(name) && isStandardSecret(name) && !EqualFold(name, "X-Vercel-Proxy-Signature")
}

// CredentialFilter returns a quick test for [IsCredentialHeader].
//
// For bundled plugins.
func CredentialFilter() *NameFilter { return &standardFilter }

// MarkVerified records that the caller's identity stands for a token, or for the value of a header or cookie. Caches
// keep requests apart by every other credential that the upstream gets, so without the mark, a caller's renewed
// token is a cache miss. The Token and Secret of the exchange's [Credential] need no mark.
//
// An exchange keeps four marks. Further ones are dropped, which can only cause misses.
func (x *Exchange) MarkVerified(value string) {
	marks := x.caller.verified[:]
	if value == "" || slices.Contains(marks, value) {
		return
	}
	if free := slices.Index(marks, ""); free >= 0 {
		marks[free] = value
	}
}

// IsVerified reports whether value is the credential's token or secret, or was passed to [Exchange.MarkVerified].
//
// For bundled plugins.
func (x *Exchange) IsVerified(value string) bool {
	c := &x.Credential
	return value != "" && (value == c.Token || value == c.Secret || slices.Contains(x.caller.verified[:], value))
}

// InheritVerified gives a subrequest the marks of its parent, whose identity is part of its own.
//
// For the host.
func (x *Exchange) InheritVerified(parent *Exchange) {
	x.MarkVerified(x.Text.Concat(parent.Credential.Token))
	x.MarkVerified(x.Text.Concat(parent.Credential.Secret))
	for _, value := range parent.caller.verified {
		x.MarkVerified(x.Text.Concat(value))
	}
}
