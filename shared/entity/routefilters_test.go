package entity_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestRouteFiltersAreStoredAsWrittenOrRefused(t *testing.T) {
	routes := entity.NewKinds(entity.Options{}).ByKind("routes").Schema
	for _, c := range []struct{ filters, refusal string }{
		{`{"request_headers":{"set":[{"name":"A.b","value":""}],"add":[{"name":"b","value":"$x {{y}}"}],"remove":["c"]}}`, ""},
		{`{"redirect":{"status_code":302}}`, ""},
		{`{"redirect":{"prefix":"/a","replace_prefix":""}}`, ""},
		{`{"rewrite":{"host":"a:1","regex":"(?i)^/a/(.*)","substitution":"/?p=$1"}}`, ""},
		{`{"request_headers":{"set":[{"name":"a","value":"b\r\nc: d"}]}}`, "line breaks"},
		{`{"response_headers":{"add":[{"name":"a","value":"b "}]}}`, "white space"},
		{`{"response_headers":{"add":[{"name":"a: b","value":"c"}]}}`, "invalid header name"},
		{`{"response_headers":{"remove":["Content-Length"]}}`, "'Content-Length'"},
		{`{"request_headers":{"add":[{"name":"Transfer-Encoding","value":"a"}]}}`, "'Transfer-Encoding'"},
		{`{"request_headers":{"set":[{"name":"host","value":"a"}]}}`, "rewrite.host"},
		{`{"forward_host_port":true}`, ""},
		{`{"preserve_path":true}`, "strip_path"},
		{`{"redirect":{}}`, "at least one"},
		{`{"redirect":{"path":"/a b"}}`, "invalid path"},
		{`{"redirect":{"port":1},"rewrite":{"path":"/"}}`, "only one or none"},
		{`{"rewrite":{"prefix":"/a"}}`, "replace_prefix"},
		{`{"rewrite":{"path":"/","prefix":"/a","replace_prefix":"/"}}`, "only one or none"},
		{`{"rewrite":{"regex":"(","substitution":"/"}}`, "regex"},
		{`{"rewrite":{"regex":"a","substitution":"/$host"}}`, "group number"},
		{`{"rewrite":{"regex":"^/a/(.*)","substitution":"/$2"}}`, "no group 2"},
		{`{"rewrite":{"regex":"^/(?:a)(?=b)","substitution":"/?p=$1"}}`, "no group 1"},
		{`{"rewrite":{"regex":"^/(?=b)(?<name>.*)","substitution":"/$10"}}`, ""},
	} {
		var in, want schema.Object
		for _, o := range []*schema.Object{&in, &want} {
			if err := json.Unmarshal([]byte(`{"paths":["/"],"filters":`+c.filters+`}`), o); err != nil {
				t.Fatal(err)
			}
		}

		stored, err := routes.Process(in, schema.Insert, nil)
		if err != nil || c.refusal != "" {
			if err == nil || c.refusal == "" || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: got error %v, want %q", c.filters, err, c.refusal)
			}
			continue
		}

		got, _ := schema.EncodeJSON(routes.Read(stored)["filters"])
		written, _ := schema.EncodeJSON(want["filters"])
		if diff := cmp.Diff(string(written), string(got)); diff != "" {
			t.Error(diff)
		}
	}
}

func TestStreamRoutesRefuseRequestFields(t *testing.T) {
	routes := entity.NewKinds(entity.Options{}).ByKind("routes").Schema
	fields := schema.Object{"request_timeout": 1, "try_timeout": 1, "filters": schema.Object{"rewrite": schema.Object{"path": "/"}}}
	for name, value := range fields {
		_, err := routes.Process(schema.Object{"protocols": []any{"tls"}, "snis": []any{"a"}, name: value}, schema.Insert, nil)
		if err == nil || !strings.Contains(err.Error(), "cannot set '"+name+"'") {
			t.Errorf("%s: got error %v", name, err)
		}
	}
}
