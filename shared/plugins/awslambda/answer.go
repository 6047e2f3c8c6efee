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

// unwrap returns what clients get of a function's JSON: the text of a string, and anything
// else as it is, but for empty arrays in the legacy mode.
func unwrap(body []byte, legacy bool) []byte {
	if !json.Valid(body) {
		return body
	}
	var text string
	if bytes.HasPrefix(bytes.TrimLeft(body, " \t\r\n"), []byte(`"`)) && json.Unmarshal(body, &text) == nil {
		return []byte(text)
	}
	if legacy {
		return emptyObjects(body)
	}
	return body
}

// emptyObjects makes objects of the empty arrays in valid JSON.
func emptyObjects(body []byte) []byte {
	out := make([]byte, 0, len(body))
	quoted := false
	for i := 0; i < len(body); i++ {
		c := body[i]
		switch {
		case quoted && c == '\\':
			out = append(out, c, body[i+1])
			i++
			continue
		case c == '"':
			quoted = !quoted
		case c == '[' && !quoted:
			end := i + 1
			for strings.IndexByte(" \t\r\n", body[end]) >= 0 {
				end++
			}
			if body[end] == ']' {
				out = append(out, '{', '}')
				i = end
				continue
			}
		}
		out = append(out, c)
	}
	return out
}

// integrated is what a function returns for is_proxy_integration.
type integrated struct {
	StatusCode        json.RawMessage `json:"statusCode"`
	Headers           json.RawMessage `json:"headers"`
	MultiValueHeaders json.RawMessage `json:"multiValueHeaders"`
	Body              json.RawMessage `json:"body"`
	IsBase64Encoded   json.RawMessage `json:"isBase64Encoded"`
}

// integrate makes the answer what the function says it is. Its own header lines take the place
// of AWS's.
func integrate(a *relay.Answer) error {
	content := a.Body
	var text string
	if json.Unmarshal(content, &text) == nil {
		content = []byte(text) // functions that encode by themselves are encoded twice
	}
	if trimmed := bytes.TrimLeft(content, " \t\r\n"); json.Valid(content) && trimmed[0] != '{' {
		return errors.New("proxy response must be json format")
	}
	var said integrated
	if err := json.Unmarshal(content, &said); err != nil {
		return err
	}
	status, ok := statusOf(said.StatusCode)
	if !ok {
		return errors.New("statusCode validation failed")
	}
	headers, err := headersOf(said.Headers)
	if err != nil {
		return errors.New("headers must be a table")
	}
	var body string
	if said.Body != nil && (json.Unmarshal(said.Body, &body) != nil || said.Body[0] != '"') {
		return errors.New("body must be a string")
	}
	encoded := string(said.IsBase64Encoded)
	switch encoded {
	case "", "true", "false":
	default:
		return errors.New("isBase64Encoded must be a boolean")
	}
	several, err := headersOf(said.MultiValueHeaders)
	if err != nil && string(said.MultiValueHeaders) != "null" {
		return errors.New("multiValueHeaders must be a table")
	}
	a.Status, a.Body = status, []byte(body)
	if encoded == "true" {
		if a.Body, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(body, "=")); err != nil {
			return fmt.Errorf("body is not Base64: %w", err)
		}
	}
	maps.Copy(a.Header, headers)
	maps.Copy(a.Header, several)
	return nil
}

// statusOf reads a number, or a string with one.
func statusOf(raw json.RawMessage) (int, bool) {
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

// headersOf reads an object whose values are strings, numbers, booleans or lists of them. What
// is null is left out.
func headersOf(raw json.RawMessage) (http.Header, error) {
	if raw == nil || string(raw) == "[]" {
		return nil, nil
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		return nil, err
	}
	if members == nil {
		return nil, errors.New("null")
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
