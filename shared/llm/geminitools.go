package llm

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// signatureRequiredModel matches the Gemini models that reject function calls without a thought
// signature.
var signatureRequiredModel = regexp.MustCompile(`^gemini-[3-9]`)

// placeholderSignature is the thought signature that Google accepts for function calls made by another
// model.
const placeholderSignature = "skip_thought_signature_validator"

// geminiID returns the id to send for a call, or nil. Vertex AI has no such field.
func (c *Call) geminiID(v any) any {
	if id, _ := splitCallID(v); id != "" && !strings.HasPrefix(id, generatedCallPrefix) && !c.isVertex() {
		return id
	}
	return nil
}

func (c *Call) geminiCalls(calls []any) ([]any, error) {
	var parts []any
	for i, call := range calls {
		args, err := decodeToolArguments(call)
		if err != nil {
			return nil, err
		}

		_, signature := splitCallID(valueAt(call, "id"))
		if strings.HasPrefix(text(signature), "[") { // Claude's thinking
			signature = nil
		}

		signature = firstNonNil(signature, valueAt(call, "extra_content", "google", "thought_signature"))
		if signature == nil && i == 0 && signatureRequiredModel.MatchString(c.Model.Name) {
			signature = placeholderSignature
		}
		function := putNonNil(Object{"args": args}, "name", valueAt(call, "function", "name"), "id", c.geminiID(valueAt(call, "id")))
		parts = append(parts, putNonNil(Object{"functionCall": function}, "thoughtSignature", signature))
	}

	return parts, nil
}

// geminiResults converts the tool messages that respond to calls. Gemini requires them in one turn and
// in the order of the calls.
func (c *Call) geminiResults(results, calls []any) ([]any, error) {
	positions := make(map[string]int, len(calls))
	for i, call := range calls {
		positions[text(valueAt(call, "id"))] = i
	}
	delete(positions, "")

	results = slices.Clone(results)
	slices.SortStableFunc(results, func(a, b any) int {
		return cmp.Compare(positions[text(valueAt(a, "tool_call_id"))], positions[text(valueAt(b, "tool_call_id"))])
	})

	for i, m := range results {
		position, known := positions[text(valueAt(m, "tool_call_id"))]
		if !known {
			position = i
		}
		name := firstNonNil(valueAt(m, "name"), valueAt(calls, position, "function", "name"))
		if name == nil {
			return nil, fmt.Errorf("tool_call_id %q matches no preceding tool call", text(valueAt(m, "tool_call_id")))
		}

		content := valueAt(m, "content")
		if object(content) == nil {
			content = contentText(content)
		}
		response := Object{"content": content}
		if valueAt(m, "is_error") == true {
			response = Object{"error": content}
		}
		results[i] = Object{"functionResponse": putNonNil(Object{"name": name, "response": response}, "id", c.geminiID(valueAt(calls, position, "id")))}
	}
	return results, nil
}

// addGeminiTools adds the tools and tool_choice of a request.
func addGeminiTools(out, r Object) {
	putNonNil(out, "tool_config", r["tool_config"])
	tools := mapFunctions(r, func(f Object) Object {
		return putSchema(putNonNil(Object{}, "name", f["name"], "description", f["description"]), f["parameters"], "parameters", "parametersJsonSchema")
	})
	if tools != nil {
		out["tools"] = []any{Object{"function_declarations": tools}}
	}

	mode, name := toolChoice(r)
	for _, t := range list(r["tools"]) {
		if kind := elementType(t); kind != "function" && mode != "none" {
			out["tools"] = append(list(out["tools"]), geminiTool(kind, t))
		}
	}

	if tools == nil || r["tool_config"] != nil {
		return
	}
	if mode == "auto" && !hasStrictTool(r) {
		return
	}

	config := Object{"mode": "ANY"}
	switch {
	case mode == "none":
		config["mode"] = "NONE"
	case mode == "auto": // like ANY, this mode enforces the schemas
		config["mode"] = "VALIDATED"
	case name != "":
		config["allowedFunctionNames"] = []any{name}
	}
	out["toolConfig"] = Object{"functionCallingConfig": config}
}

// geminiTool returns one of Gemini's own tools, which a client may write as {"googleSearch":{}} or as
// {"type":"googleSearch"}.
func geminiTool(kind string, tool any) any {
	if kind == "" {
		return tool
	}
	options := cloneObject(tool)
	delete(options, "type")
	return Object{kind: firstNonNil(options[kind], options)}
}

// putSchema stores a JSON Schema in o. It uses subsetKey if the schema fits Gemini's subset of OpenAPI.
// Otherwise it uses fullKey, which older models do not support.
func putSchema(o Object, schema any, subsetKey, fullKey string) Object {
	if subset, ok := openAPISubset(schema); ok {
		return putNonNil(o, subsetKey, subset)
	}
	return putNonNil(o, fullKey, schema)
}

func openAPISubset(schema any) (Object, bool) {
	out := Object{}
	for key, v := range members(object(schema)) {
		ok := true
		switch key {
		case "$schema", "strict":
			continue
		case "additionalProperties":
			if v == false { // Gemini's subset already forbids additional properties
				continue
			}
			ok = false
		case "description", "title", "required", "nullable", "default",
			"minimum", "maximum", "minItems", "maxItems", "minLength", "maxLength", "pattern", "propertyOrdering":
		case "type":
			ok = text(v) != ""
		case "enum":
			ok = !slices.ContainsFunc(list(v), func(e any) bool { return text(e) == "" })
		case "items":
			v, ok = openAPISubset(v)
		case "properties":
			properties := cloneObject(v)
			order := []any{}
			for name, property := range members(object(v)) {
				order = append(order, name)
				if properties[name], ok = openAPISubset(property); !ok {
					return nil, false
				}
			}
			if len(order) > 1 && valueAt(schema, "propertyOrdering") == nil { // Gemini sorts the properties otherwise
				out["propertyOrdering"] = order
			}
			v = properties
			ok = len(properties) > 0
		default:
			ok = false
		}

		if !ok {
			return nil, false
		}
		out[key] = v
	}
	return out, out["type"] != nil
}
