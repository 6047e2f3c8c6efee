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
	for name, config := range map[string]string{"dots_in_keys": `{"dots_in_keys":false}`, "json_types": `{"add":{"json_types":["number"]}}`} {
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
