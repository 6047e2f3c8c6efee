package requesttransformer_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/prefunction"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttransformer"
)

func TestAccess(t *testing.T) {
	form, json := [2]string{"Content-Type", "application/x-www-form-urlencoded"}, [2]string{"Content-Type", "application/json"}

	for _, test := range []struct {
		name, config string
		request      pdktest.Request
		url          string
		header       []string // headers that the upstream must receive
		without      string   // a header that it must not receive
		body         string
	}{
		{
			"headers",
			`{"remove":{"headers":["x-rm"]},"rename":{"headers":["x-old:x-new"]},"replace":{"headers":["x-rep:R","x-none:R"]},"add":{"headers":["x-add:A","x-rep:no"]},"append":{"headers":["x-app:2"]}}`,
			pdktest.Request{Header: [][2]string{{"X-Rm", "1"}, {"X-Old", "o"}, {"X-Rep", "r"}, {"X-App", "1"}}},
			"/",
			[]string{"x-new: o", "X-Rep: R", "x-add: A", "X-App: 1", "x-app: 2"},
			"x-rm", "",
		},
		{
			"query",
			`{"remove":{"querystring":["rm"]},"rename":{"querystring":["o:n"]},"replace":{"querystring":["r:R","none:R"]},"add":{"querystring":["a:1","r:no"]},"append":{"querystring":["p:2"]}}`,
			pdktest.Request{Path: "/x?rm=1&o=a%20b&r=1&r=2&p=1&flag"},
			"/x?n=a%20b&r=R&p=1&flag&a=1&p=2", nil, "", "",
		},
		{
			"a name that is taken", `{"rename":{"querystring":["o:n","same:same","none:a"]}}`,
			pdktest.Request{Path: "/x?n=1&o=2&n=3&same=4&a=5"},
			"/x?n=2&same=4&a=5", nil, "", "",
		},
		{"query of its own", `{"add":{"querystring":["a:b c"]}}`, pdktest.Request{Path: "/x"}, "/x?a=b%20c", nil, "", ""},
		{"nothing left of the query", `{"remove":{"querystring":["a"]}}`, pdktest.Request{Path: "/x?a=1"}, "/x", nil, "", ""},
		{
			"form", `{"remove":{"body":["rm"]},"rename":{"body":["o:n"]},"replace":{"body":["r:R"]},"add":{"body":["a:1"]},"append":{"body":["p:2"]}}`,
			pdktest.Request{Method: "POST", Header: [][2]string{form}, Body: "rm=1&o=2&r=3&p=1"},
			"/", nil, "", "n=2&r=R&p=1&a=1&p=2",
		},
		{
			"JSON", `{"remove":{"body":["rm"]},"replace":{"body":["r:R"]},"add":{"body":["a:1"]}}`,
			pdktest.Request{Method: "POST", Header: [][2]string{json}, Body: `{"rm":1,"r":2,"k":[1.0]}`},
			"/", nil, "", `{"r":"R","k":[1.0],"a":"1"}`,
		},
		{
			"entries without a value, and with more colons",
			`{"remove":{"headers":["x-rm:1"]},"replace":{"headers":["x-rep:"]},"add":{"headers":["x-add:"]},"append":{"headers":["x-app::a:b"]}}`,
			pdktest.Request{Header: [][2]string{{"X-Rm", "1"}, {"X-Rep", "r"}}},
			"/",
			[]string{"X-Rep: r", "x-app: a:b"},
			"x-rm", "",
		},
		{
			"parts are not appended to", `{"append":{"body":["p:2"]}}`,
			pdktest.Request{
				Method: "POST",
				Header: [][2]string{{"Content-Type", "multipart/form-data; boundary=b"}},
				Body:   "--b\r\nContent-Disposition: form-data; name=\"p\"\r\n\r\n1\r\n--b--\r\n",
			},
			"/", nil, "", "--b\r\nContent-Disposition: form-data; name=\"p\"\r\n\r\n1\r\n--b--\r\n",
		},
		{"a body of another kind", `{"add":{"body":["a:1"]}}`, pdktest.Request{Method: "POST", Body: "x"}, "/", nil, "", "x"},
		{
			"templates", `{"add":{"headers":["x-t:$(headers['x-in'] or 'none')-$(headers.missing or query_params.q)-$(\"a\" .. 7)"]}}`,
			pdktest.Request{Path: "/?q=z%2Fy", Header: [][2]string{{"X-In", "i"}}},
			"/?q=z%2Fy",
			[]string{"x-t: i-z/y-a7"},
			"", "",
		},
		{
			"templates see what came", `{"remove":{"headers":["x-in"]},"add":{"headers":["x-t:$(headers.x_in)"]}}`,
			pdktest.Request{Header: [][2]string{{"X-In", "i"}}},
			"/",
			[]string{"x-t: i"},
			"x-in", "",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: test.config})
			r := p.Do(test.request)
			if r.Err != nil || r.Upstream.URL != test.url {
				t.Errorf("the upstream gets %q, want %q, %v", r.Upstream.URL, test.url, r.Err)
			}

			var lines []string
			for _, l := range r.Upstream.Header {
				lines = append(lines, strings.ToLower(l[0])+": "+l[1])
			}
			for _, want := range test.header {
				name, value, _ := strings.Cut(want, ": ")
				if !slices.Contains(lines, strings.ToLower(name)+": "+value) {
					t.Errorf("the upstream does not get %q but %q", want, lines)
				}
			}

			if test.without != "" && r.Upstream.Has(test.without) {
				t.Errorf("the upstream gets %s", test.without)
			}
			if test.body != "" && r.Upstream.Body != test.body {
				t.Errorf("the upstream gets the body %q, want %q", r.Upstream.Body, test.body)
			}
		})
	}
}

