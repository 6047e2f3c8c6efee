package firewall

import (
	"bytes"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// The rules can read a charset only if it encodes ASCII characters as ASCII bytes, and uses those bytes for nothing else.
// In UTF-7, UTF-16, EBCDIC or Shift JIS, a backend can decode a text that the rules do not see in the bytes.
const (
	unicodeNames    = `utf-?8|(?:us-)?ascii`
	singleByteNames = `iso[-_]?8859[-_]?[0-9]{1,2}|latin-?[0-9]|(?:windows-|cp)125[0-8]`
	readableNames   = unicodeNames + `|` + singleByteNames
)

var (
	readableName = regexp.MustCompile(`(?i)^(?:` + readableNames + `)?$`)
	// readableParameter matches a whole parameter of a Content-Type that names such a charset.
	readableParameter = regexp.MustCompile(`(?i)charset\s*=\s*(?:"(?:` + readableNames + `)"|'(?:` + readableNames + `)'|` + readableNames + `|)\s*(?:[;,]|$)`)
	anyCharset        = regexp.MustCompile(`(?i)charset\s*[*=]`)
	singleByte        = regexp.MustCompile(`(?i)charset\s*=\s*["']?(` + singleByteNames + `)`)
)

var unreadableCharset = gap{
	http.StatusUnsupportedMediaType, "encoding", "the body's charset is not supported; expected UTF-8, ASCII, ISO 8859 or Windows-125x",
}

// namesOnlyReadableCharsets reports whether the rules can read a body of that Content-Type. Servers disagree on repeated
// and oddly written parameters, so each mention of a charset must be plain.
func namesOnlyReadableCharsets(contentType string) bool {
	rest := readableParameter.ReplaceAllString(contentType, ";")
	return !anyCharset.MatchString(rest)
}

// fromSingleByte converts a body in a declared charset such as ISO 8859-1 to UTF-8. A body that is valid UTF-8 stays
// unchanged, because clients often mislabel UTF-8.
func fromSingleByte(contentType string, body []byte) []byte {
	declared := singleByte.FindStringSubmatch(contentType)
	if declared == nil || utf8.Valid(body) {
		return body
	}

	decoded, _ := charmapOf(declared[1]).NewDecoder().Bytes(body) // each byte has a character
	return decoded
}

// charmapOf returns a charset of singleByteNames. Like browsers, it takes Windows-1252 for Latin-1.
func charmapOf(name string) *charmap.Charmap {
	digits := func(name string) string {
		return strings.Map(func(r rune) rune {
			if r < '0' || r > '9' {
				return -1
			}
			return r
		}, name)
	}

	for _, candidate := range charmap.All {
		c, isCharmap := candidate.(*charmap.Charmap)
		if isCharmap && len(digits(name)) > 1 && digits(c.String()) == digits(name) {
			return c
		}
	}
	return charmap.Windows1252
}

// wideJSON matches the start of JSON without the zero bytes that it has in UTF-16 or UTF-32.
var wideJSON = regexp.MustCompile(`^\s*(?:\{\s*(?:"|$)|\[\s*(?:[-\[{"0-9tfn]|$)|$)`)

// isWideJSON reports whether a body begins like JSON in UTF-16 or UTF-32, which Python and Jackson detect without a charset.
func isWideJSON(body []byte) bool {
	for _, mark := range []string{"\x00\x00\xfe\xff", "\xff\xfe\x00\x00", "\xfe\xff", "\xff\xfe"} {
		body = bytes.TrimPrefix(body, []byte(mark))
	}

	// The first two characters of JSON are ASCII.
	zeros := func(n int) int { return bytes.Count(body[:min(len(body), n)], []byte{0}) }
	if zeros(4) != 2 && zeros(8) != 6 {
		return false
	}

	narrow := bytes.ReplaceAll(body[:min(len(body), sniffSize)], []byte{0}, nil)
	isPadding := len(bytes.TrimSpace(narrow)) == 0 && len(narrow) < sniffSize/8 // as in a binary file
	return !isPadding && wideJSON.Match(narrow)
}

// fieldsAreReadable reports whether no field of a parsed form declares a charset that the rules cannot read. A field
// named _charset_ declares the charset of all fields.
func (in *inspection) fieldsAreReadable() bool {
	v := in.tx.Variables()
	for _, header := range v.MultipartPartHeaders().FindAll() {
		isType := strings.HasPrefix(strings.ToLower(header.Value()), "content-type:")
		if isType && !namesOnlyReadableCharsets(header.Value()) && len(v.ArgsPost().Get(header.Key())) > 0 {
			return false
		}
	}
	return !slices.ContainsFunc(v.ArgsPost().Get("_charset_"), func(name string) bool { return !readableName.MatchString(name) })
}
