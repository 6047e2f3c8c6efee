package llm

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// Gemini requires the thoughtSignature of a function call back in the next request. Data planes
// keep no conversations and clients may drop unknown fields, so it travels in the call's id, as
// well as in extra_content, where Google's own OpenAI-compatible API has it.
const signatureMark = "__sig_"

// generatedCall prefixes the ids of tool calls for which the provider gave none.
const generatedCall = "call_gw_"

func newID(prefix string) string { return prefix + strings.ReplaceAll(uuid.NewString(), "-", "") }

// addSignature stores a signature in a tool call.
func addSignature(call Object, signature string) Object {
	if signature != "" {
		call["id"] = text(call["id"]) + signatureMark + base64.RawURLEncoding.EncodeToString([]byte(signature))
		call["extra_content"] = Object{"google": Object{"thought_signature": signature}}
	}
	return call
}

// splitCallID separates a call id from its signature, which is nil if there is none.
func splitCallID(v any) (id string, signature any) {
	id, suffix, found := strings.Cut(text(v), signatureMark)
	if b, err := base64.RawURLEncoding.DecodeString(suffix); found && err == nil {
		return id, string(b)
	}
	return text(v), nil
}

// dropSignatures prepares a message for other providers, which limit the length of ids.
func dropSignatures(message Object) {
	if id, signature := splitCallID(message["tool_call_id"]); signature != nil {
		message["tool_call_id"] = id
	}
	calls := slices.Clone(list(message["tool_calls"]))
	for i, call := range calls {
		if id, signature := splitCallID(at(call, "id")); signature != nil {
			calls[i] = Object{"id": id, "type": "function", "function": at(call, "function")}
			message["tool_calls"] = calls
		}
	}
}
