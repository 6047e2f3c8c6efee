package awslambda

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

func isJSON(contentType string) bool {
	_, subtype, ok := strings.Cut(strings.ToLower(contentType), "application/")
	return ok && strings.Contains(subtype, "json")
}

// unwrapJSON converts a function's JSON result to the response body. A JSON string is unquoted. Any
// other value is returned unchanged.
func unwrapJSON(body []byte) []byte {
	var text string
	if bytes.HasPrefix(bytes.TrimLeft(body, " \t\r\n"), []byte(`"`)) && json.Unmarshal(body, &text) == nil {
		return []byte(text)
	}
	return body
}

// proxyResponse is the result of a function when is_proxy_integration is set.
type proxyResponse struct {
	StatusCode        optional `json:"statusCode"`
	Headers           optional `json:"headers"`
	MultiValueHeaders optional `json:"multiValueHeaders"`
	Body              optional `json:"body"`
	IsBase64Encoded   optional `json:"isBase64Encoded"`
}

// optional is the JSON of a member, or nil if that is absent or null. For example, aws-lambda-go writes unset headers as null.
type optional []byte

// UnmarshalJSON implements [json.Unmarshaler].
func (o *optional) UnmarshalJSON(text []byte) error {
	if string(text) != "null" {
		*o = bytes.Clone(text)
	}
	return nil
}

// applyProxyResponse replaces the status and body of resp with those in the function's result. The
// function's headers override those from AWS.
func applyProxyResponse(resp *relay.Response) error {
	content := resp.Body
	var text string
	if json.Unmarshal(content, &text) == nil {
		content = []byte(text) // a function that returns a JSON string is double-encoded
	}
	if trimmed := bytes.TrimLeft(content, " \t\r\n"); json.Valid(content) && trimmed[0] != '{' {
		return errors.New("proxy response must be json format")
	}

	var result proxyResponse
	if err := json.Unmarshal(content, &result); err != nil {
		return err
	}

	status, ok := parseStatus(result.StatusCode)
	if !ok {
		return errors.New("statusCode validation failed")
	}
	headers, err := parseHeaders(result.Headers)
	if err != nil {
		return errors.New("headers must be a table")
	}

	var body string
	if result.Body != nil {
		if err := json.Unmarshal(result.Body, &body); err != nil {
			return errors.New("body must be a string")
		}
	}
	encoded := string(result.IsBase64Encoded)
	switch encoded {
	case "", "true", "false":
	default:
		return errors.New("isBase64Encoded must be a boolean")
	}

	multiValue, err := parseHeaders(result.MultiValueHeaders)
	if err != nil {
		return errors.New("multiValueHeaders must be a table")
	}

	resp.Status = status
	resp.Body = []byte(body)
	if encoded == "true" {
		if resp.Body, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(body, "=")); err != nil {
			return fmt.Errorf("body is not Base64: %w", err)
		}
	}
	maps.Copy(resp.Header, headers)
	maps.Copy(resp.Header, multiValue)
	return nil
}

// parseStatus parses a status code given as a JSON number or string.
func parseStatus(raw optional) (int, bool) {
	text := string(raw)
	if strings.HasPrefix(text, `"`) && json.Unmarshal(raw, &text) != nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || n < 100 || n > 599 || n != math.Trunc(n) {
		return 0, false
	}
	return int(n), true
}

// parseHeaders parses an object whose values are strings, numbers, booleans or arrays of them. Null
// values are skipped.
func parseHeaders(raw optional) (http.Header, error) {
	if raw == nil || string(raw) == "[]" {
		return nil, nil
	}

	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return nil, err
	}

	h := http.Header{}
	for name, member := range members {
		values := []json.RawMessage{member}
		if member[0] == '[' {
			values = nil
			if err := json.Unmarshal(member, &values); err != nil {
				return nil, err
			}
		}

		for _, value := range values {
			switch text := string(value); {
			case text == "null":
			case text[0] == '{' || text[0] == '[':
				return nil, errors.New("a header value is not a string")
			default:
				_ = json.Unmarshal(value, &text) // numbers and booleans stay as written
				h.Add(name, text)
			}
		}
	}
	return h, nil
}
