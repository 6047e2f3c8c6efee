package oasvalidation

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/pdk/validation"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/oasmatch"
)

// checkBody validates JSON, URL-encoded and multipart bodies. Other declared types pass unread.
func (op *operation) checkBody(x *pdk.Exchange) (status int, _ validation.Faults) {
	q := &x.Request
	if q.ContentLength < 0 {
		_, _ = x.BufferBody(1) // detects an empty chunked body; any error is returned again by the next read
	}
	if q.ContentLength == 0 && op.bodyRequired {
		return 400, validation.Invalid("request body is required")
	}
	if q.ContentLength == 0 || len(op.body) == 0 {
		return 0, nil
	}

	contentType := strings.Join(q.Header.Values(nil, "Content-Type"), ", ")
	s, ok := oasmatch.FindMediaType(op.body, contentType)
	if !ok || q.Header.Count("Content-Type") > 1 {
		return 400, unsupportedType(contentType)
	}
	if s == nil || (!payload.IsJSON(contentType) && payload.KindOf(contentType) == payload.None) {
		return 0, nil
	}

	body, err := payload.ReadRequest(x, validation.MaxBody)
	if err != nil {
		status, message := payload.ErrorResponse(err, validation.MaxBody)
		return status, validation.Invalid(message)
	}
	if payload.IsJSON(contentType) {
		return 400, s.ValidateBody(x, payload.TrimBOM(body))
	}

	form, err := payload.ParseFor(x, contentType, body)
	if err != nil {
		return 400, validation.Invalid(err.Error())
	}
	fields := url.Values{}
	for name, value := range form.All {
		fields.Add(name, value)
	}
	return 400, s.ValidateForm(fields)
}

func (op *operation) checkResponse(x *pdk.Exchange) validation.Faults {
	r := &x.Response
	var declared schemasByMediaType
	status := strconv.Itoa(r.Status)
	for _, key := range []string{status, status[:1] + "XX", "DEFAULT"} {
		declared = op.responses[key]
		if declared != nil {
			break
		}
	}
	if len(declared) == 0 || r.Status < 200 || r.Status == 204 || r.Status == 304 {
		return nil
	}

	contentType := r.Header.Get("Content-Type")
	s, ok := oasmatch.FindMediaType(declared, contentType)
	switch {
	case !ok:
		return unsupportedType(contentType)
	case s == nil || !payload.IsJSON(contentType):
		return nil
	}

	body, err := payload.DecodeFor(x, &r.Header, r.Buffered, pdk.MaxBufferedResponse)
	if err != nil || r.Body != nil {
		return validation.Invalid(fmt.Sprintf("the body cannot be decoded or is larger than %d bytes", pdk.MaxBufferedResponse))
	}
	return s.ValidateBody(x, payload.TrimBOM(body))
}

func unsupportedType(contentType string) validation.Faults {
	return validation.Invalid("content-type '" + contentType + "' is not supported")
}
