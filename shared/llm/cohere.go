package llm

import (
	"errors"
	"slices"
	"strings"
)

const cohereV2 = "/v2/chat"

// toCohere builds a request for Cohere's v1 API, or for v2 where the request or upstream_url needs it.
// A chat request needs v2 if it has tools, tool results, thinking or media.
func toCohere(c *Call, r Object) (Object, error) {
	out := putNonNil(Object{}, "p", r["top_p"], "k", r["top_k"], "stop_sequences", stopSequences(r))
	copyMembers(out, r, "model", "stream", "prompt", "max_tokens", "temperature", "seed", "frequency_penalty", "presence_penalty")
	for key, v := range members(r) {
		if _, known := chatMembers.rules[key]; !known && key != "cache_control" {
			out[key] = v
		}
	}

	messages := list(r["messages"])
	if c.RouteType == Chat {
		_, thinks := thinkingBudget(r)
		needsV2 := len(list(r["tools"])) > 0 || hasToolResults(r) || thinks || slices.ContainsFunc(messages, hasMedia)
		if needsV2 || strings.HasSuffix(c.Model.Options.UpstreamURL, cohereV2) {
			c.operation = cohereV2
			return toCohereV2(out, r), nil
		}
	}

	if isJSON, schema := responseFormat(r); isJSON {
		out["response_format"] = putNonNil(Object{"type": "json_object"}, "schema", schema)
	}

	if len(messages) == 0 {
		return out, nil
	}

	var history []any
	for _, m := range messages[:len(messages)-1] {
		role := "USER"
		switch valueAt(m, "role") {
		case "assistant", "CHATBOT":
			role = "CHATBOT"
		case "system":
			role = "SYSTEM"
		}
		history = append(history, Object{"role": role, "message": contentText(valueAt(m, "content"))})
	}
	if history != nil {
		out["chat_history"] = history
	}

	out["message"] = contentText(valueAt(messages[len(messages)-1], "content"))
	return out, nil
}

func toCohereV2(out, r Object) Object {
	switch tokens, ok := thinkingBudget(r); {
	case tokens > 0:
		out["thinking"] = Object{"type": "enabled", "token_budget": tokens}
	case tokens == 0:
		out["thinking"] = Object{"type": "disabled"}
	case ok:
		out["thinking"] = putNonNil(Object{"type": "enabled"}, "token_budget", valueAt(r, "thinking", "token_budget"))
	}

	for _, m := range list(r["messages"]) {
		message := putNonNil(Object{"content": toolResultText(m)}, "role", valueAt(m, "role"), "tool_call_id", valueAt(m, "tool_call_id"))
		if hasMedia(m) {
			message["content"] = withoutCacheControl(list(valueAt(m, "content")))
		}

		var calls []any
		for _, call := range list(valueAt(m, "tool_calls")) {
			calls = append(calls, newToolCall(valueAt(call, "id"), valueAt(call, "function", "name"), text(valueAt(call, "function", "arguments"))))
		}
		if calls != nil {
			message = Object{"role": "assistant", "tool_calls": calls}
			if plan := contentText(valueAt(m, "content")); plan != "" {
				message["tool_plan"] = plan
			}
		}
		out["messages"] = append(list(out["messages"]), message)
	}

	tools := mapFunctions(r, func(f Object) Object {
		return Object{
			"type":     "function",
			"function": putNonNil(Object{"name": f["name"], "parameters": functionParameters(f)}, "description", f["description"]),
		}
	})
	if mode, name := toolChoice(r); tools != nil {
		// Cohere's tool_choice cannot name a function, so remove all functions except the requested
		// one.
		out["tools"] = slices.DeleteFunc(tools, func(t any) bool { return name != "" && valueAt(t, "function", "name") != name })
		if hasStrictTool(r) {
			out["strict_tools"] = true
		}
		if mode != "auto" {
			out["tool_choice"] = strings.ToUpper(mode)
		}
	}

	if isJSON, schema := responseFormat(r); isJSON {
		out["response_format"] = putNonNil(Object{"type": "json_object"}, "json_schema", schema)
	}
	return out
}

