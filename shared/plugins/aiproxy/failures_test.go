package aiproxy_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/plugins/aiproxy"
)

func TestFailedGenerationIsAnErrorAndIsCounted(t *testing.T) {
	r, _ := send(t, `{"route_type":"llm/v1/chat","llm_format":"anthropic","logging":{"log_statistics":true},"model":{"provider":"cohere","name":"m"}}`,
		pdktest.Request{Body: chatRequestBody},
		pdktest.Response{Body: `{"text":"","finish_reason":"ERROR","meta":{"billed_units":{"input_tokens":70,"output_tokens":7}}}`})
	if r.Status != 502 || !strings.Contains(r.Body, `"type":"api_error"`) {
		t.Errorf("got %d %s", r.Status, r.Body)
	}
	if entry := string(record.Append(nil, r.Exchange)); !strings.Contains(entry, `"total_tokens":77`) {
		t.Errorf("the log entry is %s", entry)
	}
}

func TestThinkingOmitsConfiguredSampling(t *testing.T) {
	const messages, thinking = `"messages":[{"role":"user","content":"Hi"}]`, `"thinking":{"type":"enabled","budget_tokens":1024}`
	const converse = `"messages":[{"role":"user","content":[{"text":"Hi"}]}],"additionalModelRequestFields":`

	for _, test := range []struct {
		format, provider, path, body string
		kept                         bool
	}{
		{"openai", "anthropic", "/", messages + `,"reasoning_effort":"high"`, false},
		{"openai", "anthropic", "/", messages + `,"thinking":{"type":"adaptive"},"temperature":0.7`, false},
		{"openai", "anthropic", "/", messages + `,"reasoning_effort":"none"`, true},
		{"openai", "anthropic", "/", messages, true},
		{"openai", "bedrock", "/", messages + `,"reasoning_effort":"high"`, false},
		{"openai", "deepseek", "/", messages + "," + thinking, true},
		{"anthropic", "anthropic", "/", messages + "," + thinking, false},
		{"anthropic", "bedrock", "/", messages + "," + thinking, false},
		{"bedrock", "bedrock", "/model/claude-sonnet-4-5/converse", converse + "{" + thinking + "}", false},
		{"bedrock", "bedrock", "/model/claude-sonnet-4-5/converse", converse + `{"reasoning_config":{"type":"enabled"}}`, false},
		{"bedrock", "bedrock", "/model/claude-sonnet-4-5/converse", converse + "{}", true},
		{"bedrock", "bedrock", "/model/claude-sonnet-4-5/invoke", messages + `,"anthropic_version":"v",` + thinking, false},
	} {
		name, auth := "claude-sonnet-4-5", ""
		switch test.provider {
		case "deepseek":
			name = "m"
		case "bedrock":
			auth = `"auth":{"aws_access_key_id":"a","aws_secret_access_key":"b"},`
		}

		for topP, allowed := range map[string]bool{"0.5": false, "0.95": true} {
			r, _ := send(t, `{"route_type":"llm/v1/chat","llm_format":"`+test.format+`",`+auth+`"model":{"provider":"`+test.provider+`","name":"`+name+
				`","options":{"anthropic_version":"v","bedrock":{"aws_region":"us-east-1"},"temperature":0.2,"top_k":5,"top_p":`+topP+`}}}`,
				pdktest.Request{Path: test.path, Body: "{" + test.body + "}"}, pdktest.Response{})
			has := func(s string) bool { return strings.Contains(r.Upstream.Body, s) }
			wantTopP := test.provider == "deepseek" || (allowed && !test.kept) // Claude gets no top_p beside temperature
			if !r.Called || has("temperature") != test.kept || has("top_k") && !test.kept || has(topP) != wantTopP {
				t.Errorf("%+v: the provider got %s, and the client %s", test, r.Upstream.Body, r.Body)
			}
		}
	}
}

func TestGatewayErrorsHaveTheClientsShape(t *testing.T) {
	const message = `"message":"The upstream server is timing out"`
	for _, test := range []struct{ format, accept, want string }{
		{"openai", "application/json", `"error":{` + message + `}`},
		{"anthropic", "*/*", `"error":{` + message + `,"type":"timeout_error"}`},
		{"huggingface", "text/event-stream", `"error":"The upstream server is timing out"`},
		{"openai", "text/html", "<html>"},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: aiproxy.Plugin, Config: `{"route_type":"llm/v1/chat","llm_format":"` + test.format +
			`","model":{"provider":"` + test.format + `","name":"m","options":{"anthropic_version":"v"}}}`})
		access := p.Phases.Access
		p.Phases.Access = func(x *pdk.Exchange) error {
			if err := access(x); err != nil {
				return err
			}
			return x.FailWithDefault(504, "", 0) // as the data plane does
		}
		r := p.Do(pdktest.Request{Method: "POST", Body: chatRequestBody, Header: [][2]string{{"Content-Type", "application/json"}, {"Accept", test.accept}}})
		if r.Status != 504 || !strings.Contains(r.Body, test.want) {
			t.Errorf("%+v: got %d %s", test, r.Status, r.Body)
		}
		var members map[string]any
		if json.Unmarshal([]byte(r.Body), &members) == nil && (members["message"] != pdk.StatusMessage(504) || members["request_id"] == nil) {
			t.Errorf("%+v: members are missing from %s", test, r.Body)
		}
	}
}
