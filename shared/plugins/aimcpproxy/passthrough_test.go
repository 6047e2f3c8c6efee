package aimcpproxy

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/prometheus"
)

const (
	listBody = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
	dropRule = `"tools":[{"name":"drop","description":"d","acl":{"allow":["admins"]}}]`
)

func callBody(tool, arguments string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":%q,"arguments":%s}}`, tool, arguments)
}

func post(body string, header ...[2]string) pdktest.Request {
	return pdktest.Request{Method: "POST", Body: body, Header: append(header, [2]string{"Content-Type", "application/json"})}
}

func buildPassthrough(t testing.TB, fields string) *pdktest.Plugin {
	t.Helper()
	return pdktest.Build(t, pdktest.Options{Plugin: Plugin, Route: &entity.Route{ID: "r"}, Config: `{"mode":"passthrough-listener",` + fields + `}`})
}

func respondWith(contentType, body string) func(*pdk.Exchange) pdktest.Response {
	return func(*pdk.Exchange) pdktest.Response {
		return pdktest.Response{Status: 200, Header: [][2]string{{"Content-Type", contentType}}, Body: body}
	}
}

func TestRefusedRequestsReachNoServer(t *testing.T) {
	p := buildPassthrough(t, dropRule+`,"max_request_body_size":200`)
	read := callBody("read", "{}")

	for want, requests := range map[string][]pdktest.Request{
		"200 0": {
			post(read), post(read, [2]string{"Mcp-Name", "=?base64?cmVhZA==?="}), post(`{"jsonrpc":"2.0","id":1,"result":{}}`),
			{Method: "GET"},
			{Method: "DELETE"},
		},
		"403 403":    {post(callBody("drop", "{}")), post(callBody("DROP", "{}"))},
		"400 -32700": {post(""), post(read + read), post(callBody("read", `{},"name":"drop"`)), post(callBody("read", "\"\xff\""))},
		"400 -32602": {post(callBody("read", `{},"Name":"drop"`)), post(callBody("read", `{},"name\u0000":"drop"`)), post(callBody("drop ", "{}"))},
		"400 -32020": {post(read, [2]string{"Mcp-Name", "drop"}), post(listBody, [2]string{"Mcp-Method", "tools/call"})},
		"400 -32600": {
			post("[" + read + "]"), post(strings.Replace(read, "call", "Call", 1)), post(strings.Replace(read, `"id":1,`, "", 1)),
			{Method: "PUT", Body: read},
		},
		"413 -32600": {post(read + strings.Repeat(" ", 200))},
		"415 -32600": {
			post(read, [2]string{"Content-Encoding", "br"}),
			{Method: "POST", Body: read, Header: [][2]string{{"Content-Type", "application/json; charset=utf-7"}}},
		},
	} {
		for _, q := range requests {
			r := p.Do(q)
			got := fmt.Sprint(r.Status, gjson.Get(r.Body, "error.code").Int())
			if got != want || r.Called != (r.Status == 200) {
				t.Errorf("%+v: got %s, proxied %t, want %s", q, got, r.Called, want)
			}
		}
	}
}

func TestSubjects(t *testing.T) {
	const (
		claims = `{"scope":"read admins","a.b":{"roles":["x","admins"]},"name":"not admins"}`
		claim  = `,"acl_attribute_type":"oauth_access_token","access_token_claim_field":`
		groups = `,"include_consumer_groups":true`
	)
	for fields, want := range map[string]int{
		dropRule:          403,
		dropRule + groups: 200,
		dropRule + groups + `,"default_acl":[{"deny":["alice"]}]`:                           200,
		`"default_acl":[{"allow":["alice"]},{"deny":["admins"]}]` + groups:                  403,
		`"default_acl":[{"allow":["c"]}],"consumer_identifier":"custom_id"`:                 200,
		`"default_acl":[{"allow":["c"]}]`:                                                   403,
		`"default_acl":[{"deny":["c"]}]`:                                                    403,
		`"default_acl":[{"deny":["admins"]}]`:                                               403,
		`"default_acl":[{"deny":["alice"]}],"consumer_identifier":"custom_id"`:              403,
		`"default_acl":[{"deny":["bob"]}]`:                                                  200,
		`"default_acl":[{"allow":[]}],"tools":[{"name":"drop","description":"d","acl":{}}]`: 403,
		dropRule + claim + `"scope"`:                                                        200,
		dropRule + claim + `".[\"a.b\"].roles"`:                                             200,
		dropRule + claim + `"name"`:                                                         403,
		`"default_acl":[{"deny":["x"]}]` + claim + `"missing"`:                              403,
	} {
		p := buildPassthrough(t, fields)
		for _, credential := range []pdk.Credential{{Entity: idp.Claims(claims)}, {Token: "h." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".s"}} {
			x := p.NewExchange(post(callBody("drop", "{}")))
			x.Authenticate(&entity.Consumer{Username: "alice", CustomID: "c"}, credential)
			x.ConsumerGroups = []*entity.ConsumerGroup{{Name: "admins"}}
			if r := pdktest.Run(t, x, []*pdktest.Plugin{p}, respondWith("application/json", "{}")); r.Status != want {
				t.Errorf("%s: status %d, want %d", fields, r.Status, want)
			}
		}
	}
}

