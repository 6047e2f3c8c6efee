package aipromptguard_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/aipromptguard"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
)

func TestSchema(t *testing.T) {
	schematest.ConfigAgrees(t, aipromptguard.Plugin.Schema, aipromptguard.Config{})
}

func TestConfigs(t *testing.T) {
	for name, config := range map[string]string{
		"no patterns":   `{}`,
		"roles and all": `{"deny_patterns":["x"],"match_all_roles":true,"allow_all_conversation_history":true}`,
		"empty pattern": `{"deny_patterns":[""]}`,
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: aipromptguard.Plugin, Config: config}); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
}

func TestRequests(t *testing.T) {
	const (
		chat   = `{"messages":[{"role":"system","content":"a cheese shop"},{"role":"user","content":"I like brie"},{"role":"assistant","content":"edam is better"},{"role":"user","content":"Why?"}]}`
		native = `{"contents":[{"parts":[{"text":"I like"},{"text":"brie"}]},{"role":"model","parts":[{"text":"edam"}]}]}`
	)

	for _, test := range []struct {
		name, config, body string
		status             int
	}{
		{"allowed", `"allow_patterns":["brie$| brie"]`, chat, 200},
		{"not allowed", `"allow_patterns":["gouda"]`, chat, 400},
		{"case counts", `"allow_patterns":["BRIE"]`, chat, 400},
		{"denied", `"deny_patterns":["b.ie"]`, chat, 400},
		{"denied although allowed", `"deny_patterns":["brie"],"allow_patterns":["like"]`, chat, 400},
		{"of others", `"deny_patterns":["edam"]`, chat, 400},
		{"allowed only by others", `"allow_patterns":["edam"]`, chat, 400},
		{"allowed by all roles", `"allow_patterns":["edam"],"match_all_roles":true`, chat, 200},
		{"of all roles", `"deny_patterns":["edam"],"match_all_roles":true`, chat, 400},
		{"history", `"deny_patterns":["brie"],"allow_all_conversation_history":true`, chat, 200},
		{"latest", `"deny_patterns":["Why"],"allow_all_conversation_history":true`, chat, 400},
		{"completion", `"deny_patterns":["brie"]`, `{"prompt":"brie"}`, 400},
		{"other completion", `"deny_patterns":["brie"]`, `{"prompt":"edam"}`, 200},
		{"look-around", `"deny_patterns":["(?<!like )brie"]`, chat, 200},
		{"no expression", `"deny_patterns":["brie("]`, chat, 500},
		{"no expression that allows", `"allow_patterns":["brie("]`, chat, 500},
		{"native", `"llm_format":"gemini","deny_patterns":["like brie"]`, native, 400},
		{"native of others", `"llm_format":"gemini","deny_patterns":["edam"]`, native, 400},
		{"parts", `"deny_patterns":["brie"]`, `{"messages":[{"role":"user","content":[{"type":"text","text":"brie"}]}]}`, 400},
		{"picture", `"deny_patterns":["brie"]`, `{"messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"x"}}]}]}`, 200},
		{
			"picture with allow_patterns", `"allow_patterns":[".*"]`,
			`{"messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"x"}}]}]}`, 400,
		},
		{"image beside text", `"deny_patterns":["brie"]`, `{"input":[{"role":"user","content":[{"type":"input_image"},{"text":"edam"}]}]}`, 200},
		{"image beside denied text", `"deny_patterns":["brie"]`, `{"input":[{"role":"user","content":[{"type":"input_image"},{"text":"brie"}]}]}`, 400},
		{
			"image after denied text", `"deny_patterns":["brie"],"allow_all_conversation_history":true`,
			`{"input":[{"role":"user","content":"brie"},{"role":"user","content":[{"type":"input_image"}]}]}`, 400,
		},
		{
			"image in a stored conversation", `"deny_patterns":["brie"]`,
			`{"previous_response_id":"r","input":[{"role":"user","content":[{"type":"input_image"}]}]}`, 200,
		},
		{
			"image beside a file", `"deny_patterns":["brie"]`,
			`{"input":[{"role":"user","content":[{"type":"input_file"},{"type":"input_image"},{"text":"edam"}]}]}`, 400,
		},
		{"image with allow_patterns", `"allow_patterns":["edam"]`, `{"input":[{"role":"user","content":[{"type":"input_image"},{"text":"edam"}]}]}`, 400},
		{
			"native image", `"llm_format":"gemini","deny_patterns":["brie"]`,
			`{"contents":[{"parts":[{"inlineData":{"mimeType":"image/png"}},{"text":"edam"}]}]}`, 200,
		},
		{"no input of its own", `"deny_patterns":["brie"]`, `{"previous_response_id":"r"}`, 200},
		{"unreadable input", `"deny_patterns":["brie"]`, `{"previous_response_id":"r","input":{"content":"brie"}}`, 400},
		{
			"result of a tool", `"llm_format":"bedrock","deny_patterns":["brie"]`,
			`{"messages":[{"role":"user","content":[{"toolResult":{"content":[{"text":"brie"}]}}]}]}`, 400,
		},
		{"both", `"deny_patterns":["brie"]`, `{"prompt":"brie",` + chat[1:], 400},
		{"no messages", `"deny_patterns":["brie"]`, `{"other":"x"}`, 400},
		{"responses", `"deny_patterns":["brie"]`, `{"input":"edam"}`, 200},
		{"responses denied", `"deny_patterns":["brie"]`, `{"input":[{"role":"user","content":[{"type":"input_text","text":"brie"}]}]}`, 400},
		{"input beside messages", `"deny_patterns":["brie"]`, `{"input":"edam","messages":[{"role":"user","content":"brie"}]}`, 400},
		{"input beside prompt", `"deny_patterns":["brie"]`, `{"input":"brie","prompt":"edam"}`, 400},
		{"embeddings", `"genai_category":"text/embeddings","deny_patterns":["brie"]`, `{"input":["edam","gouda"]}`, 200},
		{"embeddings denied", `"genai_category":"text/embeddings","deny_patterns":["brie"]`, `{"input":["edam","brie"]}`, 400},
		{"speech denied", `"genai_category":"audio/speech","deny_patterns":["brie"]`, `{"input":"brie"}`, 400},
		{"image", `"genai_category":"image/generation","deny_patterns":["brie"]`, `{"prompt":"edam"}`, 200},
		{
			"anthropic tool result", `"llm_format":"anthropic","deny_patterns":["brie"]`,
			`{"messages":[{"role":"user","content":[{"type":"tool_result","content":"brie"}]}]}`, 400,
		},
		{
			"text beside a tool result", `"llm_format":"anthropic","deny_patterns":["brie"]`,
			`{"messages":[{"role":"user","content":[{"type":"tool_result","content":"x"},{"type":"text","text":"brie"}]}]}`, 400,
		},
		{"no role", `"deny_patterns":["brie"]`, `{"messages":[{"content":"x"}]}`, 400},
		{"no JSON", `"deny_patterns":["brie"]`, `x`, 400},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: aipromptguard.Plugin, Config: `{` + test.config + `}`})
			r := p.Do(pdktest.Request{Method: "POST", Header: [][2]string{{"Content-Type", "application/json"}}, Body: test.body})

			want := `{"error":{"message":"bad request"}}`
			switch {
			case strings.Contains(test.config, `"anthropic"`):
				want = `{"error":{"message":"bad request","type":"invalid_request_error"},"type":"error"}`
			case strings.Contains(test.config, `"bedrock"`):
				want = `{"message":"bad request"}`
			case strings.Contains(test.config, `"gemini"`):
				want = `{"error":{"code":400,"message":"bad request","status":"INVALID_ARGUMENT"}}`
			}
			if r.Status != test.status || r.Status == 400 && r.Body != want {
				t.Errorf("got %d %s, want %d", r.Status, r.Body, test.status)
			}
		})
	}
}
