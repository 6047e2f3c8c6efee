package requesttransformer_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttransformer"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestAdvancedKeepsAllowedFields(t *testing.T) {
	p := pdktest.Build(t, pdktest.Options{
		Plugin: requesttransformer.Advanced,
		Config: `{"allow":{"body":["a","id"]},"remove":{"querystring":["id"]},"add":{"body":["id:$(query_params.id)"]}}`,
	})
	for body, want := range map[string]string{`{"a":1,"b":2}`: `{"a":1,"id":"7"}`, ``: `{"id":"7"}`, `{"b":2,}`: "", `[{"b":2}]`: ""} {
		r := p.Do(pdktest.Request{Method: "POST", Path: "/?id=7", Header: [][2]string{{"Content-Type", "application/a+json"}}, Body: body})
		if r.Upstream.Body != want || r.Called != (want != "") {
			t.Errorf("%s: status %d, sent %q, want %q", body, r.Status, r.Upstream.Body, want)
		}
	}
}

func TestAdvancedRefusesByName(t *testing.T) {
	for name, config := range map[string]string{
		"remove":     `{"dots_in_keys":false,"remove":{"body":["a[0]"]}}`,
		"rename":     `{"dots_in_keys":false,"rename":{"body":["a[*].b:c"]}}`,
		"json_types": `{"add":{"body":["a:b"],"json_types":["number"]}}`,
	} {
		_, err := pdktest.TryBuild(t, pdktest.Options{Plugin: requesttransformer.Advanced, Config: config})
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v", config, err)
		}
	}
}

func TestAdvancedEntriesMayBeVaultReferences(t *testing.T) {
	const config = `{"add":{"headers":["{vault://env/header}"]}}`
	if _, err := pdktest.Config(requesttransformer.Advanced, config); err != nil {
		t.Fatal(err)
	}
	plugin, _ := schema.DecodeObject([]byte(`{"config":` + config + `}`))
	found := ""
	requesttransformer.Advanced.Schema.ReplaceReferences(plugin, func(reference string) string {
		found = reference
		return "A:b"
	})
	if found != "{vault://env/header}" {
		t.Errorf("found the reference %q", found)
	}
}

func TestAdvancedPathsAndTypes(t *testing.T) {
	const paths = `"dots_in_keys":false,`
	for _, test := range []struct {
		config, body, want string
		status             int
	}{
		{paths + `"remove":{"body":["a.b"]}`, `{"a":{"b":1},"a":{"\u0062":2,"c":3}}`, `{"a":{},"a":{"c":3}}`, 200},
		{paths + `"rename":{"body":["a[*].b:a[*].c"]}`, `{"a":[{"b":1,"c":2},{"c":3},4]}`, `{"a":[{"c":1},{"c":3},4]}`, 200},
		{paths + `"rename":{"body":["a:b.c","d:e.f","x.y:x.z"]}`, `{"a":1,"d":2,"e":3}`, `{"d":2,"e":3,"b":{"c":1}}`, 200},
		{paths + `"allow":{"body":["a.b"]}`, `{"a":{"b":1,"c":2},"a.b":3}`, `{"a":{"b":1}}`, 200},
		{`"add":{"body":["a.b:$(query_params.n)","c:true","d:1"],"json_types":["number","boolean"]}`, ``, `{"a.b":7,"c":true,"d":"1"}`, 200},
		{`"add":{"body":["a:$(query_params.text)"],"json_types":["number"]}`, `{}`, ``, 400},
		{paths + `"remove":{"body":["a.b"]}`, `{"a":{"b":1},}`, ``, 400},
		{paths + `"replace":{"body":["[*]:` + strings.Repeat("x", 9000) + `"]}`, `[` + strings.Repeat("1,", 9000) + `1]`, ``, 413},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Advanced, Config: "{" + test.config + "}"})
		r := p.Do(pdktest.Request{Method: "POST", Path: "/?n=7&text=1,2", Header: [][2]string{{"Content-Type", "application/json"}}, Body: test.body})
		if r.Status != test.status || r.Upstream.Body != test.want {
			t.Errorf("%.100s: got %d %.100s, want %d %s", test.config, r.Status, r.Upstream.Body, test.status, test.want)
		}
	}
}