func TestListsAreFiltered(t *testing.T) {
	const (
		head = `{"id":9007199254740993,"result":{"tools":[{"name":"drop"},`
		tail = ` {"name":"read","x":[]}],"cacheScope":"public","nextCursor":"c"}}`
		want = `{"id":9007199254740993,"result":{"tools":[{"name":"read","x":[]}],"cacheScope":"private","nextCursor":"c"}}`
	)
	p := buildPassthrough(t, dropRule)

	for _, c := range []struct{ contentType, body, want string }{
		{"application/json", head + tail + "\n", want},
		{"application/json", "[" + head + tail + "]", "[" + want + "]"},
		{eventStreamType, ": ping\r\n\r\nid: 1\r\ndata:" + head + "\r\ndata:" + tail + "\r\n\r\n", ": ping\r\n\r\nid: 1\ndata: " + want + "\n\n"},
		{eventStreamType, "\uFEFFdata: " + head + tail + "\r\rdata: /x\n\n", "data: " + want + "\n\ndata: /x\n\n"},
	} {
		for _, q := range []pdktest.Request{post(listBody), {Method: "GET"}} {
			if r := p.DoWith(q, respondWith(c.contentType, c.body)); r.Body != c.want {
				t.Errorf("%s %q: got %q, want %q", q.Method, c.body, r.Body, c.want)
			}
		}
	}

	x := p.NewExchange(post(listBody))
	x.Response = pdk.Response{Status: 200, Buffered: []byte(head)}
	if err := errors.Join(p.Phases.Access(x), p.Phases.HeaderFilter(x)); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(x.Response.Body); err == nil || len(got) > 0 {
		t.Errorf("a truncated list became %q, %v, want only an error", got, err)
	}

	q := post(listBody)
	q.MemoryBudget = 1 << 20
	if r := p.DoWith(q, respondWith("application/json", head+strings.Repeat(" ", 1<<20)+tail)); !r.Aborted {
		t.Errorf("a list beyond the budget got status %d, want an abort", r.Status)
	}
}

func TestFramesOfASlowStream(t *testing.T) {
	frames := newFrameScanner(new(pdk.Exchange), iotest.OneByteReader(strings.NewReader("a\r\nb\r\n\r\nc\n\n0123456789")), eventStreamType, 8)
	var got []string
	for frames.Scan() {
		got = append(got, frames.Text())
	}
	if diff := cmp.Diff([]string{"a\r\nb\r\n\r", "\n", "c\n\n", "01234567", "89"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestLogsAndMetrics(t *testing.T) {
	p := buildPassthrough(t, dropRule+`,"logging":{"log_statistics":true,"log_payloads":true,"log_audits":true}`)
	metrics := pdktest.Build(t, pdktest.Options{Plugin: prometheus.Plugin, Config: `{"ai_metrics":true}`})
	call := func(tool, stream string) *pdktest.Result {
		return pdktest.Run(t, p.NewExchange(post(callBody(tool, "{}"))), []*pdktest.Plugin{p, metrics}, respondWith(eventStreamType, stream))
	}
	const failed = "data: {\"error\":{\"code\":-32602,\"message\":\"bad\"}}\n\n"
	got := fmt.Sprint(call("read", failed).Exchange.LogEdits(), call("drop", "").Exchange.LogEdits())
	for i := range 70 {
		call(fmt.Sprint("unknown", i), failed)
	}
	large := `data: {"result":"` + strings.Repeat("x", 2*maxLogged) + "\"}\n\n"
	if r := call("large", large); r.Body != large {
		t.Errorf("got %d bytes of a large response, want %d", len(r.Body), len(large))
	}
	got += string(prometheus.Plugin.Metrics(metrics.Env, nil))
	for _, want := range []string{
		"error:bad", `response:{"error"`, "action:deny", "primitive_name:drop scope:primitive", `tool_name="drop",type="Forbidden"} 1`,
		`method="tools/call",tool_name="large",le="+Inf"} 1`, `method="other",tool_name="",type="Invalid params"} 8`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the logs and metrics lack %s", want)
		}
	}
}
