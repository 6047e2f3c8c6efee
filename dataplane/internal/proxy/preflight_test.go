package proxy_test

import (
	"net/http"
	"testing"
)

func TestPreflightOfARouteWithoutOptions(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	url := testServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })

	const preflight = "Origin: https://a.test\r\nAccess-Control-Request-Method: "
	const cors = `"name":"cors"`
	for _, c := range []struct {
		name, plugin, headers string
		hasOtherRoute         bool
		want                  int
	}{
		{"cors responds", cors, preflight + "PUT", false, 200},
		{"a method that the route lacks", cors, preflight + "DELETE", false, 404},
		{"no preflight", cors, "Access-Control-Request-Method: PUT", false, 404},
		{"no cors", `"name":"correlation-id"`, preflight + "PUT", false, 404},
		{"cors passes it on", cors + `,"config":{"preflight_continue":true}`, preflight + "PUT", false, 404},
		{"a condition is not met", cors + `,"condition":"http.method != \"OPTIONS\""`, preflight + "PUT", false, 404},
		{"another route takes it", cors, preflight + "PUT", true, http.StatusTeapot},
	} {
		g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/a"],"methods":["GET","PUT"],"service":1`),
			g.put("plugins", 1, `%s,"route":1`, c.plugin), g.put("plugins", 2, `%s,"route":1`, page))
		if c.hasOtherRoute {
			g.apply(g.put("routes", 2, `"paths":["/"],"service":1`))
		}

		r := g.do("OPTIONS /a HTTP/1.1\r\nHost: a\r\n" + c.headers + "\r\n\r\n")
		allows := r.Header.Get("Access-Control-Allow-Methods") != ""
		if r.StatusCode != c.want || allows != (c.want == http.StatusOK) {
			t.Errorf("%s: got %d %v, want %d", c.name, r.StatusCode, r.Header, c.want)
		}
	}
}
