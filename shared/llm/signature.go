package llm

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// signatureSeparator separates a tool call's ID from its Gemini thoughtSignature. Gemini requires the
// signature in the next request. It is embedded in the ID because data planes store no conversations
// and clients may drop unknown fields. It is also put in extra_content, as in Google's
// OpenAI-compatible API.
const signatureSeparator = "__sig_"

// generatedCallPrefix starts the IDs that the gateway generates for tool calls without one.
const generatedCallPrefix = "call_gw_"

func newID(prefix string) string { return prefix + strings.ReplaceAll(uuid.NewString(), "-", "") }

// addSignature stores a signature in a tool call.
func addSignature(call Object, signature string) Object {
	if signature != "" {
		call["id"] = text(call["id"]) + signatureSeparator + base64.RawURLEncoding.EncodeToString([]byte(signature))
		call["extra_content"] = Object{"google": Object{"thought_signature": signature}}
	}
	return call
}

// maxEmbeddedThinking bounds the thinking in a tool call's ID, in bytes. The client sends it twice in
// every later request.
const maxEmbeddedThinking = 32 << 10

// embedThinking stores Claude's signed thinking in the ID of a tool call, because OpenAI's SDKs remove
// thinking_blocks in their tool loops. It is a JSON list, which no Gemini signature is.
func (c *Call) embedThinking(call Object, blocks any) {
	if len(list(blocks)) == 0 || call == nil || c.FromMessages || c.FromResponses {
		return
	}
	if encoded := jsonString(blocks); len(encoded) <= maxEmbeddedThinking {
		call["id"] = text(call["id"]) + signatureSeparator + base64.RawURLEncoding.EncodeToString([]byte(encoded))
	}
}

// embeddedThinking returns the blocks that embedThinking stored in a message's first tool call, or nil.
func embeddedThinking(message Object) any {
	_, encoded := splitCallID(valueAt(message, "tool_calls", 0, "id"))
	// The memory budget saw only a string, so allow no more values than its charge covers.
	blocks, _ := schema.DecodeLimited([]byte(text(encoded)), 9+len(text(encoded))/64)
	return blocks
}

// splitCallID separates a call id from its signature, which is nil if there is none.
func splitCallID(v any) (id string, signature any) {
	id, suffix, found := strings.Cut(text(v), signatureSeparator)
	if b, err := base64.RawURLEncoding.DecodeString(suffix); found && err == nil {
		return id, string(b)
	}
	return text(v), nil
}

// claudeCallID and mistralCallID match the tool call IDs that these providers accept.
var (
	claudeCallID  = regexp.MustCompile(`^[\w-]{1,64}$`)
	mistralCallID = regexp.MustCompile(`^[a-zA-Z0-9]{9}$`)
)

// maxOpenAICallID is the length of the longest tool call ID that OpenAI accepts.
const maxOpenAICallID = 40

// maxResponsesCallID is that length in the Responses API.
const maxResponsesCallID = 64

// callID returns a tool call ID, which another provider may have issued, in a form that the model's
// provider accepts. It has no Gemini signature, and equal IDs stay equal.
func (m *Model) callID(v any) string {
	id, _ := splitCallID(v)
	size := 0
	switch native := m.Options.UpstreamURL == ""; { // a compatible server has its own rules
	case id == "":
	case (m.Provider == Anthropic || m.Provider == Bedrock) && !claudeCallID.MatchString(id),
		m.viaResponses && len(id) > maxResponsesCallID,
		native && slices.Contains(openAIAndAzure, m.Provider) && len(id) > maxOpenAICallID:
		size = 32
	case m.isMistralService() && !mistralCallID.MatchString(id):
		size = 9
	}
	if size == 0 {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:])[:size]
}

// rewriteCallIDs applies callID to a message.
func (m *Model) rewriteCallIDs(message Object) {
	if id := m.callID(message["tool_call_id"]); id != text(message["tool_call_id"]) {
		message["tool_call_id"] = id
	}
	calls := slices.Clone(list(message["tool_calls"]))
	for i, call := range calls {
		if id := m.callID(valueAt(call, "id")); id != text(valueAt(call, "id")) {
			calls[i] = putNonNil(cloneObject(call), "id", id)
			delete(object(calls[i]), "extra_content")
			message["tool_calls"] = calls
		}
	}
}