func fromCohere(c *Call, v any) (Object, error) {
	tokens := usageObject(v)
	if generations := list(valueAt(v, "generations")); generations != nil {
		out := Object{"object": "text_completion", "model": c.Model.Name}
		var choices []any
		for i, g := range generations {
			choices = append(choices, Object{
				"index":         int64(i),
				"text":          text(valueAt(g, "text")),
				"finish_reason": finishReason(firstNonNil(valueAt(g, "finish_reason"), "stop"), false),
			})
		}
		out["choices"] = choices
		if tokens != nil {
			out["usage"] = tokens
		}
		return putNonNil(out, "id", valueAt(v, "id")), nil
	}

	if content, ok := valueAt(v, "text").(string); ok {
		c.output.cohereV1Citations(v)
		return putNonNil(c.completion(Object{"content": content}, firstNonNil(valueAt(v, "finish_reason"), "stop"), tokens),
			"id", valueAt(v, "generation_id")), nil
	}

	if message := object(valueAt(v, "message")); message != nil { // v2 API
		content := text(message["tool_plan"]) + contentText(message["content"])
		c.output.addBlock("", text(message["tool_plan"]), nil)
		for _, citation := range list(message["citations"]) {
			c.output.cohereCitation("message.citations", citation)
		}
		out := c.completion(
			withThinking(putNonNil(Object{"content": content}, "tool_calls", message["tool_calls"]), list(message["content"])),
			valueAt(v, "finish_reason"),
			tokens,
		)
		return putNonNil(out, "id", valueAt(v, "id")), nil
	}

	return nil, errors.New("'text' or 'generations' missing from cohere response body")
}

// cohereV1Citations collects the citations of a v1 response, which refer to its documents by ID.
func (o *output) cohereV1Citations(response any) {
	pages := map[string]source{}
	for _, document := range list(valueAt(response, "documents")) {
		pages[text(valueAt(document, "id"))] = source{text(valueAt(document, "url")), text(valueAt(document, "title"))}
	}
	for _, citation := range list(valueAt(response, "citations")) {
		for _, id := range list(valueAt(citation, "document_ids")) {
			o.cite("citations", pages[text(id)], number(valueAt(citation, "start")), number(valueAt(citation, "end")))
		}
	}
}

// cohereCitation collects a citation of the v2 API. Its offsets exclude the tool plan, which is the first
// block of the client's content.
func (o *output) cohereCitation(path string, citation any) {
	if kind := valueAt(citation, "type"); kind != nil && kind != "TEXT_CONTENT" {
		o.omit(path)
		return
	}
	for _, from := range list(valueAt(citation, "sources")) {
		page := object(firstNonNil(valueAt(from, "document"), valueAt(from, "tool_output")))
		o.cite(path, source{text(page["url"]), text(page["title"])},
			o.blockStart+number(valueAt(citation, "start")), o.blockStart+number(valueAt(citation, "end")))
	}
}

func fromCohereEvent(s *Stream, e *event) {
	v := e.decode(s)
	if v == nil {
		return
	}

	finish := func(reason any) {
		if reason == "ERROR" || reason == "TIMEOUT" {
			s.endWithError(firstNonNil(valueAt(v, "delta", "error"), ErrGenerationFailed.Error()))
			return
		}
		s.writeDelta(Object{}, firstNonNil(reason, "stop"))
		s.endSuccessfully()
	}

	kind := text(valueAt(v, "event_type"))
	if kind == "" {
		kind = text(valueAt(v, "type")) // v2 API
	}
	switch kind {
	case "stream-start":
		s.id = valueAt(v, "generation_id")
		s.writeDelta(Object{"content": "", "role": "assistant"}, nil)
	case "text-generation":
		s.writeDelta(Object{"content": text(valueAt(v, "text"))}, nil)
	case "stream-end":
		s.updateUsage(valueAt(v, "response"))
		s.output.cohereV1Citations(valueAt(v, "response")) // it repeats the citation events, and has their documents
		finish(valueAt(v, "finish_reason"))
	case "message-start":
		s.id = valueAt(v, "id")
		s.writeDelta(Object{"content": "", "role": "assistant"}, nil)
	case "content-delta":
		s.writeThinking(text(valueAt(v, "delta", "message", "content", "thinking")), "")
		s.writeDelta(Object{"content": text(valueAt(v, "delta", "message", "content", "text"))}, nil)
	case "tool-call-start", "tool-call-delta":
		s.writeToolDelta(number(valueAt(v, "index")), object(valueAt(v, "delta", "message", "tool_calls")))
	case "tool-plan-delta":
		s.writeDelta(Object{"content": text(valueAt(v, "delta", "message", "tool_plan"))}, nil)
		s.output.endBlock()
	case "citation-start":
		s.output.cohereCitation("delta.message.citations", valueAt(v, "delta", "message", "citations"))
	case "tool-call-end":
		s.endBlock(number(valueAt(v, "index")))
	case "message-end":
		s.updateUsage(valueAt(v, "delta"))
		finish(valueAt(v, "delta", "finish_reason"))
	}
}
