package pdk

import (
	"cmp"
	"strings"
	"unicode"
)

// maxCallerLabel is the length in bytes at which a caller's label is cut.
const maxCallerLabel = 256

// LabelCaller records the name under which logs show a caller whom the plugin has verified, such as an email
// address. It must not be a secret. It grants nothing, so call it before refusing the caller for a missing
// right. The last label that is not empty counts.
func (x *Exchange) LabelCaller(label string) {
	if label != "" {
		x.caller.label = label
	}
}

// CallerLabel returns the verified caller's name for logs, or "" if there is none. That is the name from
// [Exchange.LabelCaller] or [Exchange.NameCaller], or else that of the credential's consumer, or else the credential's ID.
// It is one line of valid UTF-8, of at most 256 bytes. Several callers can have the same one, so decide nothing by it.
func (x *Exchange) CallerLabel() string {
	label := x.rawCallerLabel()
	if label == "" {
		return ""
	}
	label = strings.Map(printable, label[:min(len(label), maxCallerLabel)])
	if len(label) > maxCallerLabel { // replacements are longer than what they replace
		return strings.ToValidUTF8(label[:maxCallerLabel], "")
	}
	return label
}

func (x *Exchange) rawCallerLabel() string {
	label := x.caller.label
	if x.Credential == (Credential{}) {
		return label // a consumer without a credential is anonymous
	}

	c := x.Consumer
	if c == nil {
		label = cmp.Or(label, x.Credential.ID)
	} else if label == "" || label == c.CustomID || label == c.ID {
		return cmp.Or(c.Username, c.CustomID, c.ID)
	}
	if label == x.Credential.Token {
		return ""
	}
	return label
}

// printable replaces the characters that could end a log line, or make a terminal show something else.
func printable(c rune) rune {
	isASCIIText := ' ' <= c && c <= '~'
	if !isASCIIText && unicode.In(c, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
		return unicode.ReplacementChar
	}
	return c
}
