package aiproxyadvanced_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/llm"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestTargetsOfResponsesRequests(t *testing.T) {
	target := func(route, name, path string, weight int) string {
		const format = `{"route_type":%q,"weight":%d,"model":{"provider":"openai","name":%q,"options":{"upstream_url":"http://127.0.0.1:1%s"}}}`
		return fmt.Sprintf(format, route, weight, name, path)
	}
	embeddings := target(llm.Embeddings, "e", "/embeddings", 9)
	chat := target(llm.Chat, "c", "/chat", 5)
	first := target(llm.Chat, "c", "/a/responses", 3)
	second := target(llm.Chat, "c", "/b/responses", 2)
	untranslated := target(llm.Responses, "r", "/own/responses", 1)
	const reasoned = `{"messages":[{"role":"assistant","content":"A","thinking_blocks":[{"signature":"sluice_item:i:e"}]}]}`

	for _, test := range []struct {
		targets []string
		body    string
		status  int
		want    []string
	}{
		{[]string{embeddings, chat, first}, `{"input":"a"}`, 503, []string{"/chat", "/a/responses"}},
		{[]string{chat, untranslated}, `{"input":"a"}`, 200, []string{"/own/responses"}},
		{[]string{chat, untranslated}, `{"input":"a","model":"c"}`, 200, []string{"/chat"}},
		{[]string{chat, target(llm.Preserve, "p", "", 1)}, `{"input":"a"}`, 200, []string{"/ai/responses"}},
		{[]string{chat, target(llm.Preserve, "p", "", 1)}, `{"input":"a","model":"c"}`, 200, []string{"/chat"}},
		{[]string{chat, embeddings}, `{"input":"a","model":"e"}`, 200, []string{"/embeddings"}},
		{[]string{first, second}, reasoned, 400, []string{"/a/responses", "/b/responses"}},
	} {
		o := pluginOptions(`"balancer":{"algorithm":"priority","retries":1,"failover_criteria":["non_idempotent","http_503"]},`, test.targets...)
		var got []string
		pdktest.Build(t, o).DoWith(pdktest.Request{Method: "POST", Path: "/ai/responses", Body: test.body}, func(x *pdk.Exchange) pdktest.Response {
			got = append(got, x.Upstream.Path)
			x.Response.Status = test.status
			x.Response.Buffered = []byte(`{"error":{"code":"invalid_encrypted_content"}}`)
			if next := x.Failover.Next(x, pdk.Attempt{Sent: true, Replayable: true}); next != nil {
				next(x)
				got = append(got, x.Upstream.Path)
			}
			return pdktest.Response{Status: 500}
		})
		if !slices.Equal(got, test.want) {
			t.Errorf("%s goes to %q, want %q", test.body, got, test.want)
		}
	}
}
