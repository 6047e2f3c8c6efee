package requesttransformer_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload/payloadtest"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/requesttransformer"
)

func TestRemovalNeverFailsOpen(t *testing.T) {
	const sent, edited = `{"admin":true,"id":1234567890123456789,"l":[]}`, `{"id":1234567890123456789,"l":[]}`
	padded := sent + strings.Repeat(" ", requesttransformer.MaxBody)
	removes := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: `{"remove":{"body":["admin"]}}`})
	adds := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: `{"add":{"body":["a:1"]}}`})

	for _, test := range []struct {
		subtype, encoding, body string
		status                  int
		want                    string
	}{
		{"json", "gzip", sent, 200, edited},
		{"merge-patch+json", "zstd", sent, 200, edited},
		{"json", "", "\ufeff" + sent, 200, edited},
		{"json", "", "[1]", 200, "[1]"},
		{"x-www-form-urlencoded", "br", "admin=1&b=2", 200, "b=2"},
		{"x-www-form-urlencoded", "", strings.Repeat("b=2&", 1000) + "admin=1", 400, ""},
		{"json", "", sent + "x", 400, ""},
		{"json, application/json", "", sent, 400, ""},
		{"json x", "", sent, 400, ""},
		{"xml; a=b, application/x-www-form-urlencoded", "", "admin=1", 400, ""},
		{`json; a="b, c"`, "", sent, 200, edited},
		{"json", "", padded, 413, ""},
		{"json", "gzip", padded, 413, ""},
		{"json", "compress", sent, 415, ""},
	} {
		request := pdktest.Request{
			Method: "POST", Body: payloadtest.Encode(t, test.encoding, test.body),
			Header: [][2]string{{"Content-Type", "application/" + test.subtype}, {"Content-Encoding", test.encoding}},
		}
		if r := removes.Do(request); r.Status != test.status || r.Upstream.Body != test.want || r.Upstream.Has("Content-Encoding") {
			t.Errorf("%s %.60q: got %d %.60q, want %d %q", test.encoding, test.body, r.Status, r.Upstream.Body, test.status, test.want)
		}
		isMalformed := test.status == 400 && len(test.body) < 1000
		if isMalformed && adds.Do(request).Upstream.Body != request.Body {
			t.Errorf("%s %.60q: a config without removals changed or refused the body", test.encoding, test.body)
		}
	}
}

func TestNoEditIsSkippedAtALimit(t *testing.T) {
	const form = "application/x-www-form-urlencoded"
	padding := strings.Repeat("a", requesttransformer.MaxBody)
	for _, config := range []string{`{"add":{"body":["b:1"]}}`, `{"append":{"body":["a:1"]}}`, `{"rename":{"body":["a:b"]}}`} {
		for _, plugin := range []*pdk.Plugin{requesttransformer.Plugin, requesttransformer.Advanced} {
			p := pdktest.Build(t, pdktest.Options{Plugin: plugin, Config: config})
			for _, c := range []struct {
				contentType, encoding, body string
				status                      int
			}{
				{"application/json", "", `{"a":"` + padding + `"}`, 413},
				{form, "gzip", "a=" + padding, 413},
				{form, "", strings.Repeat("a=2&", 1001), 400},
				{form, "compress", "a=2", 415},
				{"application/json", "", "[1]", 200},
				{"image/png", "", padding + "a", 200},
			} {
				header := [][2]string{{"Content-Type", c.contentType}, {"Content-Encoding", c.encoding}}
				if r := p.Do(pdktest.Request{Method: "POST", Body: payloadtest.Encode(t, c.encoding, c.body), Header: header}); r.Status != c.status {
					t.Errorf("%s %s, %s %.20q: got %d, want %d", plugin.Name, config, c.encoding, c.body, r.Status, c.status)
				}
			}
		}
	}

	p := pdktest.Build(t, pdktest.Options{Plugin: requesttransformer.Plugin, Config: `{"http_method":"GET"}`})
	if r := p.Do(pdktest.Request{Method: "POST", Body: "a=" + padding, Header: [][2]string{{"Content-Type", form}}}); r.Status != 413 {
		t.Errorf("a form that is too large to become the query gets %d, want 413", r.Status)
	}
}
