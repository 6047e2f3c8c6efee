package aia2aproxy

import (
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

const (
	cardPath   = "/.well-known/agent-card.json"
	statistics = `{"max_request_body_size":1000,"logging":{"log_statistics":true}}`
)

func respond(body string) func(*pdk.Exchange) pdktest.Response {
	contentType := "application/json"
	if strings.Contains(body, "data:") {
		contentType = "text/event-stream"
	}
	return func(*pdk.Exchange) pdktest.Response {
		return pdktest.Response{Header: [][2]string{{"Content-Type", contentType}, {"ETag", `"1"`}}, Body: body}
	}
}

func rpc(method string, header ...[2]string) pdktest.Request {
	return pdktest.Request{
		Method: "POST", Header: append(header, [2]string{"Content-Type", "application/json"}),
		Body: `{"jsonrpc":"2.0","id":7,"method":"` + method + `"}`,
	}
}

func logEntry(r *pdktest.Result) map[string]any {
	edits := r.Exchange.LogEdits()
	if len(edits) == 0 {
		return nil
	}
	return edits[0].Value.([]any)[0].(map[string]any)
}

func TestCardURLs(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: `{}`})
	forwarded := [][2]string{
		{"X-Forwarded-Proto", "https"},
		{"X-Forwarded-Host", "lb.test:1, b"},
		{"X-Forwarded-Port", "443"},
		{"X-Forwarded-Prefix", "/edge/"},
	}

	for _, c := range []struct {
		route, service, address, want string
		trusted                       bool
	}{
		{"/a2a", "", "http://agent:1/", "http://gw:81/a2a/", false},
		{"/a2a", "", "http://gw:1/a2a/rpc?v=1", "http://gw:81/a2a/a2a/rpc?v=1", false},
		{"/a2a", "/in", "http://u:p@agent/in/a%2Fb", "http://gw:81/a2a/a%2Fb", false},
		{"/a2a", "/in", "http://agent/inner", "http://gw:81/a2a", false},
		{"/a2a", "/a2a", "http://agent/a2a/rpc", "http://gw:81/a2a/rpc", false},
		{"/a2a", "", "http://gw:81/rpc", "http://gw:81/a2a/rpc", false},
		{"/a2a", "", "https://gw:81/a2a/rpc", "https://gw:81/a2a/rpc", false},
		{"/a2a", "", "http://agent/rpc", "https://lb.test/edge/a2a/rpc", true},
		{"/a2a", "", "https://public.test/a2a/rpc", "http://gw:81/a2a/rpc", false},
		{"/a2a", "/in", "http://localhost:81/a2a/rpc", "http://gw:81/a2a/rpc", false},
		{"/a2a", "/a2a/v1", "https://public.test/a2a/v1/rpc", "http://gw:81/a2a/rpc", false},
		{"/a2a", "", "https://public.test/a2a/rpc", "https://lb.test/edge/a2a/rpc", true},
		{"/a2a", "", "http://localhost:8080/a2a", "http://gw:81/a2a/a2a", false},
		{"/a2a", "", "http://agent/a2a/rpc", "http://gw:81/a2a/a2a/rpc", false},
	} {
		x := p.NewExchange(pdktest.Request{Host: "gw:81", Path: c.route + cardPath, Header: forwarded})
		x.Request.Trusted = c.trusted
		x.Upstream.Host = "agent"
		x.Upstream.Port = 9000
		x.Upstream.Path = c.service + cardPath

		r := pdktest.Run(t, x, []*pdktest.Plugin{p}, respond(`{"url":"`+c.address+`"}`))
		if r.Body != `{"url":"`+c.want+`"}` {
			t.Errorf("%+v: got %s", c, r.Body)
		}
	}
}

func TestCardMembers(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: `{}`})
	const card = `{"additionalInterfaces":[null,{"url":"http://agent/a"},{"transport":"GRPC","url":"https://grpc"}],"n":9007199254740993,` +
		`"provider":{"url":"http://maker"},"signatures":[{}],"supportedInterfaces":[{"url":"http://agent/b"}]}`
	want := strings.NewReplacer("agent", "proxy.test", `"signatures":[{}],`, "").Replace(card)
	r := p.DoWith(rpc("agent/getAuthenticatedExtendedCard"), respond(`{"result":`+card+`}`))
	if r.Body != `{"result":`+want+`}` || r.Get("ETag") != "" || r.Get("Content-Length") != strconv.Itoa(len(r.Body)) {
		t.Errorf("got %v %s, want the card %s", r.Header, r.Body, want)
	}
	for body, path := range map[string]string{
		"<html>": cardPath, "null": cardPath, `{"url": "http://proxy.test/", "signatures": [{}]}`: cardPath, `{"url":"http://bank"}`: "/v1/card",
	} {
		r := p.DoWith(pdktest.Request{Path: path}, respond(body))
		if r.Body != body || r.Get("ETag") == "" {
			t.Errorf("got %v %s, want %s unchanged", r.Header, r.Body, body)
		}
	}
}

