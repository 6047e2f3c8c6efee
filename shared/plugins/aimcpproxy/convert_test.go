package aimcpproxy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func buildConversion(t *testing.T, tool string, api http.HandlerFunc) (*pdktest.Plugin, error) {
	t.Helper()
	return pdktest.TryBuild(t, pdktest.Options{
		Plugin: Plugin, Config: `{"mode":"conversion-listener","server":null,"tools":[{"description":"d",` + tool + `}]}`,
		Route: &entity.Route{ID: "r", Name: "api", Paths: []string{"/api"}}, OwnRoutes: api,
	})
}

func TestArgumentsStayData(t *testing.T) {
	const (
		path  = `"path":"./u/{id}","parameters":[{"name":"id","in":"path"}]`
		query = `"query":{"key":["k"]},"parameters":[{"name":"q","in":"query","default":1},{"name":"key","in":"query"},{"name":"f","in":"query","style":"deepObject"}]`
		typed = `"method":"PUT","parameters":[{"name":"n","in":"query","type":"integer","maximum":9},{"name":"s","in":"query","type":"string"}],
			"request_body":{"content":{"application/json":{"schema":{"anyOf":[{"type":"object"},{"type":"null"}]}}}}`
		head = `"parameters":[{"name":"X-A","in":"header","type":"string"},{"name":"c","in":"cookie"}]`
	)
	echo := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, r.Method+" "+r.URL.String()+" "+r.Header.Get("X-Http-Method-Override")+r.Header.Get("X-A")+r.Header.Get("Cookie")+string(body))
	}

	for _, c := range []struct{ tool, arguments, want string }{ // "" is a refusal
		{path, `{"path_id":"a b?#{id}"}`, "GET /api/u/a%20b%3F%23%7Bid%7D "},
		{path, `{"path_id":9007199254740993}`, "GET /api/u/9007199254740993 "},
		{path, `{"path_id":"..;x"}`, ""},
		{path, `{"path_id":"%2e%2e"}`, ""},
		{path, `{"path_id":"a/b"}`, ""},
		{path, `{"path_id":[]}`, ""},
		{path, `null`, ""},
		{`"path":"{id}","parameters":[{"name":"id","in":"path","x-mcp-argument":"order"}]`, `{"order":7}`, "GET /api/7 "},
		{path, `{"path_id":[10.0,10.50,1.0e10,"1.0"]}`, "GET /api/u/10,10.50,1.0e10,1.0 "},
		{typed, `{"query_n":"8","query_s":"1.0","body":"{\"a\":1}"}`, `PUT /api?n=8&s=1.0 {"a":1}`},
		{typed, `{"query_n":"10"}`, ""},
		{typed, `{"body":"{\"a\":1,\"a\":2}"}`, ""},
		{query, `{"query_q":null}`, "GET /api?key=k&q=1 "},
		{query, `{"query_q":["a&key=x",true],"query_f":{"a":1}}`, "GET /api?f%5Ba%5D=1&key=k&q=a%26key%3Dx&q=true "},
		{query, `{"query_f":{"a":{"b":[1]},"c":[{"d":2}]}}`, "GET /api?f%5Ba%5D%5Bb%5D%5B%5D=1&f%5Bc%5D%5B0%5D%5Bd%5D=2&key=k&q=1 "},
		{query, `{"query_f":{"a":[1,2]}}`, "GET /api?f%5Ba%5D=1&f%5Ba%5D=2&key=k&q=1 "},
		{query, `{"query_f":{"a][b":1}}`, ""},
		{query, `{"query_f":{"` + strings.Repeat("x", maxRequestHead/2) + `":[1,2]}}`, ""},
		{query, `{"query_key":"x"}`, ""},
		{query, `{"query_q":{"admin":true}}`, ""},
		{query, `{"query_q":"` + strings.Repeat("x", maxRequestHead) + `"}`, ""},
		{head, `{"header_X-A":"a","cookie_c":"b"}`, "GET /api ac=b"},
		{head, `{"header_X-A":"a\r\nB: c"}`, ""},
		{head, `{"header_X-A":1}`, ""},
		{head, `{"cookie_c":"a; b=c"}`, ""},
		{
			`"method":"PUT","request_body":{"content":{"application/json":{"schema":{"items":{"type":"number","nullable":true}}}}}`,
			`{"body":[1.10,null]}`, "PUT /api [1.10,null]",
		},
		{`"method":"POST","request_body":{"content":{"` + formType + `":{}}}`, `{"body":{"a":[1,"&"]}}`, "POST /api a=1&a=%26"},
	} {
		p, err := buildConversion(t, c.tool, echo)
		if err != nil {
			t.Fatal(err)
		}

		r := p.Do(post(callBody("api-1", c.arguments), [2]string{"X-HTTP-Method-Override", "DELETE"}))
		ok := gjson.Get(r.Body, "result.content.0.text").Str == c.want
		if c.want == "" {
			ok = gjson.Get(r.Body, "result.isError").Bool()
		}
		if !ok {
			t.Errorf("%.80s: got %.300s, want %q", c.arguments, r.Body, c.want)
		}
	}
}

func TestResponsesBecomeResults(t *testing.T) {
	const structured = `"responses":{"404":{},"200":{"content":{"application/json":{"schema":{"type":"object","required":["a"]}}}}}`
	for _, c := range []struct{ tool, body, want string }{
		{structured, `{"a":1}`, `"structuredContent":{"a":1}`},
		{structured, `{}`, `"isError":true`},
		{`"path":"/"`, "GIF89a", `"type":"image"`},
		{`"path":"/"`, "\x00\xff", `"blob":"AP8="`},
	} {
		p, err := buildConversion(t, c.tool, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, c.body) })
		if err != nil {
			t.Fatal(err)
		}
		if r := p.Do(post(callBody("api-1", "{}"))); !strings.Contains(r.Body, c.want) {
			t.Errorf("%q: got %s, want %s", c.body, r.Body, c.want)
		}
	}
}

func TestInvalidTools(t *testing.T) {
	for tool, want := range map[string]string{
		`"path":"/{id}"`: "{id} in the path is not declared",
		`"name":"a"},{"name":"a","description":"d"`:                        "another tool",
		`"parameters":{"name":"a"}`:                                        "wrong JSON type",
		`"parameters":[{"name":"a","in":"path","style":"matrix"}]`:         "matrix",
		`"parameters":[{"name":"a","in":"query","schema":{"$ref":"#/x"}}]`: "#/x",
		`"request_body":{"content":{"text/xml":{}}}`:                       "must have JSON",
		`"answer_path":"a"`:                                                "needs events",
		`"events":true,"answer_path":"{a}"`:                                "cannot have parameters",
		`"parameters":[{"name":"a","in":"query","x-mcp-argument":"body"}]`: "other than body",
	} {
		if _, err := buildConversion(t, tool, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", tool, err, want)
		}
	}
}
