package requesttransformer

import (
	"errors"
	"fmt"
	"mime"
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/jsonedit"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/template"
)

// maxBody is the maximum size in bytes of an edited body, both before and after decompression.
const maxBody = 8 << 20

// editBody applies the body edits, or rejects the request. Otherwise a client could bypass them by padding or
// compressing the body. A malformed body is left to the upstream, unless it could hide a field to remove or replace.
func (p *plugin) editBody(s *template.Scope) error {
	err := p.rewriteBody(s)
	if err == nil {
		return nil
	}
	if errors.Is(err, errTemplateResult) {
		return s.Exchange.Exit(400, err.Error())
	}

	isMalformed := errors.Is(err, payload.ErrMalformed) && !errors.Is(err, payload.ErrTooManyArguments)
	hidesFields := len(p.body.remove)+len(p.body.replace)+len(p.allowed) > 0
	if isMalformed && !hidesFields {
		return nil
	}
	return s.Exchange.Exit(payload.ErrorResponse(err, maxBody))
}

func (p *plugin) rewriteBody(s *template.Scope) error {
	h := &s.Exchange.Request.Header
	contentType := h.Get("Content-Type")
	if slices.ContainsFunc(h.Values(nil, "Content-Type"), func(other string) bool { return other != contentType }) {
		return fmt.Errorf("%w: conflicting Content-Type headers", payload.ErrMalformed)
	}

	kind := payload.KindOf(contentType)
	isJSON := payload.IsJSON(contentType)
	if isJSON {
		kind = payload.JSON
	}
	for other := range payload.LenientKinds(contentType) {
		if other != kind {
			return fmt.Errorf("%w: Content-Type is not a single media type", payload.ErrMalformed)
		}
	}
	if kind == payload.None {
		return nil
	}

	raw, err := payload.ReadRequest(s.Exchange, maxBody)
	if err != nil {
		return err
	}
	addsFields := len(p.body.add) > 0 || (len(p.body.append) > 0 && kind != payload.Multipart)
	if len(raw) == 0 && !addsFields {
		return nil
	}
	if len(raw) == 0 {
		raw = bodyWithoutFields(kind, contentType)
	}

	switch {
	case !isJSON:
		raw, err = p.editParsed(s, contentType, raw)
	case p.document != nil:
		raw, err = p.document.apply(s, raw)
	default:
		raw, err = p.editJSON(s, raw)
	}
	if err != nil {
		return err
	}

	s.Exchange.SetBody(raw)
	payload.RemoveEncodingHeaders(h)
	return nil
}

// bodyMasks reach the JSON members that are not those of a top-level object.
type bodyMasks struct {
	removed, replaced jsonedit.Mask
	// hidden is payload.Editor.Hidden.
	hidden []string
}

func newBodyMasks(body *edits) bodyMasks {
	var replaced []string
	for _, r := range body.replace {
		replaced = append(replaced, r.name)
	}
	return bodyMasks{
		removed:  jsonedit.NewMask(body.remove),
		replaced: jsonedit.NewMask(replaced),
		hidden:   jsonedit.LastNames(slices.Concat(body.remove, replaced)),
	}
}

func (p *plugin) editJSON(s *template.Scope, raw []byte) ([]byte, error) {
	raw, _, err := p.masks.removed.Apply(s.Exchange, raw, nil)
	if err != nil {
		return nil, err
	}

	if len(p.allowed) == 0 { // an Editor may pass on members that no rule names
		raw, err = p.newBodyEditor(s).ApplyFor(s.Exchange, raw)
	} else {
		raw, err = p.editParsed(s, "application/json", raw)
	}
	if err != nil {
		return nil, err
	}

	raw, _, err = p.masks.replaced.Apply(s.Exchange, raw, func(index int) []byte {
		return pdk.AppendQuoted(nil, p.body.replace[index].value.Value(s))
	})
	return raw, err
}

func (p *plugin) editParsed(s *template.Scope, contentType string, raw []byte) ([]byte, error) {
	body, err := payload.ParseFor(s.Exchange, contentType, raw)
	if err != nil {
		return nil, err
	}
	p.editArguments(s, body)
	p.dropUnlisted(body)
	return body.Encode(), nil
}

// bodyWithoutFields returns the well-formed body that an empty one stands for.
func bodyWithoutFields(kind payload.Kind, contentType string) []byte {
	switch kind {
	case payload.JSON:
		return []byte("{}")
	case payload.Multipart:
		_, parameters, _ := mime.ParseMediaType(contentType) // parsing the body reports a missing boundary
		return []byte("--" + parameters["boundary"] + "--\r\n")
	}
	return nil
}

func (p *plugin) newBodyEditor(s *template.Scope) *payload.Editor {
	b := &p.body
	e := &payload.Editor{Remove: b.remove, Hidden: p.masks.hidden, Edit: func(body *payload.Payload) { p.editArguments(s, body) }}
	for _, r := range b.rename {
		e.Touched = append(e.Touched, r.name, r.value.Value(s))
	}
	for _, r := range slices.Concat(b.replace, b.add, b.append) {
		e.Touched = append(e.Touched, r.name)
	}
	return e
}

func (p *plugin) editArguments(s *template.Scope, body *payload.Payload) {
	for _, name := range p.body.remove {
		body.Del(name)
	}

	for _, r := range p.body.rename {
		body.Rename(r.name, r.value.Value(s))
	}

	for _, r := range p.body.replace {
		if body.Has(r.name) {
			body.Set(r.name, r.value.Value(s))
		}
	}

	for _, a := range p.body.add {
		if !body.Has(a.name) {
			body.Set(a.name, a.value.Value(s))
		}
	}

	for _, a := range p.body.append {
		if body.Kind() == payload.Multipart {
			break // Kong appends to forms and JSON only
		}
		body.Add(a.name, a.value.Value(s))
	}
}
