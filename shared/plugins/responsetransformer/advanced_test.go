package responsetransformer_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload/payloadtest"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/responsetransformer"
)

const (
	paths   = `"dots_in_keys":false,`
	allowID = `"allow":{"json":["id"]}`
)

func transformAdvanced(t *testing.T, fields string, r pdktest.Response) *pdktest.Result {
	t.Helper()
	r.Header = append(r.Header, [2]string{"Content-Type", "application/json"})
	p := pdktest.Build(t, pdktest.Options{Plugin: responsetransformer.Advanced, Config: "{" + fields + "}"})
	return p.DoWith(pdktest.Request{}, func(*pdk.Exchange) pdktest.Response { return r })
}

func TestAdvancedEditsJSON(t *testing.T) {
	for _, test := range []struct{ config, body, want string }{
		{`"remove":{"json":["a.b"]}`, `{"a":{"b":1},"a.b":2}`, `{"a":{}}`},
		{paths + `"remove":{"json":["a[*].b"]}`, ` { "a" : [ {"b":1,"c":1.50}, null, { } ] } `, `{"a":[{"c":1.50},null,{}]}`},
		{paths + `"remove":{"json":["[1]","[2]"]}`, `[1,2,3]`, `[3]`},
		{paths + `"replace":{"json":["a[2]:7","b.c:x"],"json_types":["number"]}`, `{"a":[1,2]}`, `{"a":[1,7]}`},
		{paths + `"add":{"json":["a.b:x","c.d:x","e[1].f:x","a.b.c:x"]}`, `{"a":{"b":1}}`, `{"a":{"b":1},"c":{"d":"x"}}`},
		{paths + `"add":{"json":["a.b:x"]}`, `{`, `{`},
		{paths + `"append":{"json":["[*].a:x"]}`, `[{"a":[ ]},{"a":[1]},{"a":"s"},{}]`, `[{"a":["x"]},{"a":[1,"x"]},{"a":["s","x"]},{"a":["x"]}]`},
		{paths + `"allow":{"json":["a[*].b","c.d"]}`, `{"a":[{"b":[1],"x":2},3],"c":"x","x":4}`, `{"a":[{"b":[1]}]}`},
		{allowID, secret, public},
		{allowID, ``, ``},
		{`"replace":{"body":"text"}`, secret, `text`},
		{`"replace":{"body":"{}"},"add":{"json":["a:b"]}`, secret, `{"a":"b"}`},
		{`"transform":{"functions":["return function(d) d.secret = nil return d end","return function(d) return {d} end"]}`, secret, "[" + public + "]"},
		{`"transform":{"functions":["return function(d) return not d end"]}`, `true`, `false`},
	} {
		r := transformAdvanced(t, test.config, encoded("gzip", payloadtest.Encode(t, "gzip", test.body)))
		if r.Status != 200 || r.Body != test.want || r.Get("Content-Encoding") != "" {
			t.Errorf("%s: got %d %v %s, want %s", test.config, r.Status, r.Header, r.Body, test.want)
		}
	}
}

func TestAdvancedFailsClosed(t *testing.T) {
	want502 := func(config string, response pdktest.Response) {
		r := transformAdvanced(t, config, response)
		if r.Status != 502 || strings.Contains(r.Body, "hunter2") {
			t.Errorf("%s on %.60q: got %d %.60s, want 502", config, response.Body, r.Status, r.Body)
		}
	}
	for _, response := range []pdktest.Response{
		encoded("compress", secret),
		encoded("gzip", secret),
		{Body: secret[:25]},
		{Body: "[" + secret + strings.Repeat(" ", responsetransformer.MaxBody) + "]"},
		{Status: 206, Header: [][2]string{{"Content-Range", "bytes 10-18/45"}}, Body: `"hunter2"`},
	} {
		want502(allowID, response)
		want502(paths+`"remove":{"json":["[*].secret"],"if_status":["200"]}`, response)
		want502(`"transform":{"functions":["return function() return {} end"]}`, response)
	}
	want502(allowID, pdktest.Response{Body: "[" + secret + "]"})
	for _, code := range []string{"return 1", "return function() end", "return function() error('x') end", "return function(d) d.d = d return d end"} {
		want502(`"transform":{"functions":["`+code+`"]}`, pdktest.Response{Body: secret})
	}
}

func TestAdvancedIfStatus(t *testing.T) {
	const config = `"remove":{"json":["secret"],"if_status":["200-299"]},"replace":{"body":"sorry","if_status":["500"]},
		"transform":{"functions":["return function() return 1 end"],"if_status":["400"]}`
	for status, want := range map[int]string{201: public, 400: "1", 404: secret, 500: "sorry", 999: secret} {
		r := transformAdvanced(t, config, pdktest.Response{Status: status, Body: secret})
		if streamed := r.Exchange.Response.Body != nil; r.Body != want || streamed != (want == secret) {
			t.Errorf("%d: got %s (streamed: %t), want %s", status, r.Body, streamed, want)
		}
	}
}

func TestAdvancedRemovesHeaderValues(t *testing.T) {
	r := transformAdvanced(t, `"remove":{"headers":["Content-Type","A:1","Set-Cookie:/^id=/"]}`, pdktest.Response{
		Header: [][2]string{{"A", "1, 12, 3"}, {"Set-Cookie", "id=1; Expires=Mon, 1 Jan"}, {"Set-Cookie", "b=2"}},
	})
	if want := [][2]string{{"A", "12, 3"}, {"Set-Cookie", "b=2"}}; !slices.Equal(r.Header, want) {
		t.Errorf("got %v, want %v", r.Header, want)
	}
}

func TestAdvancedRefusesByName(t *testing.T) {
	for name, config := range map[string]string{
		"if_status":  `"add":{"if_status":["2xx"]}`,
		"json_types": `"replace":{"json":["a:b"],"json_types":["number"]}`,
		"allow":      paths + `"allow":{"json":["a..b"]}`,
		"headers":    `"remove":{"headers":["a:/(/"]}`,
		"functions":  `"transform":{"functions":["return ("]}`,
		"json":       `"transform":{"json":["a"]}`,
	} {
		_, err := pdktest.TryBuild(t, pdktest.Options{Plugin: responsetransformer.Advanced, Config: "{" + config + "}"})
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v, want an error that names %s", config, err, name)
		}
	}
}

func TestAdvancedRemovesListedHeaderValues(t *testing.T) {
	response := pdktest.Response{Header: [][2]string{{"A", "1,2"}, {"B", "2, 12, 1"}, {"Set-Cookie", "c=1,2"}, {"Set-Cookie", "c=1"}}}
	r := transformAdvanced(t, `"remove":{"headers":["A:1,2","B:1, 2","Set-Cookie:c=1,2"]}`, response)
	if r.Get("A") != "" || r.Get("B") != "12" || r.Get("Set-Cookie") != "c=1" {
		t.Errorf("got %v, want only B: 12 and Set-Cookie: c=1", r.Header)
	}
}
