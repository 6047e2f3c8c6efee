package llm

import "strings"

// The tables in this file list the members of a provider's responses and stream events that the gateway
// knows. All others are reported as omitted, so a new kind of block cannot be lost unnoticed.
//
// A path names nested members with dots. Brackets select an object or list element by its "type":
// content[text] is a content block of type "text", and delta[] is a delta without a type.

// newResponseTable builds a table from two lists of paths separated by white space. The first, translated, has the
// members that reach the client. The second, bookkeeping, has those that are dropped without a report, because they
// are not output of the model or repeat a translated member.
func newResponseTable(translated, bookkeeping string) *memberTable {
	return newMemberTable(map[string]memberRule{translated: {translated: inAll}, bookkeeping: {dropped: inAll}})
}

// joinPaths concatenates lists of paths.
func joinPaths(lists ...string) string { return strings.Join(lists, " ") }

var anthropicResponseMembers = newResponseTable(`id model role usage stop_reason completion error message
	content content[text] content[text].text content[text].citations content[tool_use] content[thinking] content[redacted_thinking]
	content_block content_block[text] content_block[text].text content_block[tool_use] content_block[thinking] content_block[redacted_thinking]
	delta delta[text_delta] delta[input_json_delta] delta[thinking_delta] delta[signature_delta] delta[citations_delta] delta[] delta[].stop_reason`,
	`type index stop stop_sequence delta[].stop_sequence log_id request_id`)

var bedrockResponseMembers = newResponseTable(`usage stopReason role message trace
	output output.message output.message.role output.message.content output.message.content.text output.message.content.reasoningContent
	output.message.content.citationsContent output.message.content.image
	output.message.content.toolUse output.message.content.toolUse[] output.message.content.toolUse[tool_use]
	start start.toolUse start.toolUse[] start.toolUse[tool_use] delta delta.text delta.toolUse delta.reasoningContent delta.citation`,
	`contentBlockIndex metrics performanceConfig serviceTier p`)

var geminiResponseMembers = newResponseTable(`responseId usageMetadata promptFeedback error
	candidates candidates.finishReason candidates.citationMetadata candidates.groundingMetadata candidates.urlContextMetadata
	candidates.content candidates.content.role candidates.content.parts candidates.content.parts.text candidates.content.parts.thought
	candidates.content.parts.thoughtSignature candidates.content.parts.functionCall candidates.content.parts.inlineData`,
	`modelVersion createTime candidates.index candidates.tokenCount candidates.avgLogprobs candidates.safetyRatings`)

var cohereResponseMembers = newResponseTable(`id generation_id text generations finish_reason meta token_count usage citations response
	message message.role message.tool_plan message.tool_calls message.citations message.content message.content[text] message.content[thinking]
	delta delta.finish_reason delta.usage delta.error delta.message delta.message.role delta.message.tool_plan delta.message.tool_calls
	delta.message.citations delta.message.content delta.message.content[] delta.message.content[text] delta.message.content[thinking]`,
	`type event_type index is_finished response_id chat_history prompt documents`)

var ollamaResponseMembers = newResponseTable(`model created_at response done done_reason finish_reason error prompt_eval_count eval_count
	message message.role message.content message.thinking message.tool_calls`,
	`context total_duration load_duration prompt_eval_duration eval_duration`)

// completionPaths and completionBookkeeping are the translated and the bookkeeping members of a chat completion and its chunks.
const (
	completionPaths = `id model usage error choices choices.finish_reason
	choices.message choices.message.role choices.message.refusal choices.message.reasoning choices.message.reasoning_content
	choices.message.content choices.message.content[text] choices.message.tool_calls choices.message.tool_calls[function] choices.message.tool_calls[]
	choices.delta choices.delta.role choices.delta.refusal choices.delta.reasoning choices.delta.reasoning_content
	choices.delta.content choices.delta.content[text] choices.delta.tool_calls choices.delta.tool_calls[function] choices.delta.tool_calls[]`
	completionBookkeeping = `object created system_fingerprint service_tier obfuscation p time_info prompt_filter_results
	timings x_groq usage_breakdown provider choices.native_finish_reason choices.matched_stop
	choices.index choices.stop_reason choices.content_filter_results choices.content_filter_offsets choices.message.prefix choices.delta.index`
)

// completionMembers covers the step from OpenAI's format to Anthropic's.
var completionMembers = newResponseTable(
	joinPaths(completionPaths, `choices.message.thinking_blocks choices.delta.thinking_blocks
	choices.message.annotations choices.message.annotations[url_citation] choices.delta.annotations choices.delta.annotations[url_citation]`),
	joinPaths(completionBookkeeping, `promptFeedback`, omittedMember),
)

// huggingfaceResponseMembers also covers Llama 2's raw format.
var huggingfaceResponseMembers = newResponseTable(
	joinPaths(completionPaths, `generated_text token details data`),
	joinPaths(completionBookkeeping, `index`),
)
