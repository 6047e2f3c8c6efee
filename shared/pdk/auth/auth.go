// Package auth holds the logic shared by authentication plugins: the consumer headers sent upstream,
// the anonymous consumer, and how several plugins on one route combine.
//
// Without an anonymous consumer, all plugins must succeed. With one, they are tried in turn: the first
// success wins, and the anonymous consumer is used if all fail. Finding and checking a credential is
// left to each plugin.
package auth

import (
	"encoding/base64"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Headers that identify the caller to the upstream.
const (
	HeaderID         = "X-Consumer-ID"
	HeaderCustomID   = "X-Consumer-Custom-ID"
	HeaderUsername   = "X-Consumer-Username"
	HeaderCredential = "X-Credential-Identifier"
	HeaderAnonymous  = "X-Anonymous-Consumer"
)

// Failure describes a failed authentication attempt. The zero value means success.
type Failure struct {
	// Status and Message make up the response. An empty Message means the standard status text.
	Status  int
	Message string
	// Body is sent as JSON in place of the message, unless it is nil or the call is gRPC.
	Body any
	// Challenge is the WWW-Authenticate value, or "" for none.
	Challenge string
	// Reason tells operators what Message withholds from the client; see pdk.Exchange.WithReason.
	Reason string
}

// WithReason returns a copy of f with the given Reason.
func (f Failure) WithReason(reason string) Failure {
	f.Reason = reason
	return f
}

// Access runs the access phase of an authentication plugin. anonymous is the ID or username of the
// consumer for requests without a valid credential, or "" for none. attempt looks for a credential and
// calls Succeed if it is valid; it returns an error only for internal failures.
func Access(x *pdk.Exchange, anonymous string, attempt func(x *pdk.Exchange) (Failure, error)) error {
	if Skips(x, anonymous) {
		x.Note("skipped: another plugin has authenticated the request")
		return nil
	}

	var failure Failure
	var err error
	if x.HiddenHeader().Len() == 0 {
		failure, err = attempt(x)
	} else {
		failure, err = attemptWithHidden(x, attempt)
	}

	switch {
	case err != nil:
		return err
	case failure.Status == 0:
		return nil
	case anonymous != "":
		x.Host().RecordAuthFailure(failure.Reason, failure.Message)
		return authenticateAsAnonymous(x, anonymous)
	}

	if failure.Challenge != "" {
		x.Response.Header.Set("WWW-Authenticate", failure.Challenge)
	}

	x.WithReason(failure.Reason)
	if failure.Body != nil && !x.IsGRPC() {
		return x.ExitJSON(failure.Status, failure.Body)
	}
	return x.Fail(failure.Status, failure.Message)
}

// Skips reports whether [Access] leaves a request alone, because another plugin has authenticated it. A plugin
// that hides its credentials must then still do so.
func Skips(x *pdk.Exchange, anonymous string) bool {
	return anonymous != "" && x.Credential != (pdk.Credential{})
}

// IsUsableSecret reports whether a secret can prove who a client is. Anyone can send an empty one, and anyone
// who reads the configuration can send a vault reference, which credentials do not resolve.
func IsUsableSecret(secret string) bool {
	return secret != "" && !strings.Contains(secret, "{vault://")
}

// Succeed marks the exchange as authenticated and sets the consumer headers for the upstream. consumer
// may be nil if the credential has no consumer.
func Succeed(x *pdk.Exchange, consumer *entity.Consumer, credential pdk.Credential) {
	h := &x.Request.Header
	setConsumerHeaders(h, consumer)
	addUnlessEmpty(h, HeaderCredential, credential.Key)
	x.Authenticate(consumer, credential)
}

// Consumer returns the consumer with the given ID, or nil.
func Consumer(x *pdk.Exchange, id string) *entity.Consumer {
	if id == "" || x.View == nil {
		return nil
	}
	c, _ := x.View.ByID(entity.Consumers, id).(*entity.Consumer)
	return c
}

// ConsumerBy returns the first consumer that has value in one of the fields id, username or
// custom_id, tried in the given order, or nil.
func ConsumerBy(x *pdk.Exchange, value string, fields ...string) (c *entity.Consumer) {
	if value == "" || x.View == nil {
		return nil
	}
	for _, field := range fields {
		if field == "id" {
			c = Consumer(x, value)
		} else {
			c, _ = x.View.ByKey(entity.Consumers, field, value).(*entity.Consumer)
		}
		if c != nil {
			break
		}
	}
	return c
}

// ParseBasic parses a header value in the format of HTTP Basic authentication. The scheme is matched
// case-insensitively.
func ParseBasic(scheme, value string) (username, password string, ok bool) {
	value = strings.TrimSpace(value)
	if len(value) <= len(scheme) || !pdk.EqualFold(value[:len(scheme)], scheme) || value[len(scheme)] != ' ' {
		return "", "", false
	}
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimSpace(value[len(scheme):]), "="))
	if err != nil {
		return "", "", false
	}
	username, password, ok = strings.Cut(string(b), ":")
	return username, password, ok && username != ""
}

func authenticateAsAnonymous(x *pdk.Exchange, name string) error {
	c := ConsumerBy(x, name, "id", "username")
	if c == nil {
		return x.WithReason("the anonymous consumer does not exist").Fail(500, "")
	}
	h := &x.Request.Header
	setConsumerHeaders(h, c)
	h.Add(HeaderAnonymous, "true")
	x.AuthenticateAnonymous(c)
	return nil
}

// setConsumerHeaders replaces the consumer headers that earlier plugins have set with those of c, which may be nil.
func setConsumerHeaders(h *pdk.Header, c *entity.Consumer) {
	for _, f := range h.Fields() {
		if mayBeConsumerHeader(f.Name) && isConsumerHeader(f.Name) {
			h.DelFunc(func(f *pdk.Field) bool { return isConsumerHeader(f.Name) })
			break
		}
	}
	if c != nil {
		h.AddExact(HeaderID, c.ID)
		addUnlessEmpty(h, HeaderCustomID, c.CustomID)
		addUnlessEmpty(h, HeaderUsername, c.Username)
	}
}

func addUnlessEmpty(h *pdk.Header, name, value string) {
	if value != "" {
		h.AddExact(name, HeaderValue(value))
	}
}

// Challenge returns a WWW-Authenticate value. An empty realm is omitted.
func Challenge(scheme, realm string) string {
	if realm == "" {
		return scheme
	}
	return scheme + ` realm="` + QuoteRealm(realm) + `"`
}

// QuoteRealm escapes a realm for use inside a quoted string.
func QuoteRealm(realm string) string { return realmEscaper.Replace(realm) }

var realmEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", "", "\n", "")
