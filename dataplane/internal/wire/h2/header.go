package h2

import (
	"strconv"
	"strings"

	"golang.org/x/net/http2/hpack"

	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
)

// headerBlock is a header block that is being received and decoded.
type headerBlock struct {
	limit int
	open  bool // a CONTINUATION frame is expected
	// selfDependent is set if the priority fields make the stream depend on itself.
	selfDependent bool
	stream        uint32
	endStream     bool
	bytes         []byte // fragments accumulated from several frames
	frames        int

	fields   []hpack.HeaderField
	size     int
	tooLarge bool
	// sawRegular is true once a field other than a pseudo-header was decoded.
	// malformed is the reason why the block is invalid, or "".
	sawRegular bool
	malformed  string
	pseudo     uint8 // bit set of the pseudo-headers seen
	length     int64
}

// maxHeaderBlockBytes limits the compressed size of a header block, in bytes.
// maxContinuations limits the number of CONTINUATION frames in a header block.
const maxHeaderBlockBytes, maxContinuations = 128 << 10, 32

func (b *headerBlock) reset() {
	b.fields = nil
	b.size = 0
	b.tooLarge = false
	b.sawRegular = false
	b.malformed = ""
	b.pseudo = 0
	b.length = -1
	b.selfDependent = false
}

// addField is the HPACK decoder's callback. It validates and stores a field.
func (b *headerBlock) addField(f hpack.HeaderField) {
	b.size += int(f.Size())
	if b.size > b.limit {
		b.tooLarge = true
		return
	}
	if b.malformed == "" {
		b.validateField(&f)
	}
	if b.malformed != "" {
		return // keep the earlier fields, such as Accept, for the error response
	}
	if b.fields == nil && f.IsPseudo() { // trailers are short and are never released
		b.fields = newFieldList()
	}
	b.fields = append(b.fields, f)
}

// HeaderSection is a validated request header or trailer section. The HTTP/3 server uses it, since
// HTTP/3 has the same validation rules as HTTP/2.
type HeaderSection struct {
	Fields []hpack.HeaderField
	// Length is the Content-Length, or -1 if there is none.
	Length int64
	// TooLarge is true if the section exceeds the limit. Fields is then incomplete.
	TooLarge bool
	// Malformed is the reason why the section is invalid, or "" if it is valid.
	Malformed string
}

// ReadHeaderSection reads and validates fields until next returns false. limit is in bytes, as for
// Options.MaxHeaderBytes. truncated means that the caller has already cut off an oversized section.
func ReadHeaderSection(limit int, trailers, truncated bool, next func() (f hpack.HeaderField, ok bool)) HeaderSection {
	b := headerBlock{limit: limit, length: -1, tooLarge: truncated}
	for f, ok := next(); ok; f, ok = next() {
		b.addField(f)
	}
	switch {
	case b.malformed != "":
	case trailers && (b.pseudo != 0 || b.tooLarge):
		b.malformed = "trailers"
	case !trailers && !b.tooLarge:
		b.malformed = b.validateRequest()
	}
	return HeaderSection{b.fields, b.length, b.tooLarge, b.malformed}
}

func (b *headerBlock) validateField(f *hpack.HeaderField) {
	switch {
	case f.Name == "":
		b.malformed = "empty header name"
	case f.Name[0] == ':':
		bit := pseudoBit(f.Name)
		switch {
		case b.sawRegular:
			b.malformed = "pseudo-header after a regular header"
		case bit == 0:
			b.malformed = "unknown pseudo-header"
		case b.pseudo&bit != 0:
			b.malformed = "duplicate pseudo-header"
		}
		b.pseudo |= bit
	default:
		b.sawRegular = true
		if !isLowerToken(f.Name) {
			b.malformed = "invalid header name"
		} else if isConnectionSpecific(f.Name) || (f.Name == "te" && f.Value != "trailers") {
			b.malformed = "connection-specific header"
		} else if f.Name == "content-length" {
			n, err := strconv.ParseUint(f.Value, 10, 63)
			if err != nil || (b.length >= 0 && b.length != int64(n)) {
				b.malformed = "content-length"
			} else {
				b.length = int64(n)
			}
		}
	}

	if b.malformed == "" && !isValidValue(f.Value) {
		b.malformed = "invalid header value"
	}
}

// Bits of pseudo-headers.
const (
	pseudoMethod = 1 << iota
	pseudoScheme
	pseudoAuthority
	pseudoPath
	pseudoProtocol
	pseudoStatus
)