func TestPathAndMethod(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{
		Plugin: requesttransformer.Plugin,
		Config: `{"http_method":"PUT","replace":{"uri":"/new/$(uri_captures.id)/$(uri_captures[1])/a b"}}`,
	})
	x := p.NewExchange(pdktest.Request{Path: "/old"})
	x.Captures = pdk.Captures{Names: []string{"", "id"}, Values: []string{"/old/7", "7"}}
	r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
	if r.Upstream.URL != "/new/7/7/a%20b" || x.Upstream.Method != "PUT" {
		t.Errorf("the upstream gets %s %q", x.Upstream.Method, r.Upstream.URL)
	}
}

func TestInvalidTemplates(t *testing.T) {
	for _, bad := range []string{"$(", "$(headers.)", "$(headers['x)", "$('a' 'b')", "$(uri_captures user)", "$(shared.x = 1)", "$(headers.x"} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{
			Plugin: requesttransformer.Plugin,
			Config: `{"add":{"headers":["x:` + strings.ReplaceAll(bad, `"`, `\"`) + `"]}}`,
		}); err == nil {
			t.Errorf("%s is taken", bad)
		}
	}
}

// Expressions other than simple lookups run in Lua and see the unedited request.
func TestTemplatesInLua(t *testing.T) {
	node := pdktest.NewNode(t)
	before := pdktest.Build(t, pdktest.Options{Plugin: prefunction.Plugin, Config: `{"access":["kong.ctx.shared.version = '1.2.3'"]}`, Node: node})

	for template, want := range map[string]string{
		`$(type(headers['X-Foo']) == 'table' and headers['X-Foo'][1] .. '-first' or headers['X-Foo'])`: "1-first",
		`a$(2 * uri_captures.id)b$(uri_captures[0])`:                                                   "a14b/old/7",
		`$(shared.version or 'none')`:                                                                  "1.2.3",
		`$(uri_captures[2] or 'none')$(uri_captures[3] or 'none')$(uri_captures[2] and 1 or 2)`:        "none2",
		`$(shared.nothing)`: "",
		`$(headers.u or "CORP\guest") $("C:\" .. 'a\\b') $(headers.x-u or "CORP\\guest")`: `CORP\guest C:\a\\b CORP\guest`,
		`$((consumer.username or 'nobody') .. '\45')$('\65')`:                             "nobody-A",
		`$(string.sub(query_params.user, 1, 3))-$(query_params.user)`:                     "bob-bobby",
		`$(#headers['x-rm'])`: "4",
	} {
		config, err := json.Marshal(map[string]any{
			"remove": map[string]any{"headers": []string{"x-rm"}},
			"add":    map[string]any{"headers": []string{"x-out:" + template}},
		})
		if err != nil {
			t.Fatal(err)
		}
		p := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: string(config), Node: node})

		x := p.NewExchange(pdktest.Request{Path: "/old?user=bobby", Header: [][2]string{{"X-Foo", "1"}, {"X-Foo", "2"}, {"X-Rm", "gone"}}})
		x.Captures = pdk.Captures{Names: []string{"", "id", "", ""}, Values: []string{"/old/7", "7", "", ""}, Absent: 1 << 2}
		r := pdktest.Run(t, x, []*pdktest.Plugin{before, p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
		if got := r.Upstream.Get("X-Out"); got != want || r.Err != nil {
			t.Errorf("%s: got %q, want %q, %v", template, got, want, r.Err)
		}
	}

	p := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: `{"replace":{"uri":"/$(10 * uri_captures.none)"}}`})
	if r := p.Do(pdktest.Request{}); r.Err == nil {
		t.Errorf("a template that fails: %d", r.Status)
	}
}

