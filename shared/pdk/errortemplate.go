package pdk

import (
	"errors"
	"strings"
)

// ErrorTemplates holds custom bodies for gateway-generated errors, one per [ErrorType]. The zero value
// keeps the default bodies. It must not be modified once exchanges use it.
//
// For the host.
type ErrorTemplates struct {
	byType [errorGRPC]*errorTemplate
}

// errorTemplate is a parsed template. pieces holds the literal text around the placeholders for the
// message and the request ID.
type errorTemplate struct {
	pieces []string
}

var errTemplate = errors.New("may contain one %s for the message, a second for the request id, and %% for a percent sign")

// Set sets the template for a format. In text, the first %s is replaced by the message and an optional
// second one by the request ID; %% is a percent sign.
func (t *ErrorTemplates) Set(format ErrorType, text string) error {
	var e errorTemplate
	var piece strings.Builder
	for text != "" {
		before, rest, found := strings.Cut(text, "%")
		piece.WriteString(before)
		if !found {
			break
		}

		switch {
		case strings.HasPrefix(rest, "%"):
			piece.WriteByte('%')
		case strings.HasPrefix(rest, "s") && len(e.pieces) < 2:
			e.pieces = append(e.pieces, piece.String())
			piece.Reset()
		default:
			return errTemplate
		}
		text = rest[1:]
	}

	e.pieces = append(e.pieces, piece.String())
	t.byType[format] = &e
	return nil
}

// Has reports whether a format has a template. t may be nil.
func (t *ErrorTemplates) Has(format ErrorType) bool {
	return t != nil && format < errorGRPC && t.byType[format] != nil
}

// appendBody appends an error body to b, using the format's template if there is one.
func (t *ErrorTemplates) appendBody(b []byte, format ErrorType, message, requestID string) []byte {
	if !t.Has(format) {
		return format.appendBody(b, message, requestID)
	}
	for i, piece := range t.byType[format].pieces {
		switch i {
		case 1:
			b = format.appendText(b, message)
		case 2:
			b = append(b, requestID...)
		}
		b = append(b, piece...)
	}
	return b
}

// appendText appends s, escaped for the format. For JSON, it omits the surrounding quotes.
func (e ErrorType) appendText(b []byte, s string) []byte {
	switch e {
	case ErrorHTML, ErrorXML:
		return appendMarkupEscaped(b, s)
	case ErrorJSON:
		quoted := AppendQuoted(nil, s)
		return append(b, quoted[1:len(quoted)-1]...)
	case ErrorText, errorGRPC:
	}
	return append(b, s...)
}
