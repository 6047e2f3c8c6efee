package hmacauth

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

var sources = reason.Sources{
	Headers: []string{"Authorization"},
	Scheme:  "hmac",
	Syntax:  "username, algorithm, headers and signature, in double quotes and separated by commas",
}

// describeDate returns the reason for an invalid X-Date header, or else Date header.
func (p *plugin) describeDate(x *pdk.Exchange, isXDate bool) string {
	header := "Date"
	if isXDate {
		header = "X-Date"
	}
	if !x.Request.Header.Has(header) {
		return reason.Format(&x.Text, "the request has no header %v; expected a Date or X-Date within clock_skew", header)
	}
	age, ok := ageOf(x, header)
	if !ok {
		return reason.Format(&x.Text, "header %v is not a date such as 'Mon, 02 Jan 2006 15:04:05 GMT'", header)
	}
	direction := reason.Plain("behind")
	if age < 0 {
		direction = "ahead of"
	}
	return reason.Format(&x.Text, "header %v, read as GMT, is %v %v this node's clock, but clock_skew is %v",
		header, reason.Seconds(age.Abs().Seconds()), direction, reason.Seconds(p.ClockSkew))
}

// describeUnsigned returns the reason for a signature that does not list a name of enforce_headers.
func describeUnsigned(x *pdk.Exchange, s *signature, name string) string {
	if s.hasWrongSeparator() {
		return wrongSeparator
	}
	if s.covers(name) {
		return reason.Format(&x.Text, "enforce_headers has %v, but the signature lists it in another case", name)
	}
	return reason.Format(&x.Text, "enforce_headers has %v, but the signature does not list it", name)
}

const wrongSeparator = "the names in the signature's headers must be separated by single spaces"

func (s *signature) hasWrongSeparator() bool {
	return slices.ContainsFunc(s.headers, func(name string) bool {
		return strings.ContainsAny(name, ",;") || (name == "" && len(s.headers) > 1)
	})
}

// describeEncoding returns the reason for a signature that is not base64.
func describeEncoding(value string) string {
	switch {
	case strings.HasPrefix(value, "b'"):
		return "the signature is not base64: it is a Python bytes literal"
	case strings.Contains(value, " "):
		return "the signature is not base64: it contains a space"
	case strings.Contains(value, "%"):
		return "the signature is not base64: it is percent-encoded"
	case strings.ContainsAny(value, "-_"):
		return "the signature is not base64: it has the - or _ of base64url; expected + and /"
	}
	return "the signature is not base64"
}

// isHex reports whether text looks like a hash in hexadecimal.
func isHex(text string) bool {
	const minDigits = 40 // of SHA-1
	return len(text) >= minDigits && strings.Trim(text, "0123456789abcdefABCDEF") == ""
}