func TestInvalidEntries(t *testing.T) {
	for config, want := range map[string]string{
		`{"add":{"headers":["x,y:1"]}}`:      "'x,y' is not a valid header",
		`{"remove":{"headers":["x y"]}}`:     "'x y' is not a valid header",
		`{"rename":{"headers":["x:y z"]}}`:   "'y z' is not a valid header",
		`{"rename":{"headers":["x"]}}`:       "invalid value: x",
		`{"add":{"querystring":["q:"]}}`:     "key 'q' has no value",
		`{"replace":{"body":["b"]}}`:         "key 'b' has no value",
		`{"add":{"body":["b:$(a user)"]}}`:   "is not in supported format",
		`{"append":{"querystring":[":::"]}}`: "has no value",
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: config}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", config, err, want)
		}
	}
}

func TestBodiesAndMethods(t *testing.T) {
	form, json := [2]string{"Content-Type", "application/x-www-form-urlencoded"}, [2]string{"Content-Type", "application/json"}

	for _, test := range []struct {
		name, config string
		request      pdktest.Request
		url, body    string
	}{
		{
			"a form becomes a query", `{"http_method":"GET"}`,
			pdktest.Request{Method: "POST", Path: "/?a=1", Header: [][2]string{form}, Body: "b=%20x&c"},
			"/?a=1&b=%20x&c", "b=%20x&c",
		},
		{"another method", `{"http_method":"PUT"}`, pdktest.Request{Method: "POST", Header: [][2]string{form}, Body: "b=1"}, "/", "b=1"},
		{"no form", `{"http_method":"HEAD"}`, pdktest.Request{Method: "POST", Header: [][2]string{json}, Body: `{"b":1}`}, "/", `{"b":1}`},
		{
			"append to what is not there", `{"append":{"body":["p:2"]}}`,
			pdktest.Request{Method: "POST", Header: [][2]string{json}, Body: `{"a":1}`},
			"/", `{"a":1,"p":["2"]}`,
		},
		{
			"append to a string", `{"append":{"body":["a:2"]}}`,
			pdktest.Request{Method: "POST", Header: [][2]string{json}, Body: `{"a":"1"}`},
			"/", `{"a":["1","2"]}`,
		},
		{"add to no body", `{"add":{"body":["p:2"]}}`, pdktest.Request{Method: "POST", Header: [][2]string{json}}, "/", `{"p":"2"}`},
		{"nothing to do without a body", `{"remove":{"body":["p"]}}`, pdktest.Request{Method: "POST", Header: [][2]string{json}}, "/", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: test.config}).Do(test.request)
			if r.Err != nil || r.Upstream.URL != test.url || r.Upstream.Body != test.body {
				t.Errorf("the upstream gets %s %q, %v, want %s %q", r.Upstream.URL, r.Upstream.Body, r.Err, test.url, test.body)
			}
		})
	}
}

