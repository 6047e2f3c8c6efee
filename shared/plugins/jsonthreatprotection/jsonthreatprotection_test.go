package jsonthreatprotection

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
)

func TestLimits(t *testing.T) {
	schematest.ConfigAgrees(t, pluginSchema, config{})
	c := config{MaxDepth: 2, MaxMembers: 2, MaxNameLength: 3, MaxElements: 2, MaxStringLength: 2}
	for text, want := range map[string]string{
		`{"äöü":[1,"é\u00e9"],"b":{"c":123456,"d":null}}`: "",
		`7`:                   "",
		`[[[]]]`:              "max_container_depth",
		`[[],{},[]]`:          "max_array_element_count",
		`{"a":1,"b":2,"c":3}`: "max_object_entry_count",
		`{"abcd":1}`:          "max_object_entry_name_length",
		`{"a":"abc"}`:         "max_string_value_length",
		`"abc"`:               "max_string_value_length",
		`{"a":1,"\u0061":2}`:  "twice",
		`{} {}`:               notJSON,
		`[1`:                  notJSON,
		"\"\xff\"":            notJSON,
	} {
		if got := c.checkText([]byte(text)); !strings.HasSuffix(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestRequests(t *testing.T) {
	large := `"` + strings.Repeat("x", 9000) + `"`
	for _, c := range []struct {
		config, method, contentType, body string
		want                              int
	}{
		{`{}`, "POST", "application/json", `{"a":1,"a":2}`, 200},
		{`{}`, "POST", "application/json", "", 200},
		{`{}`, "PUT", "text/plain", "text", 400},
		{`{}`, "DELETE", "application/json", large, 400},
		{`{}`, "DELETE", "text/plain", "text", 200},
		{`{"error_status_code":413}`, "PATCH", "application/json", large, 413},
		{`{"max_body_size":0}`, "POST", "application/json", "1", 400},
		{`{"max_body_size":-1}`, "POST", "application/json", large, 200},
		{`{"enforcement_mode":"log_only"}`, "POST", "application/json", large, 200},
		{`{"allow_non_json_requests":true}`, "POST", "text/plain", large, 200},
		{`{"allow_non_json_requests":true}`, "POST", "Application/Problem+JSON", "text", 400},
	} {
		p := pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: c.config})
		for _, chunked := range []bool{false, true} {
			r := p.Do(pdktest.Request{Method: c.method, Header: [][2]string{{"Content-Type", c.contentType}}, Body: c.body, Chunked: chunked})
			if r.Status != c.want || (r.Called && r.Upstream.Body != c.body) {
				t.Errorf("%s %s %.20s, chunked %t: got %d with %d bytes upstream, want %d",
					c.config, c.method, c.body, chunked, r.Status, len(r.Upstream.Body), c.want)
			}
		}
	}
}
