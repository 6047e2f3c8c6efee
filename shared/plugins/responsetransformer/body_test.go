package responsetransformer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload/payloadtest"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/responsetransformer"
)

const (
	removal = `{"remove":{"json":["secret"]}}`
	secret  = `{"secret":"hunter2","id":1234567890123456789}`
	public  = `{"id":1234567890123456789}`
)

func transform(t *testing.T, config string, r pdktest.Response) *pdktest.Result {
	t.Helper()
	if !slices.ContainsFunc(r.Header, func(line [2]string) bool { return line[0] == "Content-Type" }) {
		r.Header = append(r.Header, [2]string{"Content-Type", "application/json"})
	}
	p := pdktest.Build(t, pdktest.Options{Plugin: responsetransformer.Plugin, Config: config})
	return p.DoWith(pdktest.Request{}, func(*pdk.Exchange) pdktest.Response { return r })
}

func encoded(encoding, body string) pdktest.Response {
	return pdktest.Response{Header: [][2]string{{"Content-Encoding", encoding}}, Body: body}
}

func TestRemovalInEveryEncoding(t *testing.T) {
	for _, encoding := range []string{"identity", "gzip", "X-GZIP", "deflate", "br", "zstd", "gzip, br"} {
		r := transform(t, removal, encoded(encoding, payloadtest.Encode(t, encoding, secret)))
		if r.Body != public || r.Get("Content-Encoding") != "" {
			t.Errorf("%s: got %v %q", encoding, r.Header, r.Body)
		}
	}
}

func TestRemovalNeverFailsOpen(t *testing.T) {
	var many strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&many, `"k%d":1,`, i)
	}
	large := `"pad":["` + strings.Repeat("x", responsetransformer.MaxBody) + `"],`
	ranged := func(name, value, body string) pdktest.Response {
		return pdktest.Response{Status: 206, Header: [][2]string{{name, value}}, Body: body}
	}

	for _, test := range []struct {
		name, config string
		response     pdktest.Response
		status       int
		want         string
	}{
		{"raw deflate", removal, encoded("deflate", payloadtest.Encode(t, "flate", secret)), 200, public},
		{"empty gzip", removal, encoded("gzip", ""), 200, ""},
		{"BOM", removal, encoded("", "\ufeff"+secret), 200, public},
		{"many members", removal, encoded("", "{"+many.String()+secret[1:]), 200, "{" + many.String() + public[1:]},
		{"large gzip", removal, encoded("gzip", payloadtest.Encode(t, "gzip", "{"+large+secret[1:])), 200, "{" + large + public[1:]},
		{"type removed", `{"remove":{"json":["secret"],"headers":["content-type"]}}`, encoded("", secret), 200, public},
		{"list of types", removal, pdktest.Response{Header: [][2]string{{"Content-Type", "application/json, application/json"}}, Body: secret}, 200, public},
		{"two types", removal, pdktest.Response{
			Header: [][2]string{{"Content-Type", "text/plain"}, {"Content-Type", "application/json"}},
			Body:   secret,
		}, 200, public},
		{"harmless text", removal, encoded("", "not found"), 200, "not found"},
		{"whole range", removal, ranged("Content-Range", fmt.Sprintf("bytes 0-%d/%d", len(secret)-1, len(secret)), secret), 200, public},
		{"pagination", removal, ranged("Content-Range", "items 0-1/9", secret), 206, public},
		{"range of a video", removal, ranged("Content-Type", "video/mp4", "frames"), 206, "frames"},
		{"addition passes", `{"add":{"json":["a:b"]}}`, encoded("compress", secret), 200, secret},
		{"long number", `{"add":{"json":["id:1234567890123456789"],"json_types":["number"]}}`, encoded("", "{}"), 200, public},
		{"unknown encoding", removal, encoded("compress", secret), 502, ""},
		{"replacement", `{"replace":{"json":["secret:***"]}}`, encoded("compress", secret), 502, ""},
		{"corrupt gzip", removal, encoded("gzip", secret), 502, ""},
		{"truncated", removal, encoded("", secret[:25]), 502, ""},
		{"two objects", removal, encoded("", public+secret), 502, ""},
		{"byte range", removal, ranged("Content-Range", "bytes 10-18/45", `"hunter2"`), 502, ""},
		{"several ranges", removal, ranged("Content-Type", "multipart/byteranges; boundary=b", secret), 502, ""},
	} {
		r := transform(t, test.config, test.response)
		if r.Status != test.status || r.Status != 502 && r.Body != test.want || r.Status == 502 && strings.Contains(r.Body, "hunter2") {
			t.Errorf("%s: got %d %.100q, want %d %.100q", test.name, r.Status, r.Body, test.status, test.want)
		}
	}
}
