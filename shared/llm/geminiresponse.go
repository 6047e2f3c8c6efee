package llm

import (
	"errors"
	"strings"
	"unicode/utf8"
)

// geminiCandidate returns the text, thoughts, tool calls and stop reason of the first candidate, and
// collects its images.
func (o *output) geminiCandidate(v any) (content, thinking string, calls []any, reason any) {
	const inlineData = "candidates.content.parts.inlineData"
	var texts, thoughts strings.Builder
	for _, part := range list(valueAt(v, "candidates", 0, "content", "parts")) {
		isThought := valueAt(part, "thought") == true
		if isThought {
			thoughts.WriteString(text(valueAt(part, "text")))
		} else {
			texts.WriteString(text(valueAt(part, "text")))
		}
		if f := valueAt(part, "functionCall"); f != nil {
			calls = append(calls, addSignature(
				newToolCall(valueAt(f, "id"), valueAt(f, "name"), encodedArguments(valueAt(f, "args"))),
				text(valueAt(part, "thoughtSignature")),
			))
		}

		if data := object(valueAt(part, "inlineData")); data != nil && isThought {
			o.omit(inlineData) // a draft
		} else if data != nil {
			o.addImage(inlineData, text(data["mimeType"]), text(data["data"]))
		}
	}

	reason = valueAt(v, "candidates", 0, "finishReason")
	if valueAt(v, "promptFeedback", "blockReason") != nil {
		reason = "safety"
	}
	return texts.String(), thoughts.String(), calls, reason
}

// geminiCitations collects the citations of a candidate. content is the response's text so far.
func (o *output) geminiCitations(candidate any, content string) {
	const grounding = "candidates.groundingMetadata.groundingChunks"
	for _, chunk := range list(valueAt(candidate, "groundingMetadata", "groundingChunks")) {
		page := object(firstNonNil(valueAt(chunk, "web"), valueAt(chunk, "retrievedContext"), valueAt(chunk, "maps")))
		if from := (source{text(page["uri"]), text(page["title"])}); o.hold(grounding, len(from.url)+len(from.title)) {
			o.sources = append(o.sources, from)
		}
	}

	for _, support := range list(valueAt(candidate, "groundingMetadata", "groundingSupports")) {
		start, end := geminiSpan(content, valueAt(support, "segment"))
		for _, index := range list(valueAt(support, "groundingChunkIndices")) {
			if i := number(index); i >= 0 && i < int64(len(o.sources)) {
				o.cite(grounding, o.sources[i], start, end)
			}
		}
	}

	metadata := object(valueAt(candidate, "citationMetadata"))
	for _, citation := range list(firstNonNil(metadata["citationSources"], metadata["citations"])) { // Vertex AI uses the second name
		start, end := geminiSpan(content, citation)
		o.cite("candidates.citationMetadata", source{text(valueAt(citation, "uri")), text(valueAt(citation, "title"))}, start, end)
	}
}

// geminiSpan converts a segment's byte offsets to characters. The offsets count from the start of a part,
// so the segment's text is searched from there on.
func geminiSpan(content string, segment any) (start, end int64) {
	offset := func(name string) int { return int(min(max(number(valueAt(segment, name)), 0), int64(len(content)))) }
	from, to := offset("startIndex"), offset("endIndex")
	if quoted := text(valueAt(segment, "text")); quoted != "" {
		if i := strings.Index(content[from:], quoted); i >= 0 {
			from, to = from+i, from+i+len(quoted)
		}
	}
	start = int64(utf8.RuneCountInString(content[:from]))
	return start, start + int64(utf8.RuneCountInString(content[from:max(from, to)]))
}

// geminiMetadata returns the members of a candidate that an OpenAI client gets unchanged, in its choice.
// Google's terms require an application to show the search suggestions in groundingMetadata.
func geminiMetadata(choice Object, v any) Object {
	return copyMembers(choice, object(valueAt(v, "candidates", 0)), "groundingMetadata", "urlContextMetadata")
}

func fromGemini(c *Call, v any) (Object, error) {
	content, thinking, calls, reason := c.output.geminiCandidate(v)
	if reason == nil && len(list(valueAt(v, "candidates"))) == 0 {
		return nil, errors.New("no generation candidates received from Gemini, or max_tokens too short")
	}
	c.output.geminiCitations(valueAt(v, "candidates", 0), content)
	out := c.completion(withThinking(assistantMessage(content, calls), []any{Object{"thinking": thinking}}), reason, usageObject(v))
	geminiMetadata(object(valueAt(out, "choices", 0)), v)
	return putNonNil(out, "id", valueAt(v, "responseId"), "promptFeedback", valueAt(v, "promptFeedback")), nil
}

func fromGeminiEvent(s *Stream, e *event) {
	v := e.decodeOrdered(s)
	if cause := valueAt(v, "error"); cause != nil {
		s.endWithError(cause)
		return
	}

	s.updateUsage(v) // token counts are running totals
	s.id = firstNonNil(s.id, valueAt(v, "responseId"))
	content, thinking, calls, reason := s.output.geminiCandidate(v)
	s.writeThinking(thinking, "")
	candidate := valueAt(v, "candidates", 0)
	metadata := geminiMetadata(Object{}, v)
	if content != "" {
		hasMoreThanText := calls != nil || hasContent(metadata) || valueAt(candidate, "citationMetadata") != nil
		if hasMoreThanText {
			s.writeDelta(Object{"content": content}, nil)
			content = ""
		}
	}

	s.writeToolCalls(calls)
	s.output.geminiCitations(candidate, s.generated.String())
	if content != "" || reason != nil || hasContent(metadata) {
		s.writeChoice(metadata, Object{"content": content}, reason)
	}
}