func pseudoBit(name string) uint8 {
	switch name {
	case ":method":
		return pseudoMethod
	case ":scheme":
		return pseudoScheme
	case ":authority":
		return pseudoAuthority
	case ":path":
		return pseudoPath
	case ":protocol":
		return pseudoProtocol
	case ":status":
		return pseudoStatus
	}
	return 0
}

func isConnectionSpecific(name string) bool {
	switch name {
	case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
		return true
	}
	return false
}

// isLowerToken reports whether s is a token without uppercase letters.
func isLowerToken(s string) bool {
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '-', c == '_':
		case c <= ' ', c >= 0x7f, c >= 'A' && c <= 'Z':
			return false
		default:
			switch c {
			case '"', '(', ')', ',', '/', ':', ';', '<', '=', '>', '?', '@', '[', '\\', ']', '{', '}':
				return false
			}
		}
	}
	return true
}

// isValidValue reports whether s has no control bytes and no leading or trailing whitespace.
func isValidValue(s string) bool {
	if s == "" {
		return true
	}
	blank := func(c byte) bool { return c == ' ' || c == '\t' }
	return message.ValidValue(s) && !blank(s[0]) && !blank(s[len(s)-1])
}

// validateRequest returns the reason why the block is not a valid request, or "" if it is valid.
func (b *headerBlock) validateRequest() string {
	switch {
	case b.malformed != "":
		return b.malformed
	case b.pseudo&pseudoStatus != 0:
		return "response pseudo-header in a request"
	case b.pseudo&pseudoMethod == 0:
		return "no :method"
	}

	var method, scheme, path string
	for i := range b.fields {
		switch f := &b.fields[i]; f.Name {
		case ":method":
			method = f.Value
		case ":scheme":
			scheme = f.Value
		case ":path":
			path = f.Value
		}
	}

	switch {
	case method == "CONNECT" && b.pseudo&pseudoProtocol == 0:
		if b.pseudo&(pseudoScheme|pseudoPath) != 0 || b.pseudo&pseudoAuthority == 0 {
			return "CONNECT with a target"
		}
		return ""
	case b.pseudo&pseudoProtocol != 0 && method != "CONNECT":
		return ":protocol without CONNECT"
	case path == "":
		return "no :path"
	case scheme != "http" && scheme != "https":
		return "no :scheme"
	}
	return ""
}

// validateResponse returns the response status, or the reason why the block is not a valid response.
func (b *headerBlock) validateResponse() (status int, reason string) {
	switch {
	case b.malformed != "":
		return 0, b.malformed
	case b.pseudo != pseudoStatus:
		return 0, "invalid response pseudo-headers"
	}
	for i := range b.fields {
		if b.fields[i].Name == ":status" {
			n, err := strconv.ParseUint(b.fields[i].Value, 10, 16)
			if err != nil || len(b.fields[i].Value) != 3 || n < 100 || n == 101 {
				return 0, ":status"
			}
			return int(n), ""
		}
	}
	return 0, "no :status"
}

// LowerHeaderName returns a header name in lower case. It does not allocate for common names or those already in
// lower case.
func LowerHeaderName(name string) string {
	for i := 0; i < len(name); i++ {
		if c := name[i]; c >= 'A' && c <= 'Z' {
			if known, ok := commonLowerNames[name]; ok {
				return known
			}
			return strings.ToLower(name)
		}
	}
	return name
}

// commonLowerNames maps common HTTP/1 header names to their lowercase form.
var commonLowerNames = func() map[string]string {
	m := map[string]string{}
	for _, name := range []string{
		"Accept", "Accept-Encoding", "Accept-Language", "Accept-Ranges", "Access-Control-Allow-Credentials", "Access-Control-Allow-Origin",
		"Age", "Allow", "Authorization", "Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Length",
		"Content-Type", "Cookie", "Date", "ETag", "Etag", "Expires", "Grpc-Message", "Grpc-Status", "If-None-Match", "Last-Modified", "Link",
		"Location", "Origin", "Referer", "Retry-After", "Server", "Set-Cookie", "Strict-Transport-Security", "TE", "Trailer", "User-Agent",
		"Vary", "Via", "WWW-Authenticate", "X-Cache-Key", "X-Cache-Status", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Path",
		"X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded-Proto", "X-Kong-Proxy-Latency", "X-Kong-Request-Id", "X-Kong-Response-Latency",
		"X-Kong-Upstream-Latency", "X-Kong-Upstream-Status", "X-Real-IP", "X-Request-Id", "X-RateLimit-Limit-Minute",
		"X-RateLimit-Remaining-Minute", "RateLimit-Limit", "RateLimit-Remaining", "RateLimit-Reset",
	} {
		m[name] = strings.ToLower(name)
	}
	return m
}()
