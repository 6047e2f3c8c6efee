package pdk

import (
	"encoding/binary"
	"strings"
)

// caller holds what identifies the caller besides the exchange's current consumer and credential.
type caller struct {
	// attributes is a sequence of length-prefixed strings.
	attributes string
	unknown    bool
}

// SharedCredential is implemented by a [Credential.Entity] that many users may share, such as the key of
// a token issuer.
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
	x.caller.attributes = x.Text.Commit(x.AppendCaller(x.Text.Reserve(128)))
}

func (c caller) clone() caller {
	c.attributes = strings.Clone(c.attributes)
	return c
}

func appendPrefixed(b []byte, texts ...string) []byte {
	for _, s := range texts {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	return b
}
