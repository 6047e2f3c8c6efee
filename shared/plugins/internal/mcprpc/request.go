package mcprpc

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/maphash"
	"mime"
	"net/http"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// Headers of the Streamable HTTP transport.
const (
	MethodHeader  = "Mcp-Method"
	NameHeader    = "Mcp-Name"
	SessionHeader = "Mcp-Session-Id"
	VersionHeader = "Mcp-Protocol-Version"
)

// JSONType is the media type of a message.
const JSONType = "application/json"

// Refusal is a JSON-RPC error and its HTTP status. Text must not quote the request.
type Refusal struct {
	Status, Code int
	Text         string
}

func invalid(text string) *Refusal { return &Refusal{400, jsonrpc.CodeInvalidRequest, text} }

// Exit responds to m with the error, and records a reason for operators.
func (r *Refusal) Exit(x *pdk.Exchange, m Message, reason string) error {
	body := fmt.Appendf(nil, `{"jsonrpc":"2.0","id":%s,"error":{"code":%d,"message":%s}}`, cmp.Or(m.ID, "null"), r.Code, pdk.AppendQuoted(nil, r.Text))
	if err := x.Retain(len(body)); err != nil {
		return err
	}
	if x.IsGRPC() {
		return x.WithReason(reason).Exit(r.Status, r.Text)
	}
	return x.WithReason(reason).ExitBody(r.Status, JSONType, body)
}

// Read returns the request's message, which is zero for a request that needs none, such as a GET. limit is the
// most bytes in the body, or 0. It records the name of a called tool for logs and recent requests.
func Read(x *pdk.Exchange, limit int64) (Message, *Refusal) {
	q := &x.Request
	switch {
	case q.OpensTunnel(), q.Header.HasToken("Upgrade", "websocket"):
		return Message{}, invalid("MCP over WebSocket is not supported")
	case q.Method != http.MethodPost:
		body, err := x.BufferBody(1)
		if err != nil || len(body) > 0 {
			return Message{}, invalid("only a POST may have a body")
		}
		return Message{}, nil
	case !isPlainJSON(&q.Header):
		return Message{}, &Refusal{415, jsonrpc.CodeInvalidRequest, "expected uncompressed application/json in UTF-8"}
	}

	body, err := x.BufferBody(limit)
	if err == nil && len(body) > 1<<10 {
		err = x.ReserveTemporary(payload.TreeCost(body, 0)) // for finding duplicate members
	}
	if errors.Is(err, pdk.ErrBodyTooLarge) {
		return Message{}, &Refusal{413, jsonrpc.CodeInvalidRequest, fmt.Sprintf("the body is larger than %d bytes", limit)}
	}
	if err != nil {
		return Message{}, invalid("the body could not be read")
	}

	m, refusal := parse(body)
	if m.Tool != "" {
		x.SetLogText("ai.mcp.tool_name", m.Tool)
	}
	if refusal == nil && !m.agreesWith(&q.Header) {
		refusal = &Refusal{400, mcp.CodeHeaderMismatch, "Mcp-Method or Mcp-Name does not match the body"}
	}
	return m, refusal
}

var (
	digestSeed = maphash.MakeSeed()
	// readHeaders are the headers that Read depends on.
	readHeaders = []string{"Content-Type", "Content-Encoding", "Upgrade", MethodHeader, NameHeader}
)

// Digest returns a number that changes when a plugin changes what [Read] has read. It hashes only a replaced body.
func Digest(x *pdk.Exchange) uint64 {
	q := &x.Request
	sum := maphash.String(digestSeed, q.Method)
	if q.Replaced {
		sum += maphash.Bytes(digestSeed, q.Buffered)
	}
	for _, f := range q.Header.Fields() {
		for _, name := range readHeaders {
			if len(f.Name) == len(name) && pdk.EqualFold(f.Name, name) {
				sum += maphash.Comparable(digestSeed, [2]string{name, f.Value})
			}
		}
	}
	return sum
}

func isPlainJSON(h *pdk.Header) bool {
	if h.Count("Content-Type") != 1 || len(payload.Codings(h.Fields())) > 0 {
		return false
	}
	value := h.Get("Content-Type")
	if value == JSONType {
		return true
	}
	media, parameters, err := mime.ParseMediaType(value)
	if strings.EqualFold(parameters["charset"], "utf-8") && strings.Count(value, "=") == 1 {
		clear(parameters)
	}
	return err == nil && media == JSONType && len(parameters) == 0
}

// agreesWith checks the headers that repeat the body, by which a server may dispatch.
func (m Message) agreesWith(h *pdk.Header) bool {
	for _, f := range h.Fields() {
		if pdk.EqualFold(f.Name, MethodHeader) && f.Value != m.Method {
			return false
		}
		if m.Tool != "" && pdk.EqualFold(f.Name, NameHeader) && decodeHeader(f.Value) != m.Tool {
			return false
		}
	}
	return true
}

// decodeHeader undoes MCP's encoding of header values that are not plain ASCII. It returns "" for invalid Base64.
func decodeHeader(value string) string {
	encoded, hasPrefix := strings.CutPrefix(value, "=?base64?")
	encoded, hasSuffix := strings.CutSuffix(encoded, "?=")
	if !hasPrefix || !hasSuffix {
		return value
	}
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return ""
	}
	return string(decoded)
}

type convertedKey struct{}

// MarkConverted returns the context for the REST request that a tool call has become.
func MarkConverted(ctx context.Context) context.Context {
	return context.WithValue(ctx, convertedKey{}, true)
}

// IsConverted reports whether the request was sent with [MarkConverted].
func IsConverted(x *pdk.Exchange) bool { return x.Host().CallValue(convertedKey{}) != nil }
