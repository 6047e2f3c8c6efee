package aimcpproxy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// parameter is an OpenAPI parameter.
type parameter struct {
	// argument is its name in a tool call.
	argument        string
	name, in, style string
	explode, isJSON bool
	schema          object
}

// styles lists the supported styles by location, starting with the default.
var styles = map[string][]string{
	"path": {"simple"}, "header": {"simple"}, "cookie": {"form", "cookie"}, "query": {"form", "spaceDelimited", "pipeDelimited", "deepObject"},
}

func newParameter(spec object) (parameter, error) {
	p := parameter{name: as[string](spec["name"]), in: as[string](spec["in"]), schema: object{}}
	if p.name == "" || styles[p.in] == nil {
		return p, fmt.Errorf(`each needs a name, and "in" with path, query, header or cookie; got %q in %q`, p.name, p.in)
	}

	p.argument = p.in + "_" + p.name
	if name, renamed := spec["x-mcp-argument"]; renamed {
		p.argument = as[string](name)
	}
	if p.argument == "" || p.argument == bodyArgument {
		return p, fmt.Errorf("x-mcp-argument of %q must be a name other than %s", p.name, bodyArgument)
	}

	p.style = cmp.Or(as[string](spec["style"]), styles[p.in][0])
	if !slices.Contains(styles[p.in], p.style) {
		return p, fmt.Errorf("%q has the style %q, expected one of %v", p.name, p.style, styles[p.in])
	}
	p.explode = p.style == "form" || p.style == "cookie"
	if explode, ok := spec["explode"].(bool); ok {
		p.explode = explode
	}

	// As in Swagger 2, these keywords may be outside the schema.
	for keyword := range strings.FieldsSeq("type format enum default items pattern minimum maximum minLength maxLength minItems maxItems") {
		if spec[keyword] != nil {
			p.schema[keyword] = spec[keyword]
		}
	}
	maps.Copy(p.schema, schemaOf(spec))

	if content, ok := spec["content"].(object); ok {
		media := findJSONType(content)
		if media == "" {
			return p, fmt.Errorf("the content of %q must be JSON", p.name)
		}
		p.isJSON = true
		p.schema = schemaOf(content[media])
	}
	return p, nil
}

// restRequest holds the parts of a request that arguments fill in. path is escaped.
type restRequest struct {
	path   string
	query  url.Values
	header http.Header
}

// put adds an argument to a request. It refuses a value that would change anything but its own parameter.
func (p *parameter) put(q *restRequest, value any) error {
	if p.isJSON {
		value = jsonText(value)
	}

	switch p.in {
	case "query":
		return p.addPairs(q.query, value)
	case "cookie":
		return p.putCookies(q.header, value)
	}

	text, err := p.join(value)
	if err != nil {
		return err
	}

	if p.in == "header" {
		if !httpguts.ValidHeaderFieldValue(text) || isPadded(text) {
			return errors.New("is not a valid header value")
		}
		q.header.Set(p.name, text)
		return nil
	}

	if !isOneSegment(text) {
		return errors.New("must be one path segment")
	}
	escaped := strings.NewReplacer("+", "%20", "%2C", ",").Replace(url.QueryEscape(text))
	q.path = strings.ReplaceAll(q.path, "{"+p.name+"}", escaped)
	return nil
}

func (p *parameter) putCookies(header http.Header, value any) error {
	pairs := url.Values{}
	if err := p.addPairs(pairs, value); err != nil {
		return err
	}
	if pairsSize(pairs) > maxRequestHead {
		return errTooLong
	}

	cookies := slices.Clone(header["Cookie"])
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		for _, text := range pairs[name] {
			cookie := http.Cookie{Name: name, Value: text} //nolint:gosec // a request's cookie has no attributes
			if cookie.Valid() != nil || isPadded(text) {
				return errors.New("is not a valid cookie value")
			}
			cookies = append(cookies, cookie.String())
		}
	}
	if len(cookies) > 0 {
		header.Set("Cookie", strings.Join(cookies, "; "))
	}
	return nil
}

// isOneSegment allows for servers that decode a path, or drop ";..." from its segments, before they resolve it.
func isOneSegment(text string) bool {
	if decoded, err := url.PathUnescape(text); err == nil {
		text = decoded
	}
	name, _, _ := strings.Cut(text, ";")
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(text, "/\\\x00")
}
