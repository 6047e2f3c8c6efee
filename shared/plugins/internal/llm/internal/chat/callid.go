package chat

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/llm/tree"
)

// SignatureSeparator separates a tool call's ID from its Gemini thoughtSignature. Gemini requires the
// signature in the next request. It is embedded in the ID because data planes store no conversations
// and clients may drop unknown fields. It is also put in extra_content, as in Google's
// OpenAI-compatible API.
const SignatureSeparator = "__sig_"

// GeneratedCallPrefix starts the IDs that the gateway generates for tool calls without one.
const GeneratedCallPrefix = "call_gw_"

// NewID returns a random ID.
func NewID(prefix string) string { return prefix + strings.ReplaceAll(uuid.New().String(), "-", "") }

// maxEmbeddedThinking bounds the thinking in a tool call's ID, in bytes. The client sends it twice in
// every later request.
const maxEmbeddedThinking = 32 << 10

// embedThinking stores Claude's signed thinking in the ID of a tool call, because OpenAI's SDKs remove
// thinking_blocks in their tool loops. It is a JSON list, which no Gemini signature is.
func (c *Call) embedThinking(call *ToolCall, blocks []*tree.Value) {
	if len(blocks) == 0 || !c.HasChatClient() {
		return
	}
	if encoded := tree.List(blocks...).Respelled(); len(encoded) <= maxEmbeddedThinking {
		call.ID += SignatureSeparator + base64.RawURLEncoding.EncodeToString(encoded)
	}
}

// EmbeddedThinking returns the blocks that embedThinking stored in the ID of a tool call, or nil.
func EmbeddedThinking(callID string) []*tree.Value {
	_, encoded := SplitCallID(callID)
	if encoded == "" {
		return nil
	}
	// The memory budget saw only a string, so allow no more values than its charge covers.
	blocks, _ := tree.Parse([]byte(encoded), 9+len(encoded)/64)
	return blocks.List()
}

// SplitCallID separates a call's ID from its signature, which is "" if there is none.
func SplitCallID(whole string) (id, signature string) {
	id, suffix, found := strings.Cut(whole, SignatureSeparator)
	if b, err := base64.RawURLEncoding.DecodeString(suffix); found && err == nil {
		return id, string(b)
	}
	return whole, ""
}

// mistralCallID matches the tool call IDs that Mistral accepts.
var mistralCallID = regexp.MustCompile(`^[a-zA-Z0-9]{9}$`)

// isPlainName reports whether s has only ASCII letters, digits, "_" and "-".
func isPlainName(s string) bool {
	return strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-") == ""
}

// maxOpenAICallID is the length of the longest tool call ID that OpenAI accepts.
const maxOpenAICallID = 40

// maxCallID is that length for Claude and in the Responses API.
const maxCallID = 64

// callID returns a tool call ID, which another provider may have issued, in a form that the model's
// provider accepts. It has no Gemini signature, and equal IDs stay equal.
func (m *Model) callID(whole string) string {
	id, _ := SplitCallID(whole)
	size := 0
	switch native := m.Options.UpstreamURL == ""; { // a compatible server has its own rules
	case id == "":
	case (m.Provider == Anthropic || m.Provider == Bedrock) && (len(id) > maxCallID || !isPlainName(id)),
		m.ViaResponses && len(id) > maxCallID,
		native && slices.Contains(OpenAIAndAzure, m.Provider) && len(id) > maxOpenAICallID:
		size = 32
	case m.IsMistralService() && !mistralCallID.MatchString(id):
		size = 9
	}
	if size == 0 {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:])[:size]
}

// rewriteCallIDs applies callID to a message.
func (m *Model) rewriteCallIDs(msg *Message) {
	msg.ToolCallID = m.callID(msg.ToolCallID)
	for i := range msg.ToolCalls {
		call := &msg.ToolCalls[i]
		id := m.callID(call.ID)
		if id != call.ID && call.Source != nil {
			call.Source = call.Source.Clone().Delete("extra_content")
		}
		call.ID = id
	}
}
