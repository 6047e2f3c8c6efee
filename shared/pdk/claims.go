package pdk

import (
	"maps"
	"slices"

	"github.com/tidwall/gjson"
)

// AllClaims stands for every claim in a list of their names.
//
// For bundled plugins.
const AllClaims = "*"

// ClaimSource supplies the claims of a verified token. It is called only if a condition or template reads one.
// It must be an immutable pointer that outlives the request, because subrequests share it.
//
// For bundled plugins.
type ClaimSource interface {
	// Claims returns the JSON objects that describe the token. Some may be "".
	Claims(view View, token string) Claims
}

// Claims holds JSON objects. A claim has its value in the first of them that has it, and a null counts as absent.
// If an object repeats a name, the last one wins (RFC 7519, section 4).
//
// For bundled plugins.
type Claims [4]string

// Get returns a top-level claim. It does not exist if the claim is absent.
func (c *Claims) Get(name string) gjson.Result {
	for _, object := range c {
		if value := ClaimMember(gjson.Parse(object), name); value.Exists() {
			return value
		}
	}
	return gjson.Result{}
}

// All returns the top-level claims by name.
func (c *Claims) All() map[string]gjson.Result {
	all := map[string]gjson.Result{}
	for _, object := range slices.Backward(c[:]) {
		members := map[string]gjson.Result{}
		for name, value := range gjson.Parse(object).ForEach {
			members[name.Str] = value
		}
		maps.DeleteFunc(members, func(_ string, value gjson.Result) bool { return value.Type == gjson.Null })
		maps.Copy(all, members)
	}
	return all
}

// ClaimMember returns a member of a JSON object by the rules of [Claims]. Any other value has no members.
//
// For bundled plugins.
func ClaimMember(object gjson.Result, name string) (member gjson.Result) {
	if !object.IsObject() {
		return member
	}
	for key, value := range object.ForEach {
		if key.Str == name {
			member = value
		}
	}
	if member.Type == gjson.Null {
		return gjson.Result{}
	}
	return member
}

// tokenClaims holds the arguments of SetClaims.
type tokenClaims struct {
	source ClaimSource
	token  string
}

// SetClaims makes the claims of a token, which the plugin has verified, available as access_token.claims. They replace
// those of an earlier login. token is passed to source, and may be "" if that does not need it.
//
// For bundled plugins.
func (x *Exchange) SetClaims(source ClaimSource, token string) {
	x.caller.claims = tokenClaims{source, token}
}

// HasClaims reports whether [Exchange.SetClaims] was called.
//
// For bundled plugins.
func (x *Exchange) HasClaims() bool { return x.caller.claims.source != nil }

// Claims returns the claims of the request's verified token, which are empty if it has none.
//
// For bundled plugins.
func (x *Exchange) Claims() Claims {
	c := &x.caller.claims
	if c.source == nil {
		return Claims{}
	}
	return c.source.Claims(x.View, c.token)
}
