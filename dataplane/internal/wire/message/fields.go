package message

import (
	"bytes"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// MaxFields limits the number of header lines in one message.
const MaxFields = 1000

// framingHeaders collects the headers that determine message boundaries and connection handling.
type framingHeaders struct {
	hosts, lengths, codings int
	host                    string
	length                  int64
	chunked                 bool
	badLength, badCoding    bool
	close, keepAlive        bool
	upgradeListed           bool
	upgrade, expect         string
	trailers                bool
	// lenient drops lines whose name is not a token instead of rejecting the message.
	lenient bool
	// punctuatedNames is Limits.PunctuatedNames.
	punctuatedNames bool
	// maxLine is the maximum line length; 0 means no limit.
	maxLine int
}

// lineTooLarge returns the error for an overlong header line at the start of b.
func lineTooLarge(b []byte) error {
	if len(b) > len("Via:") && pdk.EqualFold(unsafeString(b[:len("Via:")]), "Via:") {
		return errViaTooLarge
	}
	return ErrHeaderTooLarge
}

// parseFields parses b, which must be exactly the header lines and the final empty line, and appends
// them to h. For a request, it omits Host and the names that Limits do not keep.
func (f *framingHeaders) parseFields(b []byte, h *pdk.Header, request bool) error {
	f.length = -1
	for n := 0; ; n++ {
		i := bytes.IndexByte(b, '\n')
		if i < 1 || b[i-1] != '\r' {
			return ErrLineEnd
		}
		if f.maxLine > 0 && i > f.maxLine {
			return lineTooLarge(b)
		}

		line := unsafeString(b[:i-1])
		b = b[i+1:]
		if line == "" {
			if len(b) != 0 {
				return ErrLineEnd
			}
			return nil
		}
		if n == MaxFields {
			return ErrTooManyFields
		}

		name, value, forwardable, err := cutField(line)
		if err != nil {
			if f.lenient && err == ErrFieldName && hasVisibleName(line) {
				continue
			}
			return err
		}
		isHost, err := f.recordHeader(name, value)
		if err != nil {
			return err
		}

		if request {
			if isHost && !validHost(value) {
				return ErrHost
			}
			if !forwardable && f.punctuatedNames {
				forwardable = IsHarmlessName(name)
			}
			if isHost || !forwardable {
				continue
			}
		}
		h.AddExact(name, value)
	}
}

// cutField splits a header line, without its CRLF, into name and value. forwardable is the result of
// IsForwardableName, which this finds in the same pass.
func cutField(line string) (name, value string, forwardable bool, err error) {
	i := 0
	for i < len(line) && isInCharClass(line[i], className) {
		i++
	}

	plain := i
	for i < len(line) && isInCharClass(line[i], classToken) {
		i++
	}

	if i == len(line) || line[i] != ':' || i == 0 {
		if line[0] == ' ' || line[0] == '\t' {
			return "", "", false, ErrFold
		}
		return "", "", false, ErrFieldName
	}

	value = trimOWS(line[i+1:])
	if !ValidValue(value) {
		return "", "", false, ErrFieldValue
	}
	return line[:i], value, i == plain, nil
}

// hasVisibleName reports whether line begins with a name of visible characters and a colon. The name
// need not be a token.
func hasVisibleName(line string) bool {
	i := strings.IndexByte(line, ':')
	for j := range max(i, 0) {
		if line[j] <= ' ' || line[j] == 0x7f {
			return false
		}
	}
	return i > 0
}

// recordHeader updates f with one header. host reports whether it is the Host header.
func (f *framingHeaders) recordHeader(name, value string) (host bool, err error) {
	switch len(name) {
	case 2:
		if pdk.EqualFold(name, "TE") && HasToken(value, "trailers") {
			f.trailers = true
		}
	case 4:
		if pdk.EqualFold(name, "Host") {
			f.hosts++
			f.host = value
			if f.hosts > 1 {
				return true, ErrHostTwice
			}
			return true, nil
		}
	case 6:
		if pdk.EqualFold(name, "Expect") {
			f.expect = value
		}
	case 7:
		if pdk.EqualFold(name, "Upgrade") {
			f.upgrade = value
		}
	case 10:
		if pdk.EqualFold(name, "Connection") {
			f.parseConnection(value)
		}
	case 14:
		if pdk.EqualFold(name, "Content-Length") {
			f.lengths++
			if f.lengths > 1 {
				return false, ErrLengthTwice
			}
			n, ok := parseLength(value)
			f.length = n
			f.badLength = !ok
		}
	case 17:
		if pdk.EqualFold(name, "Transfer-Encoding") {
			f.codings++
			if f.codings > 1 {
				return false, ErrCodingTwice
			}
			f.chunked = pdk.EqualFold(value, "chunked")
			f.badCoding = !f.chunked
		}
	}

	return false, nil
}

// validate checks the framing headers after all have been read.
func (f *framingHeaders) validate() error {
	switch {
	case f.badLength:
		return ErrLength
	case f.badCoding:
		return ErrCoding
	case f.chunked && f.lengths > 0:
		return ErrLengthAndEncoding
	}
	return nil
}

func (f *framingHeaders) parseConnection(list string) {
	if list == "keep-alive" {
		f.keepAlive = true
		return
	}
	for list != "" {
		var token string
		token, list = NextToken(list)
		switch len(token) {
		case 5:
			f.close = f.close || pdk.EqualFold(token, "close")
		case 7:
			f.upgradeListed = f.upgradeListed || pdk.EqualFold(token, "upgrade")
		case 10:
			f.keepAlive = f.keepAlive || pdk.EqualFold(token, "keep-alive")
		}
	}
}

// parseLength parses a Content-Length of 1 to 18 digits.
func parseLength(s string) (int64, bool) {
	if s == "" || len(s) > 18 {
		return 0, false
	}
	n := int64(0)
	for i := range len(s) {
		if !isInCharClass(s[i], classDigit) {
			return 0, false
		}
		n = n*10 + int64(s[i]-'0')
	}
	return n, true
}

// trimOWS removes optional white space (spaces and tabs) at both ends.
func trimOWS(s string) string {
	for s != "" && (s[0] == ' ' || s[0] == '\t') {
		s = s[1:]
	}
	for s != "" && (s[len(s)-1] == ' ' || s[len(s)-1] == '\t') {
		s = s[:len(s)-1]
	}
	return s
}
