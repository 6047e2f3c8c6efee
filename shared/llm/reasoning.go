package llm

import (
	"slices"
	"strings"
)

// The Responses API has reasoning items where a chat has thinking blocks. Each format has a member that clients return
// unread, so each can carry the other's: a block's signature, and an item's encrypted_content.

const (
	// itemSignaturePrefix starts the signature of a block that stands for a provider's item. "ID:encrypted_content" follows.
	itemSignaturePrefix = "sluice_item:"
	// thinkingPrefix and redactedPrefix start the encrypted_content of an item that stands for a block. The block's
	// signature or data follows. Its text is the item's summary, where prompt guards can read it.
	thinkingPrefix = "sluice_thinking:"
	redactedPrefix = "sluice_redacted:"
	// signedCallPrefix starts the encrypted_content of an item that holds the ID of the next tool call, with Gemini's
	// signature. Codex refuses a call whose own ID is that long.
	signedCallPrefix = "sluice_call:"
)

// summarySeparator joins the parts of a reasoning item.
const summarySeparator = "\n\n"

// thinkingOfItem converts a reasoning item of a client or a provider to a thinking block.
func thinkingOfItem(item Object) Object {
	encrypted := text(item["encrypted_content"])
	if data, isRedacted := strings.CutPrefix(encrypted, redactedPrefix); isRedacted {
		return Object{"type": "redacted_thinking", "data": data}
	}

	signature, isBlock := strings.CutPrefix(encrypted, thinkingPrefix)
	if !isBlock && encrypted != "" {
		signature = itemSignaturePrefix + text(item["id"]) + ":" + encrypted
	}
	parts := slices.Concat(list(item["summary"]), list(item["content"]))
	return Object{"type": "thinking", "thinking": joinTexts(parts, "text", summarySeparator), "signature": signature}
}

// encryptedContent returns the encrypted_content from which thinkingOfItem restores a block.
func encryptedContent(block any) string {
	if valueAt(block, "type") == "redacted_thinking" {
		return redactedPrefix + text(valueAt(block, "data"))
	}
	return thinkingPrefix + text(valueAt(block, "signature"))
}

// standsForItem reports whether a thinking block came from a provider's Responses API.
func standsForItem(block any) bool {
	return strings.HasPrefix(text(valueAt(block, "signature")), itemSignaturePrefix)
}

// itemOfThinking restores the provider's reasoning item that a block stands for.
func itemOfThinking(block any) Object {
	id, encrypted, _ := strings.Cut(strings.TrimPrefix(text(valueAt(block, "signature")), itemSignaturePrefix), ":")
	item := Object{"type": "reasoning", "summary": []any{}, "encrypted_content": encrypted}
	if id != "" {
		item["id"] = id
	}
	if summary := text(valueAt(block, "thinking")); summary != "" {
		item["summary"] = []any{Object{"type": "summary_text", "text": summary}}
	}
	return item
}

// keepThinking adds the thinking blocks of an earlier turn to a chat message, if the provider reads them.
func (c *Call) keepThinking(message Object, blocks []any) {
	switch {
	case blocks == nil:
	case c.Model.viaResponses || dialectSets[c.Model.format()]&inClaude != 0:
		message["thinking_blocks"] = blocks
	case c.Model.Provider == "deepseek": // it requires its reasoning back after tool calls
		message["reasoning_content"] = joinTexts(blocks, "thinking", "")
	}
}

// removeReasoningItems removes the blocks from a message that only the Responses API can verify.
func removeReasoningItems(message Object) {
	blocks := list(message["thinking_blocks"])
	if !slices.ContainsFunc(blocks, standsForItem) {
		return
	}
	delete(message, "thinking_blocks")
	if rest := slices.DeleteFunc(slices.Clone(blocks), standsForItem); len(rest) > 0 {
		message["thinking_blocks"] = rest
	}
}

// HasEncryptedReasoning reports whether a chat in OpenAI's or Anthropic's format carries reasoning of the Responses API,
// which only the provider account that wrote it can read.
func HasEncryptedReasoning(request Object) bool {
	return slices.ContainsFunc(list(request["messages"]), func(v any) bool {
		m := object(v)
		return slices.ContainsFunc(slices.Concat(list(m["content"]), list(m["thinking_blocks"]), list(embeddedThinking(m))), standsForItem)
	})
}
