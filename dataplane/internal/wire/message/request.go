package message

import (
	"bytes"
	"errors"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Limits restrict request headers. Sizes are in bytes.
type Limits struct {
	// Line limits the request line and each header line.
	Line int
	// Total limits the request line and all headers together.
	Total int
	// PunctuatedNames keeps the headers that fail IsForwardableName but pass IsHarmlessName.
	PunctuatedNames bool
}

// DefaultLimits match nginx's default of four 8 KiB buffers.
var DefaultLimits = Limits{Line: 8 << 10, Total: 32 << 10}

// Request is a parsed request line and the framing information from the headers.
type Request struct {
	// Raw is the request line and headers that Parse was given.
	Raw    string
	Method string
	// Host is the Host header or the authority of an absolute target.
	Host string
	// Path and Query are the parts of the target. HasQuery distinguishes "/p?" from "/p".
	Path, Query string
	HasQuery    bool
	// Proto is 10 for HTTP/1.0 and 11 for HTTP/1.1. ParsePseudoHeaders sets it to 20.
	Proto int
	// Length is the body length: -1 if chunked, 0 if there is no body.
	Length  int64
	Chunked bool
	// KeepAlive reports whether the client expects the connection to stay open.
	KeepAlive bool
	// Upgrade reports whether there is an Upgrade header that Connection lists.
	Upgrade bool
	// Continue reports whether the client waits for 100 Continue before it sends the body.
	Continue bool
	// Trailers reports whether the client accepts trailers.
	Trailers bool
}

// FindHeaderEnd returns the length of the request line and headers at the start of b, or 0 if they are
// incomplete. It returns an error if they cannot become valid. from is the number of bytes that an
// earlier call has scanned.
func FindHeaderEnd(b []byte, from int, limits Limits) (int, error) {
	if end := emptyLineEnd(b, from); end > 0 {
		if end > limits.Total {
			return 0, ErrHeaderTooLarge
		}
		return end, nil
	}
	if err := checkIncompleteHeaders(b, limits.Line); err != nil {
		return 0, err
	}
	if len(b) > limits.Total {
		return 0, ErrHeaderTooLarge
	}
	return 0, nil
}

// emptyLineEnd returns the end of the first CRLF CRLF that ends after b[:from], or 0. bytes.Index would
// be slower, because short lines make it give up its vector search.
func emptyLineEnd(b []byte, from int) int {
	for at := max(1, from-2); at < len(b); at++ {
		i := bytes.IndexByte(b[at:], '\n')
		at += i
		if i < 0 || at+3 > len(b) {
			break
		}
		if string(b[at-1:at+3]) == "\r\n\r\n" {
			return at + 3
		}
	}
	return 0
}

// checkIncompleteHeaders rejects incomplete headers early if they cannot become valid.
func checkIncompleteHeaders(b []byte, maxLine int) error {
	if len(b) > 0 && !isInCharClass(b[0], classMethod) && b[0] != '\r' {
		return ErrMethod
	}

	for line := 0; ; line++ {
		i := bytes.IndexByte(b, '\n')
		switch {
		case i < 0 && len(b) > maxLine, i > maxLine:
			if line == 0 {
				return ErrTargetTooLong
			}
			return lineTooLarge(b)
		case i < 0:
			return nil
		case i == 0 || b[i-1] != '\r':
			return ErrLineEnd
		}

		b = b[i+1:]
	}
}

// LooksLikeRequest reports whether the first line of b has an HTTP version or is still incomplete,
// regardless of other errors.
func LooksLikeRequest(b []byte) bool {
	line, _, whole := bytes.Cut(b, []byte{'\n'})
	return !whole || bytes.Contains(line, []byte(" HTTP/"))
}

// MethodOf returns the method at the start of b, or "" if there is none. The rest of b may be invalid.
func MethodOf(b []byte) string {
	i := bytes.IndexByte(b, ' ')
	if i < 0 || !allInClass(unsafeString(b[:i]), classMethod) {
		return ""
	}
	return unsafeString(b[:i])
}

// Parse parses b, which must be exactly the request line and headers, and appends the headers except
// Host to h. Errors are of type *Refusal. After an error,
// h holds the headers that precede the invalid one, so that the error response can honor Accept.
func (r *Request) Parse(b []byte, h *pdk.Header, limits Limits) error {
	i := bytes.IndexByte(b, '\n')
	if i > limits.Line {
		return ErrTargetTooLong
	}
	if i < 1 || b[i-1] != '\r' {
		return ErrLineEnd
	}

	r.Raw = unsafeString(b)
	target, err := r.parseRequestLine(r.Raw[:i-1])
	if err != nil {
		return err
	}
	if err := r.parseTarget(target); err != nil {
		return err
	}

	f := framingHeaders{maxLine: limits.Line, punctuatedNames: limits.PunctuatedNames}
	if err := f.parseFields(b[i+1:], h, true); err != nil {
		return err
	}
	if err := r.setHost(f.host, f.hosts > 0); err != nil {
		return err
	}
	if err := r.applyFraming(&f); err != nil {
		return err
	}

	if r.Method == "CONNECT" || r.Method == "TRACE" {
		return ErrMethodRefused
	}
	return nil
}

// ParsePseudoHeaders fills the request from HTTP/2 pseudo-headers. It rejects values that would be
// invalid in a request line or Host header.
func (r *Request) ParsePseudoHeaders(method, target, authority string) *Refusal {
	*r = Request{Method: method, Proto: 20}
	switch {
	case method == "" || !allInClass(method, classMethod):
		return ErrMethod
	case method == "CONNECT" || method == "TRACE":
		return ErrMethodRefused
	case target == "" || target[0] != '/':
		return ErrTarget
	case authority != "" && !validHost(authority):
		return ErrHost
	}
	err := r.parseTarget(target)
	if err == nil {
		err = r.setHost(authority, authority != "")
	}
	refusal, _ := errors.AsType[*Refusal](err)
	return refusal
}

// parseRequestLine parses the request line and returns the target.
func (r *Request) parseRequestLine(s string) (target string, err error) {
	r.Method = ""
	r.Host = ""
	i := 0
	for i < len(s) && isInCharClass(s[i], classMethod) {
		i++
	}
	if i == 0 || i == len(s) || s[i] != ' ' {
		return "", ErrMethod
	}

	r.Method = s[:i]
	s = s[i+1:]
	i = strings.IndexByte(s, ' ')
	if i <= 0 {
		return "", ErrRequestLine
	}

	target = s[:i]
	s = s[i+1:]
	switch s {
	case "HTTP/1.1":
		r.Proto = 11
	case "HTTP/1.0":
		r.Proto = 10
	case "HTTP/2.0":
		if r.Method == "PRI" && target == "*" {
			return "", ErrPreface
		}
		return "", ErrVersion
	default:
		if len(s) != 8 || s[:5] != "HTTP/" || !isInCharClass(s[5], classDigit) || s[5] == '0' || s[6] != '.' || !isInCharClass(s[7], classDigit) {
			return "", ErrRequestLine
		}
		if s[5] != '1' {
			return "", ErrVersion
		}
		r.Proto = 11 // a later minor version is treated as 1.1 (RFC 9110, 2.5)
	}
	return target, nil
}

// parseTarget splits a target in origin or absolute form. The absolute form also sets Host.
func (r *Request) parseTarget(s string) error {
	if s[0] != '/' {
		i := strings.Index(s, "://")
		if i < 0 || (!pdk.EqualFold(s[:i], "http") && !pdk.EqualFold(s[:i], "https")) {
			return ErrTarget
		}
		s = s[i+3:]
		i = strings.IndexAny(s, "/?")
		if i < 0 {
			i = len(s)
		}

		// Some parsers percent-decode the host of a URL, so reject a percent sign, as nginx does.
		r.Host = s[:i]
		if !validHost(r.Host) || strings.IndexByte(r.Host, '%') >= 0 {
			return ErrHost
		}
		s = s[i:]
		if s == "" || s[0] == '?' {
			r.Path = "/"
			r.Query, r.HasQuery = strings.CutPrefix(s, "?")
			if !allInClass(r.Query, classTarget) {
				return ErrTarget
			}
			return nil
		}
	}

	i := 0
	for i < len(s) && s[i] != '?' {
		c := s[i]
		if !isInCharClass(c, classTarget) {
			return ErrTarget
		}
		if c == '%' && !hasValidEscape(s[i:]) {
			return ErrEscape
		}
		i++
	}

	r.Path = s[:i]
	r.Query = ""
	r.HasQuery = false
	if (strings.Contains(r.Path, "..") || strings.IndexByte(r.Path, '%') >= 0) && escapesRoot(r.Path) {
		return ErrPathEscapesRoot
	}
	if i < len(s) {
		r.Query = s[i+1:]
		r.HasQuery = true
		if !allInClass(r.Query, classTarget) {
			return ErrTarget
		}
	}
	return nil
}

// hasValidEscape reports whether the percent sign that begins s is followed by two hexadecimal digits other than 00.
func hasValidEscape(s string) bool {
	if len(s) < 3 || s[1:3] == "00" {
		return false
	}
	return isInCharClass(s[1], classHex) && isInCharClass(s[2], classHex)
}

// escapesRoot reports whether ".." segments lead above the root at any point in path. Such paths are
// rejected because servers resolve them in different ways. An encoded slash counts as a slash, since
// some servers decode first.
func escapesRoot(path string) bool {
	depth := 0
	length := 0
	dots := 0
	for i := 0; i <= len(path); i++ {
		c := byte('/')
		if i < len(path) {
			c = path[i]
			if c == '%' {
				c = unhex(path[i+1])<<4 | unhex(path[i+2])
				i += 2
			}
		}

		switch c {
		case '/':
			switch {
			case length == 2 && dots == 2:
				depth--
				if depth < 0 {
					return true
				}
			case length > 1 || (length == 1 && dots == 0):
				depth++
			}
			length = 0
			dots = 0
			continue
		case '.':
			dots++
		}

		length++
	}

	return false
}

// setHost applies the Host header, which only HTTP/1.0 may omit.
func (r *Request) setHost(host string, present bool) error {
	switch {
	case !present && r.Proto >= 11:
		return ErrHostMissing
	case !present:
		return nil
	case r.Host != "" && !pdk.EqualFold(r.Host, host):
		return ErrHostMismatch
	}
	r.Host = host
	return nil
}

// applyFraming sets the body length and the connection options.
func (r *Request) applyFraming(f *framingHeaders) error {
	if f.codings > 0 && r.Proto < 11 {
		return ErrCodingHTTP10
	}
	if err := f.validate(); err != nil {
		return err
	}
	r.Chunked = f.chunked
	r.Length = max(f.length, 0)
	if f.chunked {
		r.Length = -1
	}
	r.KeepAlive = !f.close && (r.Proto >= 11 || f.keepAlive)
	r.Upgrade = f.upgradeListed && f.upgrade != "" && r.Proto >= 11
	r.Continue = f.expect != "" && r.Proto >= 11 && pdk.EqualFold(f.expect, "100-continue")
	r.Trailers = f.trailers && r.Proto >= 11
	return nil
}

// validHost accepts a name, an IPv4 or a bracketed IPv6 address, with an optional port.
func validHost(s string) bool {
	if s == "" {
		return false
	}

	if s[0] == '[' {
		i := strings.IndexByte(s, ']')
		if i < 3 {
			return false
		}
		for _, c := range []byte(s[1:i]) {
			if !isInCharClass(c, classHex) && c != ':' && c != '.' {
				return false
			}
		}
		s = s[i+1:]
		return s == "" || (s[0] == ':' && validPort(s[1:]))
	}

	i := strings.IndexByte(s, ':')
	name := s
	if i >= 0 {
		name = s[:i]
		if !validPort(s[i+1:]) {
			return false
		}
	}
	return name != "" && name != "." && allInClass(name, classHost) && !strings.Contains(name, "..")
}

// validPort reports whether s is a port number or is empty, which RFC 3986 allows.
func validPort(s string) bool {
	if len(s) > 5 || !allInClass(s, classDigit) {
		return false
	}
	n := 0
	for i := range len(s) {
		n = n*10 + int(s[i]-'0')
	}
	return n <= 65535
}
