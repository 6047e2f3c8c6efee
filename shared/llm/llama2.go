package llm

import (
	"errors"
	"strings"
)

// toInstructions writes a chat as the one text that Llama 2 was trained with.
func toInstructions(c *Call, r Object) (Object, error) {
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
		said := plain(at(m, "content"))
		switch role := at(m, "role"); {
		case role == "system" && out.Len() == 0:
			system = strings.TrimSpace(system + " " + said)
		case role != "user":
			out.WriteString(" " + said + " </s>")
		default:
			if out.Len() > 0 {
				out.WriteByte(' ')
			}
			out.WriteString("<s>[INST] ")
			if system != "" {
				out.WriteString("<<SYS>> " + system + " <</SYS>> ")
				system = ""
			}
			out.WriteString(said + " [/INST]")
		}
	}
	return Object{"inputs": out.String(), "parameters": put(Object{"stream": c.Stream},
		"max_new_tokens", r["max_tokens"], "top_p", r["top_p"], "top_k", r["top_k"], "temperature", r["temperature"])}, nil
}

func fromInstructions(c *Call, v any) (Object, error) {
	data := list(at(v, "data"))
	if data == nil {
		data = listed(v)
	}
	if len(data) != 1 {
		return nil, errors.New("cannot parse response from llama2 endpoint")
	}
	said, ok := at(data[0], "generated_text").(string)
	if !ok {
		return nil, errors.New("response data is empty from llama2 endpoint")
	}
	if i := strings.LastIndex(said, "[/INST]"); i >= 0 { // some servers say the question again
		said = said[i+len("[/INST]"):]
	}
	return c.completion(Object{"content": strings.TrimSpace(said)}, nil, object(at(v, "usage"))), nil
}
