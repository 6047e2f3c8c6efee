package http2

import (
	"errors"
	"io"
	"strings"
	"time"

	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/h2"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// readRequest fills x from the request's header fields. It returns 0, or the status to refuse the
// request with. A request that is invalid in HTTP/1 is refused too, because the upstream may use
// HTTP/1.
func (e *Engine) readRequest(x *pdk.Exchange, fields []hpack.HeaderField, ended bool, info *Info, r *responder) (status int) {
	q := &x.Request
	q.Proto = info.Proto
	q.Scheme = "http"
	q.Peer = info.Peer
	q.Local = info.Local
	q.Client = info.Client
	q.SNI = info.SNI
	q.ProxyHeader = info.ProxyHeader
	q.PrivatePools = info.PrivatePools
	q.TLSVersion = info.Version
	q.TLSCipher = info.Cipher
	q.ClientChain = info.ClientChain
	q.ClientVerified = info.ClientVerified
	if info.TLS {
		q.Scheme = "https"
	}

	var p pseudoHeaders
	for i := range fields {
		if f := &fields[i]; f.Name[0] == ':' {
			p.set(f)
		}
	}
	r.isHead = p.method == "HEAD"
	if refusal := checkHeaderLimits(fields, r.s.TooLarge(), e.o.Limits); refusal != nil {
		return refuse(x, refusal)
	}

	websocket := p.protocol == "websocket" && p.method == "CONNECT"
	if websocket {
		p.method = "GET"
	} else if p.protocol != "" && p.method == "CONNECT" {
		return refuse(x, message.ErrMethodRefused)
	}

	host, refusal := p.host(fields)
	if refusal != nil {
		return refuse(x, refusal)
	}
	var m message.Request
	if refusal := m.ParsePseudoHeaders(p.method, p.path, host); refusal != nil {
		return refuse(x, refusal)
	}
	q.Method = m.Method
	q.Host = m.Host
	q.RawPath = m.Path
	q.RawQuery = m.Query
	q.HasQuery = m.HasQuery

	// Count the size that the request would have in HTTP/1, without header compression.
	q.Bytes = int64(len(p.method) + len(p.path) + len(" HTTP/2\r\nHost: \r\n\r\n") + len(host))
	expectContinue, length := e.addHeaders(x, fields)
	switch {
	case r.s.Malformed():
		return refuse(x, errMalformed)
	case info.DenyStatus != 0:
		return info.DenyStatus
	case websocket:
		r.body = &requestBody{s: r.s, trailer: &q.Trailer}
		r.key = convertToUpgrade(q)
	case !ended:
		q.ContentLength = length
		q.Bytes += max(length, 0)
		q.Body = &requestBody{s: r.s, trailer: &q.Trailer, timeout: e.o.BodyTimeout, needsContinue: expectContinue}
	}
	return 0
}

var errMalformed = &message.Refusal{Status: 400, Reason: "a header or pseudo-header is malformed, repeated or not allowed"}

// refuse records why a request is refused, and returns the status.
func refuse(x *pdk.Exchange, refusal *message.Refusal) (status int) {
	x.Ending.Reason = refusal.Reason
	return refusal.Status
}

// pseudoHeaders holds the pseudo-headers of a request.
type pseudoHeaders struct {
	method, path, authority, protocol string
}

func (p *pseudoHeaders) set(f *hpack.HeaderField) {
	switch f.Name {
	case ":method":
		p.method = f.Value
	case ":path":
		p.path = f.Value
	case ":authority":
		p.authority = f.Value
	case ":protocol":
		p.protocol = f.Value
	}
}

// checkHeaderLimits returns the refusal for headers that exceed the limits, or nil. truncated means
// that fields is incomplete.
func checkHeaderLimits(fields []hpack.HeaderField, truncated bool, limits message.Limits) *message.Refusal {
	size := 0
	path := ""
	for i := range fields {
		f := &fields[i]
		size += len(f.Name) + len(f.Value)
		truncated = truncated || exceedsLineLimit(f.Name, limits.Line) || exceedsLineLimit(f.Value, limits.Line)
		if f.Name == ":path" {
			path = f.Value
		}
	}

	switch {
	case truncated && (path == "" || exceedsLineLimit(path, limits.Line)): // :path is among the first fields, so a missing one was too long
		return message.ErrTargetTooLong
	case truncated, size > limits.Total:
		return message.ErrHeaderTooLarge
	case len(fields) > message.MaxFields+4: // plus the four pseudo-headers
		return message.ErrTooManyFields
	}
	return nil
}

// exceedsLineLimit reports whether a header name or value is longer than limit bytes even when it is
// Huffman-encoded.
func exceedsLineLimit(s string, limit int) bool {
	return len(s) > limit && hpack.HuffmanEncodeLength(s) > uint64(limit)
}

// host returns the :authority pseudo-header or, if that is absent, the Host header. If both are
// present, they must match.
func (p *pseudoHeaders) host(fields []hpack.HeaderField) (string, *message.Refusal) {
	host := p.authority
	seen := false
	for i := range fields {
		f := &fields[i]
		if f.Name != "host" {
			continue
		}
		if seen || (p.authority != "" && !strings.EqualFold(f.Value, p.authority)) {
			return "", message.ErrHostMismatch
		}
		seen = true
		if p.authority == "" {
			host = f.Value
		}
	}
	return host, nil
}

// addHeaders copies the regular headers to x, joining split cookies into one header (RFC 9113, 8.2.3).
// length is -1 without Content-Length.
func (e *Engine) addHeaders(x *pdk.Exchange, fields []hpack.HeaderField) (expectContinue bool, length int64) {
	h := &x.Request.Header
	cookie := joinCookies(x, fields)
	length = -1
	for i := range fields {
		f := &fields[i]
		switch f.Name {
		case "host":
			continue
		case "cookie":
			if cookie != "" {
				h.Add(f.Name, cookie)
				x.Request.Bytes += int64(len(f.Name) + len(cookie) + len(": \r\n"))
				cookie = ""
			}
			continue
		case "content-length":
			length = parseDigits(f.Value)
		case "expect":
			if strings.EqualFold(f.Value, "100-continue") {
				expectContinue = true
				continue
			}
		}

		forwardable := message.IsForwardableName(f.Name)
		if !forwardable && e.o.Limits.PunctuatedNames {
			forwardable = message.IsHarmlessName(f.Name)
		}
		if forwardable { // pseudo-headers never are
			h.AddExact(f.Name, f.Value)
			x.Request.Bytes += int64(len(f.Name) + len(f.Value) + len(": \r\n"))
		}
	}
	return expectContinue, length
}

// joinCookies returns the values of all cookie fields as one header value.
func joinCookies(x *pdk.Exchange, fields []hpack.HeaderField) (line string) {
	n := 0
	size := 0
	for i := range fields {
		if f := &fields[i]; f.Name == "cookie" && f.Value != "" {
			line = f.Value
			n++
			size += len(f.Value) + len("; ")
		}
	}
	if n < 2 {
		return line
	}

	b := x.Text.Reserve(size)
	for i := range fields {
		if f := &fields[i]; f.Name == "cookie" && f.Value != "" {
			if len(b) > 0 {
				b = append(b, "; "...)
			}
			b = append(b, f.Value...)
		}
	}
	return x.Text.Commit(b)
}

// parseDigits parses a decimal number that h2 has already validated.
func parseDigits(s string) (n int64) {
	for i := 0; i < len(s); i++ {
		n = n*10 + int64(s[i]-'0')
	}
	return n
}

// requestBody reads the request body from a stream.
type requestBody struct {
	s             Stream
	trailer       *pdk.Header
	timeout       time.Duration
	needsContinue bool // the client waits for 100 Continue
	ended         bool
}

// Read implements pdk.Body.
func (b *requestBody) Read(p []byte) (int, error) {
	if b.needsContinue {
		b.needsContinue = false
		_ = b.s.WriteInterim(func(add func(name, value string, secret bool)) { add(":status", "100", false) })
	}
	n, err := b.s.Read(p, b.timeout)
	if err == io.EOF && !b.ended { //nolint:errorlint // the error is never wrapped
		b.copyTrailers()
	}
	if errors.Is(err, h2.ErrTimeout) {
		err = h2.ErrBodyTimeout
	}
	return n, err
}

// Ready reports whether Read would return without blocking.
func (b *requestBody) Ready() bool { return !b.needsContinue && b.s.Ready() }

// Came reports whether the whole body has been received.
func (b *requestBody) Came() bool { return !b.needsContinue && b.s.Came() }

// Whole returns the rest of the body if all of it has been received.
func (b *requestBody) Whole() ([]byte, bool) {
	if b.needsContinue {
		return nil, false
	}
	p, ok := b.s.Whole()
	if ok && !b.ended {
		b.copyTrailers()
	}
	return p, ok
}

func (b *requestBody) copyTrailers() {
	b.ended = true
	for _, f := range b.s.Trailer() {
		if !message.IsForbiddenTrailer(f.Name) {
			b.trailer.Add(f.Name, f.Value)
		}
	}
}

// Close interrupts a blocked Read.
func (b *requestBody) Close() error {
	b.s.CloseRead()
	return nil
}
