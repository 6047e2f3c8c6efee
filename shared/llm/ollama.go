package llm

import (
	"errors"
	"strings"
	"time"
)

func toOllama(c *Call, r Object) (Object, error) {
	out := putNonNil(Object{"model": c.Model.Name, "stream": c.Stream}, "prompt", r["prompt"])
	switch mode, _ := toolChoice(r); mode {
	case "required":
		return nil, errors.New("tool_choice must be auto or none")
	case "auto":
		if tools := mapFunctions(r, func(f Object) Object { return Object{"type": "function", "function": f} }); tools != nil {
			out["tools"] = tools
		}
	}

	if isJSON, schema := responseFormat(r); isJSON {
		out["format"] = firstNonNil(schema, "json")
	}
	if tokens, ok := thinkingBudget(r); ok {
		out["think"] = tokens != 0
		if strings.Contains(c.Model.Name, "gpt-oss") { // other models reject a level
			putNonNil(out, "think", thinkingEffort(r))
		}
	}
	copyMembers(out, r, "think")

	names := Object{} // function names by call ID
	for _, v := range list(r["messages"]) {
		m, err := ollamaMessage(object(v), names)
		if err != nil {
			return nil, err
		}
		out["messages"] = append(list(out["messages"]), m)
	}

	options := putNonNil(Object{},
		"num_predict", r["max_tokens"],
		"temperature", r["temperature"],
		"top_p", r["top_p"],
		"top_k", r["top_k"],
		"stop", stopSequences(r),
		"seed", r["seed"],
	)
	copyMembers(options, r, "frequency_penalty", "presence_penalty")
	if len(options) > 0 {
		out["options"] = options
	}
	return out, nil
}

func ollamaMessage(m, names Object) (Object, error) {
	out := Object{"role": m["role"], "content": toolResultText(m)}
	if m["role"] == "tool" {
		putNonNil(out, "tool_name", firstNonNil(m["tool_name"], names[text(m["tool_call_id"])]))
	}

	for _, part := range list(m["content"]) {
		if url := text(valueAt(part, "image_url", "url")); url != "" {
			_, data, ok := parseDataURL(url)
			if !ok {
				return nil, errImageURL
			}
			out["images"] = append(list(out["images"]), data)
		}
	}

	for _, call := range list(m["tool_calls"]) {
		args, err := decodeToolArguments(call)
		if err != nil {
			return nil, err
		}
		name := valueAt(call, "function", "name")
		names[text(valueAt(call, "id"))] = name
		out["tool_calls"] = append(list(out["tool_calls"]), Object{"function": Object{"name": name, "arguments": args}})
	}
	return putNonNil(out, "images", m["images"]), nil
}

func ollamaToolCalls(v any) []any {
	var out []any
	for _, t := range list(valueAt(v, "message", "tool_calls")) {
		out = append(out, newToolCall(valueAt(t, "id"), valueAt(t, "function", "name"), encodedArguments(valueAt(t, "function", "arguments"))))
	}
	return out
}

func (c *Call) ollamaFinishReason(v any) any {
	limit := c.Model.Options.MaxTokens
	reachedLimit := limit != nil && number(valueAt(v, "eval_count")) == *limit
	if valueAt(v, "done_reason") == "length" || reachedLimit {
		return "length"
	}
	if valueAt(v, "done") == false { // Ollama aborted the generation
		return "error"
	}
	return firstNonNil(valueAt(v, "finish_reason"), valueAt(v, "done_reason"), "stop")
}

func fromOllama(c *Call, v any) (Object, error) {
	message := copyMembers(Object{}, object(valueAt(v, "message")), "role", "content", "thinking", "tool_calls")
	if c.RouteType == Completions {
		message = putNonNil(Object{}, "content", valueAt(v, "response"))
	}
	if len(message) == 0 {
		return nil, errors.New("'message' or 'response' missing from ollama response body")
	}
	if calls := ollamaToolCalls(v); calls != nil {
		message["tool_calls"] = calls
	}
	withThinking(message, []any{Object{"thinking": message["thinking"]}})
	u, _ := readUsage(v)
	out := c.completion(message, c.ollamaFinishReason(v), u.Object())
	if created, err := time.Parse(time.RFC3339, text(valueAt(v, "created_at"))); err == nil {
		out["created"] = created.Unix()
	}
	return putNonNil(out, "model", valueAt(v, "model")), nil
}

func fromOllamaEvent(s *Stream, e *event) {
	v := e.decodeOrdered(s)
	if cause := valueAt(v, "error"); cause != nil {
		s.endWithError(cause)
		return
	}
	s.setModel(valueAt(v, "model"))
	s.writeThinking(text(valueAt(v, "message", "thinking")), "")
	if content := text(valueAt(v, "message", "content")) + text(valueAt(v, "response")); content != "" {
		s.writeDelta(Object{"content": content}, nil)
	}
	s.writeToolCalls(ollamaToolCalls(v))
	if valueAt(v, "done") == true {
		s.updateUsage(v)
		s.writeDelta(Object{}, s.call.ollamaFinishReason(v))
		s.endSuccessfully()
	}
}
