package llm

import (
	"bytes"
	"errors"
)

func toHuggingface(c *Call, r Object) (Object, error) {
	h := c.Model.Options.Huggingface
	r["options"] = Object{"use_cache": h.UseCache, "wait_for_model": h.WaitForModel}
	if c.RouteType == Chat {
		c.requestUsage(r)
		return r, nil
	}
	delete(r, "stream_options")
	parameters := cloned(r["parameters"])
	for from, to := range map[string]string{"top_k": "top_k", "top_p": "top_p", "temperature": "temperature", "max_tokens": "max_new_tokens"} {
		if parameters[to] == nil {
			put(parameters, to, r[from])
		}
		delete(r, from)
	}
	r["parameters"], r["inputs"] = parameters, r["prompt"]
	delete(r, "prompt")
	return r, nil
}

func fromHuggingface(c *Call, v any) (Object, error) {
	for _, name := range []string{"error", "message"} {
		if complaint := at(v, name); complaint != nil {
			if s, ok := complaint.(string); ok {
				return nil, errors.New("API error: " + s)
			}
			return nil, errors.New("API error: " + encoded(complaint))
		}
	}
	tokens := object(at(v, "usage"))
	if tokens == nil {
		tokens = Object{}
	}
	var said []any
	if s, ok := at(v, 0, "generated_text").(string); ok {
		said = []any{Object{"content": s}}
	} else {
		for _, choice := range list(at(v, "choices")) {
			said = append(said, at(choice, "message"))
		}
	}
	if said == nil {
		return nil, errors.New("invalid response format")
	}
	out := Object{"model": c.Model.Name, "object": c.RouteType, "usage": tokens}
	choices := make([]any, len(said))
	for i, m := range said {
		message := put(Object{"role": "assistant", "content": plain(at(m, "content"))}, "tool_calls", at(m, "tool_calls"))
		reason := finishReason(first(at(v, "choices", i, "finish_reason"), at(v, i, "details", "finish_reason"), "stop"), at(m, "tool_calls", 0) != nil)
		choices[i] = Object{"index": int64(i), "finish_reason": reason, "message": message}
		if c.RouteType == Completions {
			choices[i].(Object)["text"] = message["content"]
		}
	}
	out["choices"] = choices
	return put(out, "object", at(v, "object"), "id", at(v, "id"), "created", at(v, "created")), nil
}

// fromHuggingfaceEvent reads what its inference servers send, also for Llama 2.
func fromHuggingfaceEvent(s *Stream, e *event) {
	if bytes.Equal(e.data, []byte(terminator)) {
		s.end()
		return
	}
	v := e.decode(s)
	if v == nil {
		return
	}
	if complaint := at(v, "error"); complaint != nil {
		s.failed(complaint)
		return
	}
	s.setModel(at(v, "model"))
	s.count(v)
	if token := at(v, "token"); token != nil {
		if at(token, "special") != true {
			s.delta(Object{"content": text(at(token, "text"))}, nil)
		}
		if at(v, "generated_text") != nil { // the last event
			s.delta(Object{}, first(at(v, "details", "finish_reason"), "stop"))
		}
		return
	}
	choice := at(v, "choices", 0)
	for _, call := range listed(at(choice, "delta", "tool_calls")) {
		s.tool(number(at(call, "index")), object(call))
	}
	if content, reason := at(choice, "delta", "content"), at(choice, "finish_reason"); content != nil || reason != nil {
		s.delta(Object{"content": text(content)}, reason)
	}
}
