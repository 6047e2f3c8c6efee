package llm

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Forms that clients speak.
const (
	OpenAI      = "openai"
	Bedrock     = "bedrock"
	Gemini      = "gemini"
	Anthropic   = "anthropic"
	Cohere      = "cohere"
	Huggingface = "huggingface"
)

// Format is the field llm_format.
func Format() schema.Field {
	return schema.OneOf(OpenAI, Bedrock, Gemini).And(Anthropic, Cohere, Huggingface).Named("llm_format").AsOptional().Defaults(OpenAI).
		Described("API format of client requests and responses.")
}

// Prompt is a message that a config adds.
type Prompt struct {
	Role    string `json:"role"`
	Content string `json:"content"`
}

// Message is a message of a request.
type Message struct {
	Role string
	Text string
	// Opaque messages have something that is no text, such as a picture.
	Opaque bool
}

// members are where a form has its messages, and how they look.
type members struct {
	messages, content string
	// system are the names under which instructions are kept apart, the usual one first.
	system []string
	// assistant is the model's role.
	assistant string
}

var native = map[string]members{
	Anthropic: {messages: "messages", content: "content", system: []string{"system"}, assistant: "assistant"},
	Bedrock:   {messages: "messages", content: "content", system: []string{"system"}, assistant: "assistant"},
	Gemini:    {messages: "contents", content: "parts", system: []string{"system_instruction", "systemInstruction"}, assistant: "model"},
}

// Messages returns the messages of a chat in one of the forms, instructions first. ok is false
// when there are none or one is no message.
func Messages(format string, request Object) (out []Message, ok bool) {
	form, own := native[format]
	if !own && request["input"] != nil {
		return inputMessages(request)
	}
	if !own {
		form = members{messages: "messages", content: "content"}
	}
	if object(request[form.messages]) == nil && list(request[form.messages]) == nil {
		return nil, false
	}
	for _, name := range form.system {
		if parts := instructions(request[name]); len(parts) > 0 {
			out = append(out, message("system", parts))
		}
	}
	for _, v := range listed(request[form.messages]) {
		role := text(at(v, "role"))
		switch {
		case role == "" && format == Gemini:
			role = "user"
		case role == "":
			return nil, false
		case role == form.assistant:
			role = "assistant"
		}
		content := at(v, form.content)
		if s, plain := content.(string); plain {
			out = append(out, Message{Role: role, Text: s})
			continue
		}
		parts := listed(content)
		if calls := at(v, "tool_calls"); content == nil && calls != nil {
			parts = []any{Object{"toolUse": calls}}
		}
		out = append(out, message(role, parts))
	}
	return out, true
}

// inputItems returns the input of a Responses request as a list.
func inputItems(request Object) []any {
	if s, ok := request["input"].(string); ok {
		return []any{Object{"role": "user", "content": s}}
	}
	return list(request["input"])
}

// inputMessages is Messages for the Responses API.
func inputMessages(request Object) (out []Message, ok bool) {
	if s := text(request["instructions"]); s != "" {
		out = append(out, Message{Role: "system", Text: s})
	}
	for _, item := range inputItems(request) {
		switch role := text(at(item, "role")); {
		case role != "":
			out = append(out, message(role, instructions(at(item, "content"))))
		case at(item, "type") == nil:
			return nil, false
		default: // tool calls, their results and reasoning
			out = append(out, Message{Role: "tool", Text: encoded(item)})
		}
	}
	return out, len(inputItems(request)) > 0 && request["messages"] == nil
}

// instructions are the parts of what a form keeps apart.
func instructions(v any) []any {
	if s := text(v); s != "" {
		return []any{Object{"type": "text", "text": s}}
	}
	if parts := at(v, "parts"); parts != nil {
		return listed(parts)
	}
	return list(v)
}

// results are members of a part that holds what a tool has answered, calls those that ask one.
var (
	results = []string{"toolResult", "functionResponse", "function_response"}
	calls   = []string{"toolUse", "functionCall", "function_call"}
)

func message(role string, parts []any) Message {
	m := Message{Role: role, Opaque: len(parts) == 0}
	words := make([]string, 0, len(parts))
	for _, part := range parts {
		o := object(part)
		found := false
		if s, is := o["text"].(string); is {
			words, found = append(words, s), true
		}
		for _, name := range results {
			if o[name] != nil {
				words, found, m.Role = append(words, encoded(o[name])), true, "tool"
			}
		}
		for _, name := range calls {
			if o[name] != nil {
				words, found = append(words, encoded(o[name])), true
			}
		}
		if kind := o["type"]; kind == "tool_use" || kind == "tool_result" || kind == "thinking" {
			words, found = append(words, encoded(first(o["input"], o["content"], o["thinking"]))), true
		}
		m.Opaque = m.Opaque || !found
	}
	// Text beside a tool result is still its author's.
	if slices.ContainsFunc(parts, func(part any) bool { return at(part, "text") != nil }) {
		m.Role = role
	} else if at(parts, 0, "type") == "tool_result" && !m.Opaque {
		m.Role = "tool"
	}
	m.Text = strings.Join(words, " ")
	return m
}

// Decorate adds messages before and behind those of a chat. It returns false when the request
// has none.
func Decorate(format string, request Object, before, after []Prompt) bool {
	form, own := native[format]
	if !own {
		key, old := "messages", list(request["messages"])
		if request["input"] != nil {
			if old != nil {
				return false // one of the two would pass undecorated
			}
			key, old = "input", inputItems(request)
		}
		if len(old) == 0 {
			return false
		}
		wrap := func(p Prompt) (any, bool) { return Object{"role": p.Role, "content": p.Content}, true }
		request[key] = slices.Concat(each(before, wrap), old, each(after, wrap))
		return true
	}
	old := listed(request[form.messages])
	if len(old) == 0 {
		return false
	}
	part := func(p Prompt) Object {
		if format == Anthropic {
			return Object{"type": "text", "text": p.Content}
		}
		return Object{"text": p.Content}
	}
	chat := func(p Prompt) (any, bool) {
		role := p.Role
		if role == "assistant" {
			role = form.assistant
		}
		return Object{"role": role, form.content: []any{part(p)}}, p.Role != "system"
	}
	system := func(p Prompt) (any, bool) { return part(p), p.Role == "system" }
	request[form.messages] = slices.Concat(each(before, chat), old, each(after, chat))
	name := form.system[0]
	for _, other := range form.system[1:] {
		if request[other] != nil {
			name = other
		}
	}
	parts := slices.Concat(each(before, system), instructions(request[name]), each(after, system))
	switch {
	case len(parts) == 0:
	case format == Gemini:
		request[name] = Object{"parts": parts}
	default:
		request[name] = parts
	}
	return true
}

// each makes parts of the prompts that wrap wants.
func each(prompts []Prompt, wrap func(Prompt) (any, bool)) []any {
	var out []any
	for _, p := range prompts {
		if v, wanted := wrap(p); wanted {
			out = append(out, v)
		}
	}
	return out
}
