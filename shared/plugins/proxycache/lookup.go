package proxycache

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// maxKeyedBody is the size in bytes of the largest request body whose response is cached.
const maxKeyedBody = 1 << 20

// lookup says where a request's response may be stored.
//
// An upstream may authenticate a client by a credential that the gateway has not verified, such as a session cookie.
// The response to such a request is stored at its personal address, unless it is public. The shared address holds
// public responses, and those to requests without such credentials.
type lookup struct {
	shared cacheAddress
	// personal is the ID of the personal address, or zero if the request has no unverified credential.
	personal key
	// body is the digest of the request's body, or zero if it has none. It is part of both IDs.
	body key
	// visitor is set if the request has unverified cookies, and no other credential or identity.
	visitor bool
}

func (l *lookup) isPersonal() bool { return l.personal != key{} }

// own returns the address of a response that is not public.
func (l *lookup) own() cacheAddress {
	if l.isPersonal() {
		return l.at(l.personal)
	}
	return l.shared
}

func (l *lookup) at(id key) cacheAddress {
	a := l.shared
	a.id = id
	a.personal = id != l.shared.id
	a.separate = a.separate || a.personal
	return a
}

// find returns the stored response that a request may get, fresh or not, and the variants at its address.
func (p *plugin) find(x *pdk.Exchange, l *lookup, url key) (e, variants *entry, err error) {
	variants, err = p.store.load(x, l.own(), url)
	e = variants.selectVariant(&x.Request.Header, x.Start)
	if e != nil || err != nil || !l.isPersonal() {
		return e, variants, err
	}

	shared, err := p.store.load(x, l.shared, url)
	if e := shared.selectVariant(&x.Request.Header, x.Start); e != nil && e.public {
		return e, shared, nil
	}
	return nil, variants, err
}

// appendCredentials appends the request's headers that may hold a credential, unless list has them.
func appendCredentials(list []pdk.Field, x *pdk.Exchange) []pdk.Field {
	earlier := list
	for _, f := range x.Request.Header.Fields() {
		if pdk.CredentialFilter().MayHave(f.Name) && pdk.IsCredentialHeader(f.Name) && !slices.Contains(earlier, f) {
			list = append(list, f)
		}
	}
	return list
}

// hasOnlyCookies reports whether nothing but cookies, if any, tells who sent a request with these credentials.
func hasOnlyCookies(x *pdk.Exchange, credentials []pdk.Field) bool {
	hasOther := slices.ContainsFunc(credentials, func(f pdk.Field) bool { return !pdk.EqualFold(f.Name, "Cookie") })
	return !hasOther && !isIdentified(x)
}

// isIdentified reports whether a plugin has said who the caller is.
func isIdentified(x *pdk.Exchange) bool { return x.CallerKey() != "" && !x.CallerAnonymous() }

// personalID returns the ID of a request's personal address, or zero if all its credentials are verified.
func personalID(x *pdk.Exchange, shared *key, credentials []pdk.Field) key {
	if len(credentials) == 0 {
		return key{}
	}

	b := append(x.Text.Reserve(512), shared[:]...)
	for _, f := range credentials {
		if !pdk.EqualFold(f.Name, "Cookie") {
			_, token, _ := strings.Cut(f.Value, " ") // after a scheme, such as Bearer
			if !x.IsVerified(f.Value) && !x.IsVerified(token) {
				b = appendField(b, f.Name, f.Value)
			}
			continue
		}

		for pair := range strings.SplitSeq(f.Value, ";") {
			pair = strings.Trim(pair, " ")
			_, value, _ := strings.Cut(pair, "=")
			if pair != "" && !x.IsVerified(value) {
				b = appendField(b, f.Name, pair)
			}
		}
	}

	if len(b) == len(shared) {
		return key{}
	}
	return sha256.Sum256(b)
}

func appendField(b []byte, name, value string) []byte {
	start := len(b)
	b = append(append(b, name...), ':')
	lowercaseInPlace(b[start:])
	b = binary.AppendUvarint(b, uint64(len(value)))
	return append(b, value...)
}

// digestBody reads the request's body, and returns a digest of it and of the headers that say how to read it.
// For a body that cannot be read whole, it returns the reason to bypass the cache.
func digestBody(x *pdk.Exchange) (digest key, bypass string, _ error) {
	q := &x.Request
	switch {
	case q.Body == nil && len(q.Buffered) == 0:
		return key{}, "", nil
	case q.Body != nil && (q.OpensTunnel() || x.IsOpenStream()):
		return key{}, "the request's body is a stream", nil
	}

	body, err := x.BufferBody(maxKeyedBody)
	switch {
	case errors.Is(err, pdk.ErrBodyTooLarge):
		return key{}, "the request's body is larger than 1 MiB", nil
	case errors.Is(err, pdk.ErrOverloaded):
		return key{}, "", err
	case err != nil:
		const reason = "the request's body is incomplete"
		return key{}, reason, x.WithReason(reason).Fail(400, "")
	case len(body) == 0:
		return key{}, "", nil
	}

	sum := sha256.Sum256(body)
	b := append(x.Text.Reserve(128), sum[:]...)
	for _, f := range q.Header.Fields() {
		if isOneOf(f.Name, "Content-Type", "Content-Encoding") {
			b = appendField(b, f.Name, f.Value)
		}
	}
	return sha256.Sum256(b), "", nil
}
