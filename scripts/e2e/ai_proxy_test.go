package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sashabaranov/go-openai"
)

// fakeAnthropic starts a fake Anthropic API that echoes the prompt. A streamed response pauses partway,
// and ends only after the channel more is closed.
func fakeAnthropic(t *testing.T, more chan struct{}) *httptest.Server {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			Stream   bool
			System   string
			Messages []struct{ Content string }
		}
		err := json.NewDecoder(r.Body).Decode(&request)
		if err != nil || r.Header.Get("X-Api-Key") != "secret" || r.Header.Get("Anthropic-Version") != "2023-06-01" || len(request.Messages) == 0 {
			w.WriteHeader(http.StatusBadRequest)
			return
		}

		message := request.System + " " + request.Messages[len(request.Messages)-1].Content
		if !request.Stream {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(object{
				"id": "msg_1", "type": "message", "role": "assistant", "model": "claude-1", "stop_reason": "end_turn",
				"content": []object{{"type": "text", "text": message}}, "usage": object{"input_tokens": 4, "output_tokens": 6},
			})
			return
		}

		w.Header().Set("Content-Type", "text/event-stream")
		event := func(kind string, data object) {
			b, _ := json.Marshal(data)
			_, _ = fmt.Fprintf(w, "event: %s\ndata: %s\n\n", kind, b)
			w.(http.Flusher).Flush()
		}

		event("message_start", object{"message": object{"id": "msg_2", "role": "assistant", "model": "claude-1", "usage": object{"input_tokens": 4}}})
		event("content_block_delta", object{"index": 0, "delta": object{"type": "text_delta", "text": message}})
		<-more
		event("message_delta", object{"delta": object{"stop_reason": "end_turn"}, "usage": object{"output_tokens": 6}})
		event("message_stop", object{})
	}))
	t.Cleanup(s.Close)
	return s
}

// TestAIProxyAndTransformers calls an Anthropic model with OpenAI's client, buffered and streamed, and
// has a model rewrite proxied bodies.
func TestAIProxyAndTransformers(t *testing.T) {
	t.Parallel()
	more := make(chan struct{})
	model, logs := fakeAnthropic(t, more), newCollector(t)
	c := newCluster(t, 0)
	n := c.addNode("--lua_ssl_trusted_certificate", certificateFile(t, model))
	up := newEcho(t, "up")
	c.addService("ai", up.URL, "/ai")
	c.addService("plain", up.URL, "/plain")
	llm := object{
		"route_type": "llm/v1/chat", "auth": object{"header_name": "x-api-key", "header_value": "secret"}, "logging": object{"log_statistics": true},
		"model": object{"provider": "anthropic", "name": "claude", "options": object{
			"anthropic_version": "2023-06-01", "max_tokens": 100, "upstream_url": model.URL + "/v1/messages", "input_cost": 1, "output_cost": 2,
		}},
	}
	plugin := func(path, name string, config object) {
		t.Helper()
		c.must("POST", path+"/plugins", object{"name": name, "config": config}, 201, waitForAll)
	}
	plugin("", "http-log", object{"http_endpoint": logs.url})
	plugin("", "prometheus", object{"ai_metrics": true})
	plugin("/routes/ai", "ai-prompt-decorator", object{"prompts": object{"prepend": []object{{"content": "Be kind."}}}})
	plugin("/routes/ai", "ai-prompt-guard", object{"deny_patterns": []string{"bomb"}})
	plugin("/routes/ai", "ai-proxy", llm)

	config := openai.DefaultConfig("the client's own")
	config.BaseURL = n.base + "/ai"
	client := openai.NewClientWithConfig(config)
	chatRequest := func(message string) openai.ChatCompletionRequest {
		return openai.ChatCompletionRequest{Model: "claude", Messages: []openai.ChatCompletionMessage{{Role: "user", Content: message}}}
	}
	var reply openai.ChatCompletionResponse
	eventually(t, waitTimeout, func() (err error) {
		reply, err = client.CreateChatCompletion(t.Context(), chatRequest("Hi"))
		return err
	}, n.program)
	if len(reply.Choices) != 1 || reply.Choices[0].Message.Content != "Be kind. Hi" || reply.Usage.TotalTokens != 10 {
		t.Errorf("the client got %+v", reply)
	}
	if got := reply.Header().Get("X-Kong-LLM-Model"); got != "anthropic/claude" {
		t.Errorf("X-Kong-LLM-Model is %q", got)
	}
	var refused *openai.APIError
	if _, err := client.CreateChatCompletion(t.Context(), chatRequest("a bomb")); !errors.As(err, &refused) ||
		refused.HTTPStatusCode != 400 || refused.Message != "bad request" {
		t.Errorf("what is denied gets %v", err)
	}

	stream, err := client.CreateChatCompletionStream(t.Context(), chatRequest("Hi"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stream.Close() }()
	var message strings.Builder
	for message.String() != "Be kind. Hi" { // this text must arrive before the upstream sends the rest of the stream
		piece, err := stream.Recv()
		if err != nil {
			t.Fatalf("%v after %q", err, message.String())
		}
		message.WriteString(piece.Choices[0].Delta.Content)
	}
	close(more)
	for {
		if _, err = stream.Recv(); err != nil {
			break
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Errorf("the stream ends with %v", err)
	}

	eventually(t, waitTimeout, func() error {
		for _, body := range logs.bodies() {
			var entry struct {
				AI struct {
					Proxy struct{ Usage map[string]float64 }
				}
			}
			if err := json.Unmarshal(body, &entry); err != nil {
				return err
			}
			if u := entry.AI.Proxy.Usage; u["total_tokens"] == 10 && u["cost"] == 0.000016 {
				return nil
			}
		}
		return errors.New("no record tells what a call took")
	}, n.program)
	eventually(t, waitTimeout, func() error {
		families, err := n.status.metrics()
		if err != nil {
			return err
		}
		if got, _ := seriesValue(families["kong_ai_llm_tokens_total"],
			"ai_provider", "anthropic", "ai_model", "claude", "token_type", "total_tokens"); got != 20 {
			return fmt.Errorf("%v tokens are counted, want 20", got)
		}
		return nil
	}, n.program)

	plugin("/routes/plain", "ai-request-transformer", object{"prompt": "Repeat:", "llm": llm})
	eventually(t, waitTimeout, func() error {
		r := n.try("POST", "/plain", "text")
		if r.err != nil {
			return r.err
		}
		if got := r.echoed(t); got.Body != "Repeat: text" {
			return fmt.Errorf("the service got %q", got.Body)
		}
		return nil
	}, n.program)
	plugin("/routes/plain", "ai-response-transformer", object{
		"prompt":                         "Again:",
		"llm":                            llm,
		"transformation_extract_pattern": "again: ",
	})
	eventually(t, waitTimeout, func() error {
		if r := n.try("POST", "/plain", "text"); r.err != nil || string(r.body) != "Again: " {
			return fmt.Errorf("the client got %s, %w", r.body, r.err)
		}
		return nil
	}, n.program)
}
