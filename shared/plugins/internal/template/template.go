// Package template parses and evaluates the $(...) templates of the request and route transformers.
package template

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
)

// Template is text that contains $(expressions). Simple expressions are evaluated in Go, and all others
// in Lua.
//
// A simple expression consists of operands joined by "or" (the first operand that has a value) and ".."
// (concatenation). An operand is a quoted string, a number or a table lookup. The tables are headers,
// query_params, uri_captures and consumer, and they are indexed by .name, ['name'] or [1]. The table
// access_token.claims exists only here, and may be indexed by several names.
type Template struct {
	parts []templatePart
	// claims are the top-level claims that the parts read.
	claims []string
}

// templatePart is one piece of a template. Only one of its fields is set.
// text is literal text.
// alternatives are the operands of "or"; the first that has a value is used.
// script is the 1-based index of a Lua expression's result.
type templatePart struct {
	text         string
	alternatives [][]operand
	script       int
	// readsClaim is set if one of the alternatives does.
	readsClaim bool
}

type operand struct {
	literal *string
	table   string
	key     string
	index   int      // index into uri_captures, or 0 for none
	claim   []string // path in access_token.claims, or nil
}

var templateTableNames = map[string]bool{"headers": true, "query_params": true, "uri_captures": true, "consumer": true}

// HasExpression reports whether text contains an expression.
func HasExpression(text string) bool { return strings.Contains(text, "$(") }

// Parse parses text. It appends the expressions that need Lua to scripts.
func Parse(text string, scripts *[]string) (*Template, error) {
	t := &Template{}
	for text != "" {
		i := strings.Index(text, "$(")
		if i < 0 {
			t.parts = append(t.parts, templatePart{text: text})
			return t, nil
		}

		if i > 0 {
			t.parts = append(t.parts, templatePart{text: text[:i]})
		}

		part, rest, err := parsePart(text[i+2:], scripts)
		if err != nil {
			return nil, fmt.Errorf("template %q: %w", text, err)
		}

		claims := part.claims()
		part.readsClaim = len(claims) > 0
		t.claims = append(t.claims, claims...)
		t.parts = append(t.parts, part)
		text = rest
	}

	return t, nil
}

// FixesDomain reports whether a template for a host leaves no choice of its domain, as "$(headers.tenant).example.com" does.
func (t *Template) FixesDomain() bool {
	if len(t.parts) == 0 {
		return true
	}
	end := t.parts[len(t.parts)-1].text
	isLiteral := len(t.parts) == 1 && end != ""
	return isLiteral || strings.Contains(end, ".")
}

// parsePart parses the expression that follows "$(". If a simple expression is not valid Lua, as with
// "CORP\guest", its backslashes stand for themselves.
func parsePart(text string, scripts *[]string) (part templatePart, rest string, err error) {
	s := scanner{text: text}
	part.alternatives, err = s.parseExpression()
	if err == nil {
		return part, s.text, nil
	}

	if script, rest, ok := cutAtClosingParen(text); ok {
		err = lua.Check(LuaChunk([]string{script}))
		if err == nil {
			*scripts = append(*scripts, script)
			return templatePart{script: len(*scripts)}, rest, nil
		}
	}

	s = scanner{text: text, verbatim: true}
	alternatives, verbatimErr := s.parseExpression()
	if verbatimErr != nil {
		return part, "", err
	}
	return templatePart{alternatives: alternatives}, s.text, nil
}

