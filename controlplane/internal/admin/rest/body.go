package rest

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Media types of request bodies.
const (
	mediaJSON      = "application/json"
	MediaForm      = "application/x-www-form-urlencoded"
	MediaMultipart = "multipart/form-data"
)

// YAMLTypes are the additional media types of the endpoints that take a document.
var YAMLTypes = []string{"text/yaml", "application/yaml", "text/x-yaml", "application/x-yaml"}

// TakesDocument reports whether the body of an endpoint is a declarative document, which its handler reads as it arrives.
func TakesDocument(pattern string) bool { return pattern == "/config" || pattern == PathSync }

// MaxArguments limits the fields of a form or query, as in Kong.
const MaxArguments = 1000

// MsgTooManyArguments is the error message for more than MaxArguments fields.
var MsgTooManyArguments = fmt.Sprintf("Too many arguments: the limit is %d", MaxArguments)

// maxFormDepth is the number of levels that schema.DecodeForm accepts in the name of a field.
const maxFormDepth = 64

// JSONLimitError returns the 400 for an error of schema.DecodeLimited that is about a limit, and nil for any other.
func JSONLimitError(err error) error {
	switch {
	case errors.Is(err, schema.ErrTooManyValues):
		return NewError(http.StatusBadRequest, fmt.Sprintf("request body has too many JSON values: the limit is %d", schema.MaxValues))
	case errors.Is(err, schema.ErrTooDeep):
		return NewError(http.StatusBadRequest, fmt.Sprintf("request body is nested too deeply: the limit is %d levels", schema.MaxDepth))
	}
	return nil
}

// HasTooManyArguments reports whether a form or query exceeds MaxArguments.
func HasTooManyArguments(encoded string) bool {
	n := 0
	for part := range strings.SplitSeq(encoded, "&") {
		if part != "" {
			n++
		}
	}
	return n > MaxArguments
}

// MediaType returns the media type of the body ("" if absent) and its parameters.
func (c *Call) MediaType() (string, map[string]string) {
	header := c.Request.Header.Get("Content-Type")
	media, params, err := mime.ParseMediaType(header)
	if err != nil {
		media, _, _ = strings.Cut(header, ";")
		media = strings.ToLower(strings.TrimSpace(media))
	}
	return media, params
}

// checkContentType rejects bodies of unsupported media types.
func (c *Call) checkContentType() error {
	switch c.Request.Method {
	case http.MethodPost, http.MethodPut, http.MethodPatch:
	default:
		return nil
	}

	if len(c.Request.Header.Values("Content-Type")) > 1 {
		return ResponseError{Response{Status: http.StatusBadRequest, Body: schema.Object{"message": "Multiple Content-Type headers not allowed"}}}
	}

	media, _ := c.MediaType()
	switch media {
	case mediaJSON, MediaForm, MediaMultipart:
		return nil
	case "":
		if c.Request.ContentLength == 0 {
			return nil
		}
	}

	for _, yaml := range YAMLTypes {
		if media == yaml && TakesDocument(c.Pattern) {
			return nil
		}
	}
	return ResponseError{HTMLResponse(http.StatusUnsupportedMediaType, "Unsupported Media Type")}
}

// ReadBody reads the whole request body. It fails if the body exceeds limit bytes.
func (c *Call) ReadBody(limit int64) ([]byte, error) {
	return io.ReadAll(http.MaxBytesReader(c.Writer, c.Request.Body, limit))
}

// AdviceBodySize is the advice for a body that only the setting limits.
const AdviceBodySize = "set nginx_admin_client_max_body_size to a larger size"

// TooLargeError returns the 413 for a body of more than limit bytes. advice says what to do about it.
func TooLargeError(limit int64, advice string) ResponseError {
	message := fmt.Sprintf("request body is larger than %d bytes: %s", limit, advice)
	return ResponseError{MessageResponse(http.StatusRequestEntityTooLarge, message)}
}

// tooLargeResponse answers an http.MaxBytesError. A handler whose limit is fixed returns a TooLargeError instead.
func (s *Server) tooLargeResponse(limit int64) Response {
	if limit == maxAnonymousBody && limit != s.o.MaxBody {
		return TooLargeError(limit, "the limit is fixed for an endpoint that needs no authentication").Response
	}
	return TooLargeError(limit, AdviceBodySize).Response
}

// DecodeBody decodes the body as an object of schema s. stored is the object being updated, or nil; it
// determines the types of form values.
func (c *Call) DecodeBody(s *schema.Schema, stored schema.Object) (schema.Object, error) {
	c.input = input{schema: s, stored: stored}
	in, err := c.decodeByMediaType(s, stored)
	c.input.object = in
	return in, err
}

func (c *Call) decodeByMediaType(s *schema.Schema, stored schema.Object) (schema.Object, error) {
	media, params := c.MediaType()
	body, err := c.ReadBody(c.server.o.MaxBody)
	if err != nil {
		return nil, BodyReadError(err)
	}

	switch media {
	case mediaJSON:
		in, err := decodeJSONObject(body)
		if err != nil {
			return nil, err
		}
		return in, refuseRepeatedKey(body)
	case MediaForm:
		c.input.form = body
		if HasTooManyArguments(string(body)) {
			return nil, NewError(http.StatusBadRequest, MsgTooManyArguments)
		}
		pairs := schema.ParseForm(string(body))
		if err := refuseBarePlus(s, string(body), pairs); err != nil {
			return nil, err
		}
		return decodeForm(s, pairs, stored)
	case MediaMultipart:
		pairs, err := multipartPairs(string(body), params["boundary"])
		if err != nil {
			return nil, err
		}
		return decodeForm(s, pairs, stored)
	}

	return schema.Object{}, nil
}

