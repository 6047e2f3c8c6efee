package template

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Path is a template for the upstream path, and for arguments that precede the client's query.
type Path struct {
	template *Template
	// outline is the path, with a letter in place of each expression.
	outline string
	// fixed is the text before the first expression, with a leading slash.
	fixed string
	// EscapePercent also escapes the percent signs of the path.
	EscapePercent bool
}

// ParsePath is like [Parse] for a path.
func ParsePath(text string, scripts *[]string) (Path, error) {
	t, err := Parse(text, scripts)
	if err != nil {
		return Path{}, err
	}
	var outline strings.Builder
	for _, part := range t.parts {
		outline.WriteString(cmp.Or(part.text, "x"))
	}

	fixed := "/"
	if len(t.parts) > 0 {
		fixed += strings.TrimPrefix(t.parts[0].text, "/")
	}
	return Path{template: t, outline: withoutQuery(outline.String()), fixed: withoutQuery(fixed)}, nil
}

func withoutQuery(target string) string {
	path, _, _ := strings.Cut(target, "?")
	return path
}

// Apply sets the upstream path, unless the result is empty. It refuses a request that adds a ".." segment, or lacks a claim.
func (t *Path) Apply(s *Scope) error {
	x := s.Exchange
	if t.template.LacksClaim(s) {
		return RefuseWithoutClaim(x)
	}

	path, query := t.expand(s)
	skipsClaim := len(t.template.claims) > 0 && strings.Contains(path+"/", "/./") // "/users/./orders" could be anyone's
	if skipsClaim || urlpath.Climbs(t.outline, path) {
		return x.WithReason("the rewritten path has a dot segment").Exit(http.StatusBadRequest, "Invalid path")
	}

	if query != "" {
		prependQuery(x, query)
	}
	if path == "" {
		return nil
	}
	if path[0] != '/' {
		path = "/" + path
	}
	x.Upstream.FixedPath = t.fixed
	x.Upstream.Path = path
	return nil
}

// The characters that an inserted value must not add to a path, to one of its segments or to a query.
const (
	pathSyntax    = "?#"
	segmentSyntax = `?#/\;`
	querySyntax   = "&=+;#"
)

// expand returns the escaped path and query. Only a "?" in the operator's text starts the query.
func (t *Path) expand(s *Scope) (string, string) {
	var path, query strings.Builder
	inQuery := false
	t.template.eachPiece(s, func(text string, from origin) {
		keepsEscapes := from != decoded && from != claimed
		if !inQuery {
			syntax := pathSyntax
			if from == claimed {
				syntax = segmentSyntax
			}
			inPath := text
			if from == written {
				inPath, text, inQuery = strings.Cut(text, "?")
			}
			path.WriteString(escape(inPath, syntax, keepsEscapes && !t.EscapePercent))
		}

		switch {
		case inQuery && from == written:
			query.WriteString(escape(text, "#", true))
		case inQuery:
			query.WriteString(escape(text, querySyntax, keepsEscapes))
		}
	})
	return urlpath.Escape(path.String()), urlpath.Escape(query.String())
}

// escape percent-encodes the characters in syntax, and percent signs. With keepsEscapes, those that begin an escape stay.
func escape(text, syntax string, keepsEscapes bool) string {
	if !strings.ContainsAny(text, syntax) && !strings.Contains(text, "%") {
		return text
	}

	const hexDigits = "0123456789ABCDEF"
	b := make([]byte, 0, len(text)+8)
	for i := range len(text) {
		c := text[i]
		isSpecial := c == '%' || strings.IndexByte(syntax, c) >= 0
		if !isSpecial || (keepsEscapes && startsWithEscape(text[i:])) {
			b = append(b, c)
			continue
		}
		b = append(b, '%', hexDigits[c>>4], hexDigits[c&15])
	}
	return string(b)
}

func startsWithEscape(text string) bool {
	return len(text) >= 3 && text[0] == '%' && strings.Trim(text[1:3], "0123456789ABCDEFabcdef") == ""
}

// prependQuery puts the template's arguments before the client's. It drops the client's arguments of the same names,
// because many servers use the last value.
func prependQuery(x *pdk.Exchange, query string) {
	kept := x.Upstream.RawQuery
	for arg, rest, ok := pdk.NextArg(query); ok; arg, rest, ok = pdk.NextArg(rest) {
		kept = pdk.WithoutQueryArg(&x.Text, kept, pdk.Unescape(&x.Text, arg.Name))
	}
	x.DistinguishCaller("?", query) // a cache could not detect the edit if the client has sent the same arguments

	if kept != "" {
		query = x.Text.Concat(query, "&", kept)
	}
	x.Upstream.RawQuery = query
	x.Upstream.HasQuery = true
}
