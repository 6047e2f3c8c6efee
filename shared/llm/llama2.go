package llm

import (
	"errors"
	"strings"
)

// toLlama2Raw renders a chat in Llama 2's [INST] prompt format.
func toLlama2Raw(c *Call, r Object) (Object, error) {
	if isJSON, _ := responseFormat(r); isJSON || len(list(r["tools"])) > 0 {
		return nil, errors.New("tools, tool_choice and response_format are not supported in the raw format")
	}

	messages := list(r["messages"])
	if c.RouteType == Completions {
		messages = []any{Object{"role": "system", "content": "You are a helpful assistant."}, Object{"role": "user", "content": r["prompt"]}}
	}

	var out strings.Builder
	system := ""
	for _, m := range messages {
		content := contentText(valueAt(m, "content"))
		switch role := valueAt(m, "role"); {
		case role == "system" && out.Len() == 0:
			system = strings.TrimSpace(system + " " + content)
		case role != "user":
			out.WriteString(" " + content + " </s>")
		default:
			if out.Len() > 0 {
				out.WriteByte(' ')
			}
			out.WriteString("<s>[INST] ")
			if system != "" {
				out.WriteString("<<SYS>> " + system + " <</SYS>> ")
				system = ""
			}
			out.WriteString(content + " [/INST]")
		}
	}

	return Object{"inputs": out.String(), "parameters": putNonNil(Object{"stream": c.Stream},
		"max_new_tokens", r["max_tokens"], "top_p", r["top_p"], "top_k", r["top_k"], "temperature", r["temperature"], "stop", stopSequences(r))}, nil
}

func fromLlama2Raw(c *Call, v any) (Object, error) {
	data := list(valueAt(v, "data"))
	if data == nil {
		data = asList(v)
	}
	if len(data) != 1 {
		return nil, errors.New("cannot parse response from llama2 endpoint")
	}
	generated, ok := valueAt(data[0], "generated_text").(string)
	if !ok {
		return nil, errors.New("response data is empty from llama2 endpoint")
	}
	if i := strings.LastIndex(generated, "[/INST]"); i >= 0 { // some servers echo the prompt
		generated = generated[i+len("[/INST]"):]
	}
	return c.completion(Object{"content": strings.TrimSpace(generated)}, valueAt(data[0], "details", "finish_reason"), object(valueAt(v, "usage"))), nil
}
