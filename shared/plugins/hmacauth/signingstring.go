package hmacauth

import (
	"cmp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// The names that a signature can list besides those of headers.
const (
	requestLine   = "request-line"
	requestTarget = "@request-target"
)

// maxShown is the length in bytes at which a reason cuts the signing string, before escaping.
const maxShown = 320

// signingString returns the bytes that the client must sign.
func signingString(q *pdk.Request, names []string) []byte {
	target := targetOf(q)
	b := make([]byte, 0, 256)
	for i, name := range names {
		if i > 0 {
			b = append(b, '\n')
		}
		b = appendLine(b, q, name, target)
	}
	return b
}

func targetOf(q *pdk.Request) string {
	if q.HasQuery {
		return q.RawPath + "?" + q.RawQuery
	}
	return q.RawPath
}

// appendLine appends the line of the signing string for one name.
func appendLine(b []byte, q *pdk.Request, name, target string) []byte {
	method := cmp.Or(q.SentMethod, q.Method)
	switch {
	case name == requestLine: // checked first, so that a header with this name cannot replace it
		return appendAll(b, method, " ", target, " ", q.Protocol())
	case q.Header.Has(name): // sign all values, so that none can be added to a signed request
		values := q.Header.Values(make([]string, 0, 1), name)
		return appendAll(b, name, ": ", strings.Join(values, ", "))
	case pdk.EqualFold(name, "host"):
		return appendAll(b, name, ": ", q.Host)
	case name == requestTarget:
		b = appendAll(b, name, ": ")
		for _, c := range method { // strings.ToLower would allocate
			b = utf8.AppendRune(b, unicode.ToLower(c))
		}
		return appendAll(b, " ", target)
	}
	return appendAll(b, name, ":")
}

func appendAll(b []byte, parts ...string) []byte {
	for _, part := range parts {
		b = append(b, part...)
	}
	return b
}

// showSigningString returns the signing string for a reason: cut, quoted, and with *** for all that may be secret.
func showSigningString(x *pdk.Exchange, names []string) reason.Plain {
	q := &x.Request
	target := maskedTarget(x)
	b := make([]byte, 0, 2*maxShown)
	for i := 0; i < len(names) && len(b) <= maxShown; i++ {
		if i > 0 {
			b = append(b, '\n')
		}
		switch name := names[i]; {
		case reason.LooksGenerated(name):
			b = append(b, "***"...)
		case name != requestLine && q.Header.Has(name) && !isPublicHeader(x, name):
			b = appendAll(b, name, ": ***")
		default:
			b = appendLine(b, q, name, target)
		}
	}

	shown := x.Text.CopyBytes(b[:min(len(b), maxShown)])
	quoted := strconv.AppendQuoteToASCII(make([]byte, 0, 2*maxShown), shown)
	if len(b) > maxShown {
		quoted = append(quoted, "..."...)
	}
	return reason.Plain(x.Text.CopyBytes(quoted))
}

// maskedTarget returns the request target with *** for its path parameters and its query.
func maskedTarget(x *pdk.Exchange) string {
	target := x.Request.RawPath
	if i := strings.IndexAny(target, ";#"); i >= 0 {
		target = x.Text.Concat(target[:i+1], "***")
	}
	if x.Request.HasQuery {
		target = x.Text.Concat(target, "?***")
	}
	return target
}

// isPublicHeader reports whether a header of the request is known to hold no secret. Digest is not, because a
// short body can be guessed from it.
func isPublicHeader(x *pdk.Exchange, name string) bool {
	h := &x.Request.Header
	switch {
	case h.Count(name) > 1:
		return false
	case pdk.EqualFold(name, "Date"), pdk.EqualFold(name, "X-Date"):
		_, isDate := ageOf(x, name) // which ignores any text after the time
		return isDate && len(h.Get(name)) <= len(time.RFC1123Z)
	case pdk.EqualFold(name, "Host"):
		return h.Get(name) == x.Request.Host // otherwise a plugin has set it
	}
	return pdk.EqualFold(name, "Content-Type") || pdk.EqualFold(name, "Content-Length")
}
