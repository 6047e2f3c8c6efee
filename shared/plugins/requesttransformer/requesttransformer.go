// Package requesttransformer implements the request-transformer plugin, which edits the method, path,
// headers, query and body of the upstream request. Operations run in the order remove, rename, replace,
// add, append. Values may be templates, which are evaluated against the request as it was before these
// edits.
package requesttransformer

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/template"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
)

// Plugin is the request-transformer plugin.
var Plugin = &pdk.Plugin{
	Name:         "request-transformer",
	Priority:     801,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       traits,
}

type stepConfig struct {
	Body        []string `json:"body"`
	Headers     []string `json:"headers"`
	Querystring []string `json:"querystring"`
	URI         string   `json:"uri"`
	JSONTypes   []string `json:"json_types"`
}

type config struct {
	HTTPMethod string     `json:"http_method"`
	Remove     stepConfig `json:"remove"`
	Rename     stepConfig `json:"rename"`
	Replace    stepConfig `json:"replace"`
	Add        stepConfig `json:"add"`
	Append     stepConfig `json:"append"`
	Allow      stepConfig `json:"allow"`
	DotsInKeys *bool      `json:"dots_in_keys"`
}

// edits holds the operations on one part of a request: its headers, query or body.
type edits struct {
	remove                       []string
	rename, replace, add, append []entry
}

func (e *edits) isEmpty() bool {
	return len(e.remove)+len(e.rename)+len(e.replace)+len(e.add)+len(e.append) == 0
}

type plugin struct {
	method               string
	uri                  template.Path
	headers, query, body edits
	// script evaluates the template expressions that need Lua. It is nil if there are none.
	script *kit.Function
	// templated is set if any value has a template.
	templated bool
	// allowed lists the body fields to keep. If it is empty, all are kept.
	allowed []string
	// document, if not nil, edits JSON in place of body and allowed.
	document *documentRules
	masks    bodyMasks
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{method: c.HTTPMethod, allowed: c.Allow.Body, templated: template.HasExpression(c.Replace.URI)}
	var err error
	var scripts []string
	if p.uri, err = template.ParsePath(c.Replace.URI, &scripts); err != nil {
		return pdk.Phases{}, err
	}

	part := func(selectEntries func(s *stepConfig) []string) (e edits) {
		e.remove = entryNames(selectEntries(&c.Remove))
		for _, step := range []struct {
			from *stepConfig
			into *[]entry
		}{{&c.Rename, &e.rename}, {&c.Replace, &e.replace}, {&c.Add, &e.add}, {&c.Append, &e.append}} {
			list, compileErr := compileEntries(selectEntries(step.from), &scripts)
			if compileErr != nil && err == nil {
				err = compileErr
			}
			*step.into = list
			p.templated = p.templated || slices.ContainsFunc(selectEntries(step.from), template.HasExpression)
		}
		return e
	}

	p.headers = part(func(s *stepConfig) []string { return s.Headers })
	p.query = part(func(s *stepConfig) []string { return s.Querystring })
	p.body = part(func(s *stepConfig) []string { return s.Body })

	if err == nil && len(scripts) > 0 {
		p.script, err = kit.Compile(env, "request-transformer", "template", template.LuaChunk(scripts))
	}
	if err != nil {
		return pdk.Phases{}, err
	}

	if err := p.refuseRenames(c.Rename); err != nil {
		return pdk.Phases{}, err
	}
	p.removeForgeries()
	p.masks = newBodyMasks(&p.body)
	p.document, err = newDocumentRules(&c, &p.body)
	return pdk.Phases{Access: p.access, Vouches: p.vouchedHeaders(), Claims: p.claims()}, err
}

func (p *plugin) access(x *pdk.Exchange) error {
	s := template.NewScope()
	defer s.Release()

	if err := s.Load(x, p.templated, p.script); err != nil {
		return err
	}

	if p.method != "" {
		x.Upstream.Method = p.method
		if p.method == "GET" || p.method == "HEAD" || p.method == "TRACE" {
			if err := formToQuery(x); err != nil {
				return x.Exit(payload.ErrorResponse(err, maxBody))
			}
			s.Query = x.Upstream.RawQuery
		}
	}

	if err := p.uri.Apply(s); err != nil || x.Exited() {
		return err
	}

	if !p.headers.isEmpty() {
		if err := p.editHeaders(s); err != nil || x.Exited() {
			return err
		}
	}
	if !p.query.isEmpty() {
		p.editQuery(s)
	}
	if !p.body.isEmpty() || len(p.allowed) > 0 {
		return p.editBody(s)
	}
	return nil
}

