package proxy_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Serverless functions see the client's method and query before routing, and on a route without a
// service.
func TestArgumentsWithoutService(t *testing.T) {
	g := newGateway(t, nil)
	for phase, path := range map[string]string{"rewrite": "/?a=1&b", "access": "/?a=1&b"} {
		source := "local a = ngx.req.get_uri_args() kong.response.exit(200, ngx.req.get_method() .. tostring(a.a) .. tostring(a.b) .. tostring(ngx.var.args) .. tostring(ngx.var.arg_a) .. kong.request.get_raw_query())"
		g.serve(
			g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}}),
			g.change("plugins", schema.Object{
				"id":     "00000000-0000-4000-8000-000000000001",
				"name":   "pre-function",
				"config": schema.Object{phase: []any{source}},
			}),
		)
		if r := g.do("GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n"); r.body != "GET1truea=1&b1a=1&b" {
			t.Errorf("in %s: %s %s", phase, r.Status, r.body)
		}
	}
}
