package llm

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// messageWriter converts chat completion chunks to the events of Anthropic's Messages API.
type messageWriter struct {
	blockQueue

	s       *Stream
	started bool
	refused bool // a delta had a refusal
	// blocks is the number of content blocks started so far.
	// open is the type of the last block, or "" if it takes no more deltas.
	blocks int64
	open   string
	// lastText is the number of blocks up to and including the last text block.
	lastText int64
	tools    []*toolBlock
}

// toolBlock is the content block of a tool call. index, id and name are the provider's.
type toolBlock struct {
	block, index int64
	id, name     string
	// whole is set if the call's first delta had all of its arguments.
	whole     bool
	arguments objectTracker
}

func (w *messageWriter) write(chunk []byte) {
	v := parseJSON(string(chunk))
	if valueAt(v, "error") != nil {
		w.writeEvent("error", object(parseJSON(string(MessagesError(502, chunk)))))
		return
	}

	if !w.started {
		w.started = true
		w.writeEvent("message_start", Object{"message": putNonNil(emptyMessage(v, Usage{}), "model", w.s.model)})
	}

	if string(chunk) == doneEventData {
		reason, err := stopReason(w.s.finish, len(w.tools) > 0, w.refused)
		if err != nil {
			w.s.endWithError(err.Error())
			return
		}

		for len(w.waiting) > 0 {
			w.stopBlock()
		}
		w.writeEvent("message_delta", w.s.output.reportOmitted(Object{
			"delta": Object{"stop_reason": reason, "stop_sequence": nil},
			"usage": w.s.Usage.toAnthropic(),
		}))
		w.writeEvent("message_stop", Object{})
		return
	}

	w.s.output.omitUnknown(completionMembers, v)
	delta := valueAt(v, "choices", 0, "delta")
	w.refused = w.refused || text(valueAt(delta, "refusal")) != ""
	if w.s.call.showThinking {
		w.writeThinking(delta)
	}

	if content := text(valueAt(delta, "content")) + text(valueAt(delta, "refusal")); content != "" {
		if w.open != "text" {
			w.openBlock(Object{"type": "text", "text": ""})
			w.lastText = w.blocks
		}
		w.writeDelta(w.blocks-1, Object{"type": "text_delta", "text": content})
	}

	for _, citation := range messageCitations(delta) {
		if w.lastText == 0 {
			w.s.output.omit("choices.delta.annotations")
			break
		}
		w.writeDelta(w.lastText-1, Object{"type": "citations_delta", "citation": citation})
	}

	for _, call := range list(valueAt(delta, "tool_calls")) {
		if !w.s.done {
			w.writeToolCall(call)
		}
	}

	if w.heldBytes > maxOutputBytes {
		w.s.endWithError("the model sent too much after an unfinished tool call")
	}
	if w.heldBytes > 0 && len(w.s.out) == 0 {
		w.s.writePing()
	}
}

func (w *messageWriter) ping() { w.writeEvent("ping", Object{}) }

func (w *messageWriter) heldSize() int { return w.heldBytes }

// writeToolCall sends a delta of a tool call.
func (w *messageWriter) writeToolCall(call any) {
	id := text(valueAt(call, "id"))
	name := text(valueAt(call, "function", "name"))
	arguments := text(valueAt(call, "function", "arguments"))
	delta := &toolBlock{block: w.blocks, index: number(valueAt(call, "index")), id: spanText(id), name: spanText(name)}

	tool := continuedCall(w.tools, delta, arguments)
	if tool == nil {
		if len(w.tools) == maxToolCalls {
			w.s.endWithError("the model made too many tool calls")
			return
		}
		tool = delta
		tool.whole = json.Valid([]byte(arguments))
		w.tools = append(w.tools, tool)
		w.openBlock(Object{"type": "tool_use", "id": cmp.Or(id, newID(generatedCallPrefix)), "name": name, "input": Object{}})
		w.waiting[len(w.waiting)-1].tool = tool
	}

	stopped := tool.block < w.current
	switch {
	case stopped && strings.TrimSpace(arguments) != "":
		w.s.endWithError("the model continued a tool call after its end")
	case !stopped && arguments != "":
		w.writeDelta(tool.block, Object{"type": "input_json_delta", "partial_json": arguments})
		tool.arguments.add(arguments)
		w.stopFinishedBlocks()
	}
}

// continuedCall returns the tool call that a delta continues, or nil if it starts one. The index alone does
// not tell, because some servers give all calls the same one.
func continuedCall(tools []*toolBlock, delta *toolBlock, arguments string) *toolBlock {
	var last *toolBlock
	for _, tool := range slices.Backward(tools) {
		if tool.index != delta.index {
			continue
		}
		if delta.id == "" || delta.id == tool.id {
			last = tool
			break
		}
		if last == nil && delta.name == "" { // some servers give each delta an ID of its own
			last = tool
		}
	}

	switch {
	case last == nil, delta.name == "":
		return last
	case delta.name != last.name, last.whole && arguments != "":
		return nil
	}
	return last
}

// writeThinking sends a delta's piece of thinking, and the signatures of the blocks that it completes.
func (w *messageWriter) writeThinking(delta any) {
	write := func(delta Object) {
		if w.open != "thinking" {
			w.openBlock(Object{"type": "thinking", "thinking": "", "signature": ""})
		}
		w.writeDelta(w.blocks-1, delta)
	}
	if piece := reasoningText(delta); piece != "" {
		write(Object{"type": "thinking_delta", "thinking": piece})
	}
	for _, block := range signedThinking(object(delta)) {
		if valueAt(block, "type") == "redacted_thinking" {
			w.openBlock(object(block))
		} else {
			write(Object{"type": "signature_delta", "signature": valueAt(block, "signature")})
		}
		w.open = ""
	}
}

func (w *messageWriter) openBlock(block Object) {
	w.waiting = append(w.waiting, queuedBlock{})
	w.stopFinishedBlocks()
	w.writeBlockEvent(w.blocks, "content_block_start", Object{"content_block": block})
	w.blocks++
	w.open = text(block["type"])
}

func (w *messageWriter) writeDelta(index int64, delta Object) {
	w.writeBlockEvent(index, "content_block_delta", Object{"delta": delta})
}

func (w *messageWriter) writeEvent(name string, o Object) {
	w.s.out = append(w.s.out, encodeMessageEvent(name, o)...)
}

func encodeMessageEvent(name string, o Object) string {
	return "event: " + name + "\ndata: " + jsonString(putNonNil(o, "type", name)) + "\n\n"
}