// cutAtClosingParen splits text at the parenthesis that closes an already consumed opening one.
func cutAtClosingParen(text string) (inside, rest string, ok bool) {
	depth := 1
	for i := range len(text) {
		switch text[i] {
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth == 0 {
			return text[:i], text[i+1:], true
		}
	}
	return "", "", false
}

// LuaChunk returns a Lua chunk that evaluates the expressions to an array of strings. It defines the
// same variables as Kong's templates, plus a variable named consumer.
func LuaChunk(scripts []string) string {
	var b strings.Builder
	if slices.ContainsFunc(scripts, func(s string) bool { return strings.Contains(s, "consumer") }) {
		b.WriteString("local consumer = kong.client.get_consumer() or {} ")
	}
	b.WriteString("local headers, query_params, shared = kong.request.get_headers(), kong.request.get_query(), kong.ctx.shared " +
		"local uri_captures = kong.request.get_uri_captures().unnamed " +
		"for name, value in pairs(kong.request.get_uri_captures().named) do uri_captures[name] = value end return {")
	for _, s := range scripts {
		b.WriteString("tostring((" + s + "\n) or ''),")
	}
	b.WriteString("}")
	return b.String()
}

// literal returns the template's text and true if it has no expressions.
func (t *Template) literal() (string, bool) {
	switch {
	case len(t.parts) == 0:
		return "", true
	case len(t.parts) == 1 && t.parts[0].alternatives == nil && t.parts[0].script == 0:
		return t.parts[0].text, true
	}
	return "", false
}

// scanner reads an expression up to its closing parenthesis.
type scanner struct {
	text string
	// verbatim makes a backslash an ordinary character.
	verbatim bool
}

func (s *scanner) skipSpace() { s.text = strings.TrimLeft(s.text, " \t") }

func (s *scanner) consume(prefix string) bool {
	s.skipSpace()
	rest, ok := strings.CutPrefix(s.text, prefix)
	if ok {
		s.text = rest
	}
	return ok
}

func (s *scanner) parseExpression() ([][]operand, error) {
	alternatives := [][]operand{nil}
	for {
		o, err := s.parseOperand()
		if err != nil {
			return nil, err
		}

		last := len(alternatives) - 1
		alternatives[last] = append(alternatives[last], o)
		switch {
		case s.consume(")"):
			return alternatives, nil
		case s.consume(".."):
		case s.consume("or ") || s.consume("or\t"):
			alternatives = append(alternatives, nil)
		default:
			return nil, errors.New("expected ), or, or .. after an operand")
		}
	}
}

func (s *scanner) parseOperand() (operand, error) {
	s.skipSpace()
	if s.text == "" {
		return operand{}, errors.New("unterminated expression")
	}

	if s.text[0] == '\'' || s.text[0] == '"' {
		text, err := s.scanQuotedString()
		return operand{literal: &text}, err
	}
	if n := s.takeWhile(func(c byte) bool { return c >= '0' && c <= '9' }); n != "" {
		f, _ := strconv.ParseFloat(n, 64) // out of range gives infinity, as in Lua
		n = lua.Number(f)
		return operand{literal: &n}, nil
	}

	o := operand{table: s.scanWord()}
	if o.table == tokenTable {
		return s.parseClaim()
	}
	if !templateTableNames[o.table] {
		return o, fmt.Errorf("%q is not one of headers, query_params, uri_captures, consumer or access_token", o.table)
	}
	err := s.parseKey(&o)
	return o, err
}

// parseKey reads the .name, ['name'] or [1] that follows a table.
func (s *scanner) parseKey(o *operand) (err error) {
	switch {
	case strings.HasPrefix(s.text, "."):
		s.text = s.text[1:]
		o.key = s.scanWord()
	case s.consume("["):
		s.skipSpace()
		if s.text != "" && (s.text[0] == '\'' || s.text[0] == '"') {
			o.key, err = s.scanQuotedString()
		} else {
			o.index, err = strconv.Atoi(s.takeWhile(func(c byte) bool { return c >= '0' && c <= '9' }))
		}
		if err == nil && !s.consume("]") {
			err = errors.New("expected ]")
		}
	default:
		err = fmt.Errorf("expected .name or [name] after %s", o.table)
	}

	if err == nil && o.key == "" && o.index == 0 {
		err = fmt.Errorf("expected a name after %s", o.table)
	}
	return err
}

func (s *scanner) takeWhile(is func(c byte) bool) string {
	i := 0
	for i < len(s.text) && is(s.text[i]) {
		i++
	}
	out := s.text[:i]
	s.text = s.text[i:]
	return out
}

func (s *scanner) scanWord() string {
	return s.takeWhile(func(c byte) bool {
		return c == '_' || c == '-' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
	})
}

func (s *scanner) scanQuotedString() (string, error) {
	quote := s.text[:1]
	text, rest, ok := strings.Cut(s.text[1:], quote)
	if !ok {
		return "", errors.New("unterminated string")
	}
	s.text = rest
	if s.verbatim {
		return text, nil
	}
	if strings.Contains(strings.ReplaceAll(text, `\\`, ""), `\`) {
		return "", errors.New("expected a string without escapes") // parsePart then evaluates the expression in Lua
	}
	return strings.ReplaceAll(text, `\\`, `\`), nil
}

// origin says where a piece of a template's result comes from, and so what its special characters mean.
type origin uint8

const (
	// written is the operator's own text.
	written origin = iota
	// decoded is a value whose percent signs stand for themselves: a query argument or a consumer's field.
	decoded
	// captured is a part of the normalized path, in which reserved characters are still escaped.
	captured
	// received is a header or the result of Lua. It may hold a URL with escapes.
	received
	// claimed is like decoded, and its slashes also stand for themselves.
	claimed
)

// Value evaluates the template. An expression without a value yields the empty string.
func (t *Template) Value(s *Scope) string {
	if text, ok := t.literal(); ok {
		return text
	}

	var b strings.Builder
	t.eachPiece(s, func(text string, _ origin) { b.WriteString(text) })
	return b.String()
}

// DecodedValue is like Value, for a result that will be escaped. It decodes captures, which would otherwise be escaped twice.
func (t *Template) DecodedValue(s *Scope) string {
	if text, ok := t.literal(); ok {
		return text
	}

	var b strings.Builder
	t.eachPiece(s, func(text string, from origin) {
		if from == captured {
			text = pdk.Unescape(&s.Exchange.Text, strings.ReplaceAll(text, "+", "%2B"))
		}
		b.WriteString(text)
	})
	return b.String()
}

// eachPiece passes the pieces of the template's result to use, in order.
func (t *Template) eachPiece(s *Scope, use func(text string, from origin)) {
	for i := range t.parts {
		p := &t.parts[i]
		if p.text != "" {
			use(p.text, written)
		}
		if p.script > 0 && p.script <= len(s.computed) {
			v, _ := s.computed[p.script-1].(string)
			use(v, received)
		}
		for _, operands := range p.alternatives {
			if useOperands(operands, s, use) {
				break
			}
		}
	}
}

// useOperands passes the values of a concatenation to use if all of them exist, and reports whether they do.
func useOperands(operands []operand, s *Scope, use func(text string, from origin)) bool {
	values := make([]string, 0, 4)
	for i := range operands {
		v, ok := operands[i].value(s)
		if !ok {
			return false
		}
		values = append(values, v)
	}
	for i, v := range values {
		use(v, operands[i].origin())
	}
	return true
}

func (o *operand) origin() origin {
	switch {
	case o.literal != nil:
		return written
	case o.table == "uri_captures":
		return captured
	case o.table == "headers":
		return received
	case o.claim != nil:
		return claimed
	}
	return decoded
}

func (o *operand) value(s *Scope) (string, bool) {
	x := s.Exchange
	if o.literal != nil {
		return *o.literal, true
	}

	switch o.table {
	case "headers":
		if pdk.EqualFold(o.key, "host") {
			return x.Request.Host, true
		}
		for _, name := range []string{o.key, strings.ReplaceAll(o.key, "_", "-")} {
			if s.header.Has(name) {
				return s.header.Get(name), true
			}
		}
	case "query_params":
		arg, ok := pdk.QueryArg(s.Query, o.key)
		if ok && !arg.HasValue {
			return "true", true
		}
		return pdk.Unescape(&x.Text, arg.Value), ok
	case "uri_captures":
		i := o.index
		if i == 0 {
			i = slices.Index(x.Captures.Names, o.key)
		}
		if i >= 0 && x.Captures.Has(i) {
			return x.Captures.Values[i], true
		}
	case tokenTable:
		v := s.claim(o.claim)
		return v, v != ""
	case "consumer":
		if c := x.Consumer; c != nil {
			v := map[string]string{"id": c.ID, "username": c.Username, "custom_id": c.CustomID}[o.key]
			return v, v != ""
		}
	}
	return "", false
}