func TestStatistics(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: statistics})
	version := [2]string{versionHeader, "1.0"}

	for _, c := range []struct {
		request        pdktest.Request
		response, want string
	}{
		{rpc("message/send"), `{"id":7,"result":{"id":"t","contextId":"c","status":{"state":"input-required"}}}`, "message/send jsonrpc 7 t c input-required"},
		{rpc("SendMessage"), `{"id":7,"result":{"message":{"contextId":"c"}}}`, "message/send jsonrpc 7 c"},
		{rpc(`GetTask","Method":"CancelTask`), `{"result":{"id":"t","status":{"state":"new"},"artifacts":["cut`, "tasks/get jsonrpc 7 t unknown"},
		{rpc("Other", version), `{"id":7,"error":{"code":-32601}}`, "unknown jsonrpc 7 -32601"},
		{
			pdktest.Request{Method: "POST", Path: "/a/v1/tasks/t:cancel"},
			`{"id":"t","status":{"state":"TASK_STATE_CANCELED"}}`,
			"tasks/cancel rest t t canceled",
		},
		{pdktest.Request{Method: "DELETE", Path: "/v1/tasks/t/pushNotificationConfigs/p"}, "", "tasks/pushNotificationConfig/delete rest t"},
		{rpc("Other"), "{}", ""},
		{rpc(strings.Repeat("x", 1000), version), "{}", ""},
		{pdktest.Request{Path: "/tasks/t"}, "{}", ""},
	} {
		r := p.DoWith(c.request, respond(c.response))

		var got []string
		for field := range strings.FieldsSeq("method binding id task_id context_id task_state error") {
			if value, ok := logEntry(r)[field].(string); ok {
				got = append(got, value)
			}
		}

		if strings.Join(got, " ") != c.want || r.Body != c.response || r.Upstream.Body != c.request.Body {
			t.Errorf("%+v: logged %q, want %q; the bodies were %q and %q", c.request, got, c.want, r.Upstream.Body, r.Body)
		}
	}
}

func TestStreamWithAnEventBeyondTheBudget(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: `{"logging":{"log_statistics":true,"log_payloads":true,"max_payload_size":6}}`})
	stream := ": ping\n\ndata: \"" + strings.Repeat("x", 100<<10) + "\"\n\n" +
		"id: 1\r\ndata: {\"result\":{\"statusUpdate\":\r\ndata: {\"taskId\":\"t\",\"status\":{\"state\":\"TASK_STATE_AUTH_REQUIRED\"}}}}\r\n\r\n"
	request := rpc("SendStreamingMessage", [2]string{"Accept-Encoding", "gzip"})
	request.MemoryBudget = 64 << 10
	x := p.NewExchange(request)
	x.Trace.Begin(pdk.TraceRequest, 1, x.Start)
	r := pdktest.Run(t, x, []*pdktest.Plugin{p}, respond(stream))
	if r.Body != stream || r.Upstream.Has("Accept-Encoding") {
		t.Errorf("got %d of %d bytes, for the headers %v", len(r.Body), len(stream), r.Upstream.Header)
	}
	got := map[string]any{"payload": logEntry(r)["payload"]}
	for _, a := range x.Trace.Spans[1].Attributes {
		got[strings.TrimPrefix(a.Name, "kong.a2a.")] = a.Value
	}
	want := map[string]any{
		"operation": "message/stream", "protocol.version": "unknown", "rpc.system": "jsonrpc", "rpc.method": "message/stream",
		"task.id": "t", "task.state": "auth-required", "streaming": true, "sse_events_count": int64(2),
		"ttfb_latency": logEntry(r)["ttfb_latency"], "payload": map[string]any{"request": `{"json`, "response": ": ping"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestInvalidConfigs(t *testing.T) {
	for field, value := range map[string]string{"log_payloads": "true", "max_payload_size": "0"} {
		_, err := pdktest.TryBuild(t, pdktest.Options{Plugin: Plugin, Config: `{"logging":{"` + field + `":` + value + `}}`})
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v, want an error that names it", field, err)
		}
	}
}