func TestFieldsAreAddedToEveryKindOfEmptyBody(t *testing.T) {
	for contentType, added := range map[string]string{
		"application/json":                  `{"a":"1"}`,
		"application/problem+json":          `{"a":"1"}`,
		"application/x-www-form-urlencoded": "a=1",
		`multipart/form-data; boundary="b"`: "--b\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--b--\r\n",
	} {
		for config, want := range map[string]string{
			`{"add":{"body":["a:1"]}}`:                         added,
			`{"add":{"body":["a:1"]},"remove":{"body":["b"]}}`: added,
			`{"remove":{"body":["b"]}}`:                        "",
		} {
			p := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: config})
			r := p.Do(pdktest.Request{Method: "POST", Header: [][2]string{{"Content-Type", contentType}}})
			if r.Status != 200 {
				t.Errorf("%s with %s: status = %d, want 200", contentType, config, r.Status)
			} else if r.Upstream.Body != want {
				t.Errorf("%s with %s: upstream body = %q, want %q", contentType, config, r.Upstream.Body, want)
			}
		}
	}
}

func TestOnlyInsertedValuesAreEscaped(t *testing.T) {
	const capture = "a%2Fb&c=d+e f" // of the path /a%2Fb&c=d+e%20f
	for _, c := range []struct{ config, query, want string }{
		{`"replace":{"uri":"/item?id=7"}`, "", "/item?id=7"},
		{`"replace":{"uri":"/item?id=7&a=b%20c"}`, "page=2&id=8&%69d=9", "/item?id=7&a=b%20c&page=2"},
		{`"replace":{"uri":"?id=7"}`, "", "/old?id=7"},
		{`"replace":{"uri":"/item?id=7"},"add":{"querystring":["a:1"]}`, "b=2", "/item?id=7&b=2&a=1"},
		{`"replace":{"uri":"/item$('?id=' .. query_params.v)"}`, "v=1%26admin%3D1", "/item?id=1%26admin%3D1&v=1%26admin%3D1"},
		{`"replace":{"uri":"/item?file=$(headers.v)"}`, "", "/item?file=../a?b%3D1%23%20%25"},
		{`"replace":{"uri":"/$(headers.v:sub(4))"}`, "", "/a%3Fb=1%23%20%25"},
		{`"replace":{"uri":"/$(query_params.v)"},"remove":{"querystring":["v"]}`, "v=a/b%3F%2541", "/a/b%3F%2541"},
		{`"replace":{"uri":"/$(uri_captures[1])"}`, "", "/a%2Fb&c=d+e%20f"},
		{`"replace":{"uri":"/?id=$(uri_captures[1])"}`, "", "/?id=a%2Fb%26c%3Dd%2Be%20f"},
		{`"add":{"querystring":["id:$(uri_captures[1])"]}`, "", "/old?id=a%2Fb%26c%3Dd%2Be%20f"},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: "{" + c.config + "}"})
		x := p.NewExchange(pdktest.Request{Path: strings.TrimSuffix("/old?"+c.query, "?"), Header: [][2]string{{"V", "../a?b=1#%20%"}}})
		x.Captures = pdk.Captures{Names: []string{"", ""}, Values: []string{"/" + capture, capture}}
		r := pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
		if r.Upstream.URL != c.want {
			t.Errorf("%s with ?%s: got %d, and the upstream %q, want %q", c.config, c.query, r.Status, r.Upstream.URL, c.want)
		}
	}
}