// formToQuery copies the fields of a form body to the query, because they would be lost when the method
// changes to one without a body.
func formToQuery(x *pdk.Exchange) error {
	if payload.KindOf(x.Request.Header.Get("Content-Type")) != payload.Form {
		return nil
	}

	form, err := payload.ReadRequest(x, maxBody)
	if err != nil || len(form) == 0 {
		return err
	}

	// Reserve 12 times the form's size: escaping can triple an argument, and the query is built in a
	// growing buffer.
	if err := x.ReserveTemporary(12 * int64(len(form))); err != nil {
		return err
	}

	b := []byte(x.Upstream.RawQuery)
	for a, rest, ok := pdk.NextArg(string(form)); ok; a, rest, ok = pdk.NextArg(rest) {
		if len(b) > 0 {
			b = append(b, '&')
		}
		b = pdk.AppendEscaped(b, pdk.Unescape(&x.Text, a.Name))
		if a.HasValue {
			b = pdk.AppendEscaped(append(b, '='), pdk.Unescape(&x.Text, a.Value))
		}
	}

	x.Upstream.RawQuery = string(b)
	x.Upstream.HasQuery = len(b) > 0
	_ = x.Retain(2*len(b) + len(form)) // covers the copies in the request line and in x.Text; the data plane handles a failed reservation
	return nil
}

func (p *plugin) editHeaders(s *template.Scope) error {
	x := s.Exchange
	h := &s.Exchange.Request.Header
	for _, name := range p.headers.remove {
		h.Del(name)
	}

	for _, r := range p.headers.rename {
		values := h.Values(nil, r.name)
		newName := strings.TrimSpace(r.value.Value(s))
		if len(values) == 0 && pdk.SameHeaderName(r.name, newName) { // the client may have sent the new spelling
			continue
		}
		h.Del(r.name)
		if len(values) == 0 {
			continue
		}
		h.Del(newName)
		for _, v := range values {
			addHeader(x, newName, v)
		}
	}

	for _, r := range p.headers.replace {
		switch {
		case pdk.EqualFold(r.name, "host"):
			if r.value.LacksClaim(s) {
				return template.RefuseWithoutClaim(x)
			}
			x.Upstream.HostHeader = r.value.Value(s)
			if !r.value.FixesDomain() {
				x.Upstream.OpenHost = x.Upstream.HostHeader
			}
		case h.Has(r.name) && !r.value.LacksClaim(s):
			value := r.value.Value(s)
			h.Set(r.name, value)
			x.ConfiguredHeader().Set(r.name, value)
		default:
			h.Del(r.name) // the client may have sent it in another spelling
		}
	}

	for _, a := range p.headers.add {
		if !h.Has(a.name) && !pdk.EqualFold(a.name, "host") && !a.value.LacksClaim(s) {
			addHeader(x, a.name, a.value.Value(s))
		}
	}
	for _, a := range p.headers.append {
		if !pdk.EqualFold(a.name, "host") && !a.value.LacksClaim(s) {
			addHeader(x, a.name, a.value.Value(s))
		}
	}
	return nil
}

func addHeader(x *pdk.Exchange, name, value string) {
	x.Request.Header.Add(name, value)
	x.ConfiguredHeader().Set(name, value)
}

// argument is a decoded query parameter.
type argument struct {
	name, value string
	hasValue    bool
}

func (p *plugin) editQuery(s *template.Scope) {
	x := s.Exchange
	var args []argument
	for raw := x.Upstream.RawQuery; ; {
		a, rest, ok := pdk.NextArg(raw)
		if !ok {
			break
		}
		raw = rest
		args = append(args, argument{pdk.Unescape(&x.Text, a.Name), pdk.Unescape(&x.Text, a.Value), a.HasValue})
	}

	has := func(name string) bool {
		for i := range args {
			if args[i].name == name {
				return true
			}
		}
		return false
	}
	del := func(name string) {
		kept := args[:0]
		for _, a := range args {
			if a.name != name {
				kept = append(kept, a)
			}
		}
		args = kept
	}

	for _, name := range p.query.remove {
		del(name)
	}

	for _, r := range p.query.rename {
		newName := r.value.Value(s)
		if newName == r.name || !has(r.name) {
			continue
		}
		del(newName)
		for i := range args {
			if args[i].name == r.name {
				args[i].name = newName
			}
		}
	}

	for _, r := range p.query.replace {
		if !has(r.name) {
			continue
		}
		first := true
		kept := args[:0]
		for _, a := range args {
			if a.name == r.name {
				if !first {
					continue
				}
				first = false
				a = newArgument(s, r.name, r.value)
			}
			kept = append(kept, a)
		}
		args = kept
	}

	for _, a := range p.query.add {
		if !has(a.name) {
			args = append(args, newArgument(s, a.name, a.value))
		}
	}
	for _, a := range p.query.append {
		args = append(args, newArgument(s, a.name, a.value))
	}

	var b []byte
	for i, a := range args {
		if i > 0 {
			b = append(b, '&')
		}
		b = pdk.AppendEscaped(b, a.name)
		if a.hasValue {
			b = append(b, '=')
			b = pdk.AppendEscaped(b, a.value)
		}
	}
	x.Upstream.RawQuery = string(b)
	x.Upstream.HasQuery = len(b) > 0
}

// newArgument returns a query argument that the config sets. It also reports the argument to caches, which could not
// otherwise detect the edit when the client sent the same value.
func newArgument(s *template.Scope, name string, t *template.Template) argument {
	value := t.DecodedValue(s)
	s.Exchange.DistinguishCaller(name, value)
	return argument{name, value, true}
}
