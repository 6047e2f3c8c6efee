package pdk

import (
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
)

// caller holds what identifies the caller besides the exchange's current consumer and credential.
type caller struct {
	// attributes is a sequence of length-prefixed strings.
	attributes string
	// key is the authority and name that NameCaller received. The name starts at nameStart.
	key       string
	nameStart int32
	unknown   bool
	// label is what LabelCaller received.
	label string
	// anonymous is the consumer that AuthenticateAnonymous received.
	anonymous *entity.Consumer
	// verified holds the values that MarkVerified received.
	verified [4]string
	// claims are those of the last token that a login has verified.
	claims tokenClaims
}

// SharedCredential is implemented by a [Credential.Entity] that many users may share, such as the key of
// a token issuer.
//
// For bundled plugins.
type SharedCredential interface {
	// User returns a text that is equal only for tokens of the same user.
	User(token string) string
}

// DistinguishCaller records a fact that tells the caller apart from others with the same consumer and
// credential, or with none. A plugin that admits callers must use it, [Exchange.Authenticate] or
// [Exchange.MarkCallerUnknown], or else a cache gives one caller's response to the next.
func (x *Exchange) DistinguishCaller(name, value string) {
	b := x.Text.Reserve(len(x.caller.attributes) + len(name) + len(value) + 2*binary.MaxVarintLen32)
	b = append(b, x.caller.attributes...)
	x.caller.attributes = x.Text.Commit(appendPrefixed(b, name, value))
}

// NameCaller publishes a user who has no credential in the gateway. Limits are counted by the name, so
// the user must not be able to vary it. It is logged, so it must not be a secret. authority is the realm
// or server within which names are unique.
func (x *Exchange) NameCaller(authority, name string) {
	key := x.qualifiedName(authority, name)
	x.caller.key = key
	x.caller.nameStart = int32(len(key) - len(name))
	x.DistinguishCaller("name", key)
	x.LabelCaller(x.CallerName())
}

func (x *Exchange) qualifiedName(authority, name string) string {
	return x.Text.Concat(x.Text.Int(int64(len(authority))), ":", authority, ":", name)
}

// CallerName returns the name that was passed to [Exchange.NameCaller], or "".
func (x *Exchange) CallerName() string { return x.caller.key[x.caller.nameStart:] }

// AuthenticateAnonymous is like [Exchange.Authenticate], for a consumer that stands in for a caller who
// failed to authenticate.
//
// For bundled plugins.
func (x *Exchange) AuthenticateAnonymous(consumer *entity.Consumer) {
	x.caller.anonymous = consumer
	x.Authenticate(consumer, Credential{})
}

// CallerAnonymous reports whether the current consumer comes from [Exchange.AuthenticateAnonymous].
func (x *Exchange) CallerAnonymous() bool {
	return x.Consumer != nil && x.Consumer == x.caller.anonymous && x.Credential == (Credential{})
}

// CountedConsumer returns the consumer by which to count the request, or nil. A named caller takes
// precedence over a consumer without a credential, such as an anonymous one.
//
// For bundled plugins.
func (x *Exchange) CountedConsumer() *entity.Consumer {
	if x.caller.key != "" && x.Credential == (Credential{}) {
		return nil
	}
	return x.Consumer
}

// CallerKey returns the key by which to count a caller's requests: the ID of the
// [Exchange.CountedConsumer], or else the [Exchange.CredentialKey].
func (x *Exchange) CallerKey() string {
	if c := x.CountedConsumer(); c != nil {
		return c.ID
	}
	return x.CredentialKey()
}

// CredentialKey returns the ID of the credential together with its authority, if any, or else a key for the
// named caller, or else "".
//
// For bundled plugins.
func (x *Exchange) CredentialKey() string {
	c := &x.Credential
	if c.ID != "" && c.Authority != "" {
		return x.qualifiedName(c.Authority, c.ID)
	}
	return cmp.Or(c.ID, x.caller.key)
}

// AffinityKey returns the key by which to balance a caller's requests. It is [Exchange.CallerKey] without the
// credential's authority, so that nodes of all releases send a caller to the same target.
//
// For bundled plugins.
func (x *Exchange) AffinityKey() string {
	if c := x.CountedConsumer(); c != nil {
		return c.ID
	}
	return cmp.Or(x.Credential.ID, x.caller.key)
}

// MarkCallerUnknown records that a plugin admitted a caller whom it cannot tell apart from others.
func (x *Exchange) MarkCallerUnknown() { x.caller.unknown = true }

// CallerUnknown reports whether [Exchange.MarkCallerUnknown] was called. The response must then not be
// shared with any other request.
func (x *Exchange) CallerUnknown() bool { return x.caller.unknown }

// AppendCaller appends the caller's identity to b. Requests may share a response only if their identities
// are equal. The identity is empty on a route without authentication. It may contain secrets, so hash it.
func (x *Exchange) AppendCaller(b []byte) []byte {
	b = append(b, x.caller.attributes...)
	if x.Consumer != nil {
		b = appendPrefixed(b, "consumer", x.Consumer.ID)
	}

	c := &x.Credential
	if c.Authority != "" {
		b = appendPrefixed(b, "authority", c.Authority)
	}

	shared, isShared := c.Entity.(SharedCredential)
	switch {
	case isShared:
		return appendPrefixed(b, "user", shared.User(c.Token))
	case c.Entity != nil && x.Consumer != nil:
		return b // the stored credentials of a consumer all stand for that consumer
	case c.ID != "":
		return appendPrefixed(b, "credential", c.ID)
	case c.Token != "" || c.Key != "":
		return appendPrefixed(b, "token", c.Token, "key", c.Key)
	}
	return b
}

// keepCaller makes the current consumer and credential a lasting part of the identity, before another
// plugin replaces them.
func (x *Exchange) keepCaller() {
	x.MarkVerified(x.Credential.Token)
	x.MarkVerified(x.Credential.Secret)
	x.caller.attributes = x.Text.Commit(x.AppendCaller(x.Text.Reserve(128)))
}

func (c caller) clone() caller {
	c.attributes = strings.Clone(c.attributes)
	c.key = strings.Clone(c.key)
	c.label = strings.Clone(c.label)
	c.claims.token = strings.Clone(c.claims.token)
	clear(c.verified[:])
	return c
}

func appendPrefixed(b []byte, texts ...string) []byte {
	for _, s := range texts {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	return b
}
