package authserver_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/opa"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func buildOPA(t *testing.T, url, more string) *pdktest.Plugin {
	t.Helper()
	config := fmt.Sprintf(`{"opa_host":"127.0.0.1","opa_port":%s,"opa_path":"/v1/data/app/allow"%s}`, strings.TrimPrefix(url, "http://127.0.0.1:"), more)
	return pdktest.Build(t, pdktest.Options{Plugin: opa.Plugin, Config: config, Route: &entity.Route{Name: "r"}, Service: &entity.Service{Name: "s"}})
}

func TestOPAPluginResults(t *testing.T) {
	// A result is the status, the upstream's X-User, the client's X-User and the body.
	for result, want := range map[string]string{
		`true`:             "200|client||",
		`false`:            `403|||{"message":"unauthorized"}`,
		`null`:             "500",
		`{"allow":"true"}`: "500",
		`{"allow":true,"headers":{"x-user":12345678901}}`:                           "200|12345678901||",
		`{"allow":true,"headers":{"x-user":[]}}`:                                    "200|||",
		`{"allow":true,"headers":{"x-user":"a\nb"}}`:                                "500",
		`{"allow":true,"headers":{"content-length":1}}`:                             "500",
		`{"allow":false,"status":418,"headers":{"x-user":["a"]},"message":{"b":1}}`: `418||a|{"message":{"b":1}}`,
	} {
		server := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"result":`+result+`}`) })
		r := buildOPA(t, server, "").Do(pdktest.Request{Header: [][2]string{{"X-User", "client"}}})
		got := fmt.Sprintf("%d|%s|%s|%s", r.Status, r.Upstream.Get("X-User"), r.Get("X-User"), r.Body)
		if !strings.HasPrefix(got, want) || r.Called != (r.Status == 200) {
			t.Errorf("%s: got %s, want %s", result, got, want)
		}
		if result == "true" && !r.Exchange.CallerUnknown() {
			t.Error("caches may share the response of a caller whom the policy did not name")
		}
	}
}

func TestOPAPluginInput(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()

	server := startPeer(t, "opa", "policy.rego", `package app
default allow := false
allow if {
	r := input.request.http
	[r.method, r.host, r.path, r.headers.host, r.tls] == ["POST", "proxy.test", "/7", "proxy.test", {}]
	r.querystring == {"a": "1", "b": ["2", "3"], "c": true}
	r.uri_captures == {"named": {"id": "7"}, "unnamed": ["7"]}
	r.parsed_body.n == 1
	r.body_size == count(r.body)
	[input.route.name, input.service.name, input.consumer.username, input.client_ip] == ["r", "s", "alice", "127.0.0.1"]
}
`, "run --server --skip-version-check --addr=$ADDRESS $FILE")

	const everything = `,"include_route_in_opa_input":true,"include_service_in_opa_input":true,"include_consumer_in_opa_input":true,
		"include_body_in_opa_input":true,"include_parsed_json_body_in_opa_input":true,"include_uri_captures_in_opa_input":true`
	for _, c := range []struct {
		config, body string
		status       int
	}{
		{everything, `{"n":1}`, 200},
		{everything, `{"n":2}`, 403},
		{everything, `{"n":2,"n":1}`, 400},
		{"", `{"n":1}`, 403},
	} {
		p := buildOPA(t, server, c.config)
		x := p.NewExchange(pdktest.Request{
			Method: "POST",
			Path:   "/7?a=1&b=2&b=3&c",
			Body:   c.body,
			Header: [][2]string{{"Content-Type", "application/json; charset=utf-8"}},
		})
		x.Consumer = &entity.Consumer{Username: "alice"}
		x.Captures = pdk.Captures{Names: []string{"", "id"}, Values: []string{"/7", "7"}}

		r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
		if r.Status != c.status || (r.Called && r.Upstream.Body != c.body) {
			t.Errorf("%+v: got %d %s, upstream %v", c, r.Status, r.Body, r.Upstream)
		}
	}
}
