package aimcpproxy

import (
	"mime"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

var charsetSpelling = strings.NewReplacer("-", "", "_", "", " ", "")

// decodeText returns a body in UTF-8. It returns the body itself and false if that is binary, or its charset unknown.
func decodeText(contentType string, body []byte) (_ []byte, isText bool) {
	media, parameters, _ := mime.ParseMediaType(contentType)
	charset := charsetSpelling.Replace(strings.ToLower(parameters["charset"]))
	var from encoding.Encoding
	switch {
	case charset == "utf16", charset == "utf16le":
		from = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case charset == "utf16be":
		from = unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	case utf8.Valid(body): // other charsets rarely form valid UTF-8, and some servers label everything as Latin-1
		return body, true
	case !isTextual(media):
		return body, false
	case charset == "" || charset == "utf8": // the gateway itself labels text as UTF-8
		from = guessCharset(body)
	default:
		from = findCharset(charset)
	}

	if from == nil {
		return body, false
	}

	text, err := from.NewDecoder().Bytes(body)
	if err != nil {
		return body, false
	}
	return text, true
}

// guessCharset tells damaged UTF-8, which has valid sequences of several bytes, from Latin-1.
func guessCharset(body []byte) encoding.Encoding {
	if utf8.RuneCount(body) < len(body) {
		return unicode.UTF8
	}
	return charmap.Windows1252
}

func isTextual(media string) bool {
	return strings.HasPrefix(media, "text/") || strings.HasSuffix(media, "json") || strings.HasSuffix(media, "xml")
}

// findCharset returns nil for the East Asian charsets, whose tables are large.
func findCharset(name string) encoding.Encoding {
	switch name {
	case "usascii", "latin1", "iso88591", "cp1252": // as browsers read them
		return charmap.Windows1252
	}
	for _, e := range charmap.All {
		if table, ok := e.(*charmap.Charmap); ok && strings.EqualFold(charsetSpelling.Replace(table.String()), name) {
			return table
		}
	}
	return nil
}
