package llm

import "bytes"

// maxToolCalls bounds the tool calls of one stream.
const maxToolCalls = 4096

// streamedCall is a tool call in a stream.
type streamedCall struct {
	index        int64
	hasArguments bool
}

// observe records generated text and the finish reason, for logs and token estimates.
func (s *Stream) observe(delta any, content string, reason any) {
	s.started, s.finish = true, first(reason, s.finish)
	s.length += len(content)
	for _, call := range list(at(delta, "tool_calls")) {
		s.length += len(text(at(call, "function", "arguments")))
	}
	if s.keep && s.said.Len()+len(content) <= maxSaid {
		s.said.WriteString(content)
	}
}

// count takes the usage of an event, and reports whether it has any.
func (s *Stream) count(v any) bool {
	u, ok := readUsage(v)
	if ok {
		s.Usage = u
	}
	return ok
}

func (s *Stream) setModel(v any) {
	if name := text(v); name != "" {
		s.model = name
	}
}

// data sends an event in OpenAI's format to the client.
func (s *Stream) data(b []byte) {
	switch {
	case s.raw || s.done:
	case s.messages != nil:
		s.messages.write(b)
	default:
		for line := range bytes.SplitSeq(b, []byte{'\n'}) { // some servers indent
			s.out = append(append(append(s.out, "data: "...), line...), '\n')
		}
		s.out = append(s.out, '\n')
	}
}

// chunk sends a chunk with the fields that all chunks share.
func (s *Stream) chunk(o Object) {
	if s.raw {
		return
	}
	if s.id == nil {
		s.id = newID("chatcmpl-")
	}
	kind := "chat.completion.chunk"
	if s.call.RouteType == Completions {
		kind = "text_completion"
	}
	s.data([]byte(encoded(put(o, "object", kind, "id", s.id, "created", s.created, "model", s.model))))
}

// delta sends an addition to the message. reason is the provider's stop reason, or nil.
func (s *Stream) delta(delta Object, reason any) {
	if !s.started {
		delta["role"] = "assistant"
	}
	content := text(delta["content"])
	reason = finishReason(reason, len(s.calls) > 0)
	s.observe(delta, content, reason)
	choice := Object{"index": int64(0), "finish_reason": reason, "logprobs": nil}
	if s.call.RouteType == Completions {
		choice["text"] = content
	} else {
		choice["delta"] = delta
	}
	s.chunk(Object{"choices": []any{choice}})
}

// tool sends an addition to the tool call in a provider's content block. Clients use the index
// as an array position, so it counts tool calls from 0, not blocks.
func (s *Stream) tool(block int64, t Object) {
	if t == nil {
		return
	}
	call, known := s.calls[block]
	if !known {
		if len(s.calls) == maxToolCalls {
			s.failed("the model made too many tool calls")
			return
		}
		call.index = int64(len(s.calls))
	}
	call.hasArguments = call.hasArguments || text(at(t, "function", "arguments")) != ""
	s.calls[block], t["index"] = call, call.index
	s.delta(Object{"tool_calls": []any{t}}, nil)
}

// toolArguments sends more arguments for a block that is a tool call.
func (s *Stream) toolArguments(block int64, arguments string) {
	if _, known := s.calls[block]; known {
		s.tool(block, Object{"function": Object{"arguments": arguments}})
	}
}

// endBlock gives a tool call without arguments an empty object, as clients parse them.
func (s *Stream) endBlock(block int64) {
	if !s.calls[block].hasArguments {
		s.toolArguments(block, "{}")
	}
}

// wholeTools sends tool calls that arrived complete.
func (s *Stream) wholeTools(calls []any) {
	for _, call := range calls {
		s.tool(int64(len(s.calls)), object(call))
	}
}

// failed ends the stream with an error event and no terminator.
func (s *Stream) failed(cause any) {
	if message, ok := cause.(string); ok {
		cause = Object{"message": message}
	}
	s.data([]byte(encoded(Object{"error": cause})))
	s.done = true
}

// end ends a complete stream.
func (s *Stream) end() {
	if s.call.includeUsage && s.call.Model.format() != "openai" {
		s.chunk(Object{"choices": []any{}, "usage": s.Usage.Object()})
	}
	s.data([]byte(terminator))
	s.complete = s.complete || !s.done
	s.done = true
}

// eof handles the end of the provider's body. Without a final event the stream was cut, and
// the client gets an error: SDKs take a silent end for success.
func (s *Stream) eof() {
	d := s.call.Model.dialect()
	forwarded := d.answer == nil && s.messages == nil
	switch {
	case s.done, forwarded && (s.finish != nil || !s.started):
	case s.finish != nil && (!d.terminated || s.call.RouteType == Completions):
		s.end()
	default:
		s.cut()
	}
}

func (s *Stream) cut() {
	s.failed(Object{"type": "upstream_error", "message": "the model's stream ended before the response was complete"})
}