// decodeForm names the limit on depth, which the schema would report as an unknown field.
func decodeForm(s *schema.Schema, pairs []schema.Pair, stored schema.Object) (schema.Object, error) {
	for _, p := range pairs {
		name := strings.TrimSuffix(p.Name, "[]")
		if strings.Count(name, ".")+strings.Count(name, "[") >= maxFormDepth {
			return nil, NewError(http.StatusBadRequest, fmt.Sprintf("a form field is nested too deeply: the limit is %d levels", maxFormDepth))
		}
	}
	return s.DecodeForm(pairs, stored)
}

// decodeJSONObject decodes a JSON body. As in Kong, valid JSON that is not an object causes a 500,
// except that false causes a 400 and [] counts as an empty object.
func decodeJSONObject(body []byte) (schema.Object, error) {
	if !utf8.Valid(body) { // invalid bytes would be stored as replacement characters
		return nil, NewError(http.StatusBadRequest, MsgInvalidJSON)
	}
	v, err := schema.DecodeLimited(body, schema.MaxValues)
	if in, ok := v.(schema.Object); ok {
		return in, nil
	}
	if refusal := JSONLimitError(err); refusal != nil {
		return nil, refusal
	}
	if err != nil || v == false {
		return nil, NewError(http.StatusBadRequest, MsgInvalidJSON)
	}
	if list, ok := v.([]any); ok && len(list) == 0 {
		return schema.Object{}, nil
	}
	return nil, NewError(http.StatusInternalServerError, MsgUnexpected)
}

// BodyReadError converts an error from reading the body to a client error.
func BodyReadError(err error) error {
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok || errors.As(err, new(ResponseError)) {
		return err
	}
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) {
		return NewError(http.StatusBadRequest, "cannot decompress the request body")
	}
	return NewError(http.StatusBadRequest, "cannot read the request body")
}

func multipartPairs(body, boundary string) ([]schema.Pair, error) {
	if body == "" {
		return nil, nil
	}
	if boundary == "" {
		return nil, NewError(http.StatusBadRequest, "Content-Type multipart/form-data has no boundary")
	}

	var pairs []schema.Pair
	for reader, parts := multipart.NewReader(strings.NewReader(body), boundary), 0; ; parts++ {
		part, err := reader.NextPart()
		if errors.Is(err, io.EOF) && strings.Contains(body, "--"+boundary+"--") {
			return pairs, nil
		}
		if err != nil {
			return nil, NewError(http.StatusBadRequest, "Cannot parse multipart body")
		}
		if parts == MaxArguments {
			return nil, NewError(http.StatusBadRequest, MsgTooManyArguments)
		}

		value, err := io.ReadAll(part)
		if err != nil {
			return nil, NewError(http.StatusBadRequest, "Cannot parse multipart body")
		}
		if name := part.FormName(); name != "" {
			pairs = append(pairs, schema.Pair{Name: name, Value: string(value)})
		}
	}
}

// DecodeJSON reads the body into a struct and refuses unknown fields.
func (c *Call) DecodeJSON(limit int64, into any) error {
	body, err := c.ReadBody(limit)
	if err != nil {
		return BodyReadError(err)
	}
	if media, _ := c.MediaType(); media != mediaJSON {
		return NewError(http.StatusBadRequest, "expected a body with Content-Type: "+mediaJSON)
	}

	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		if strings.Contains(err.Error(), "exceeded max depth") { // the library's own limit, which is higher
			return JSONLimitError(schema.ErrTooDeep)
		}
		return batch.Violation("body", err)
	}
	if len(bytes.TrimSpace(body[d.InputOffset():])) > 0 {
		return NewError(http.StatusBadRequest, MsgInvalidJSON)
	}
	return refuseRepeatedKey(body)
}

// CheckLength refuses a body that is declared to be larger than limit. Call it before reading.
func (c *Call) CheckLength(limit int64, advice string) error {
	if c.Request.ContentLength <= limit {
		return nil
	}

	c.awaitsContinue = strings.EqualFold(c.Request.Header.Get("Expect"), "100-continue")
	return TooLargeError(limit, advice)
}

// discardTimeout limits the time spent draining a rejected document.
const discardTimeout = time.Second

// DiscardBody reads what is left of a body, without decompressing it. A client that is still
// sending would otherwise see a connection reset instead of the response.
func (c *Call) DiscardBody() {
	if c.awaitsContinue {
		return
	}

	body := c.Request.Body
	conn := http.NewResponseController(c.Writer)
	if compressed, ok := body.(*gzipBody); ok {
		body = compressed.body.ReadCloser
	}
	if err := conn.SetReadDeadline(time.Now().Add(discardTimeout)); err != nil {
		return
	}
	if _, err := io.Copy(io.Discard, body); err == nil {
		_ = conn.SetReadDeadline(time.Time{})
	}
}
