package firewall

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"mime/multipart"
	"net/url"
	"strconv"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

// Samples of what the Core Rule Set refuses.
const (
	sqlAttack     = "1' OR '1'='1"
	scriptAttack  = "<script>alert(1)</script>"
	commandAttack = "x; cat /etc/passwd"
)

const (
	jsonType = "application/json"
	formType = "application/x-www-form-urlencoded"
)

type object = map[string]any

// lastingTB keeps what a test has made for the later tests.
type lastingTB struct{ testing.TB }

func (lastingTB) Cleanup(func()) {}

// sharedNode lets the tests compile the Core Rule Set only once.
var sharedNode *pdktest.Node

func newFirewall(t testing.TB, config object) *pdktest.Plugin {
	t.Helper()
	if sharedNode == nil {
		sharedNode = pdktest.NewNode(lastingTB{t})
	}
	return pdktest.Build(t, pdktest.Options{Plugin: Plugin, Config: toJSON(config), Node: sharedNode})
}

// ownRules returns a config without the Core Rule Set.
func ownRules(rules string) object { return object{"core_rule_set": false, "rules": rules} }

func toJSON(value any) string {
	if o, isObject := value.(object); isObject && o == nil {
		return "{}"
	}

	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err)
	}
	return string(bytes.TrimSpace(b.Bytes()))
}

// get returns a request with the headers that every client sends, and more in pairs of name and value.
func get(path string, more ...string) pdktest.Request {
	r := pdktest.Request{Path: path, Header: [][2]string{{"User-Agent", "curl/8.5.0"}, {"Accept", "*/*"}}}
	for i := 0; i < len(more); i += 2 {
		r.Header = append(r.Header, [2]string{more[i], more[i+1]})
	}
	return r
}

func send(method, path, contentType, body string, more ...string) pdktest.Request {
	more = append(more, "Content-Length", strconv.Itoa(len(body)))
	if contentType != "" {
		more = append(more, "Content-Type", contentType)
	}

	r := get(path, more...)
	r.Method = method
	r.Body = body
	return r
}

func post(contentType, body string, more ...string) pdktest.Request {
	return send("POST", "/orders", contentType, body, more...)
}

func query(name, value string) string { return url.Values{name: {value}}.Encode() }

// upload returns a form with a field "note" and a file.
func upload(note, file string) pdktest.Request { return uploadAs("report.pdf", note, file) }

func uploadAs(name, note, file string) pdktest.Request {
	var b bytes.Buffer
	form := multipart.NewWriter(&b)
	_ = form.WriteField("note", note)
	part, _ := form.CreateFormFile("file", name)
	_, _ = part.Write([]byte(file))
	_ = form.Close()
	return post(form.FormDataContentType(), b.String())
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

// places puts a text into each part of a request that the rules inspect.
var places = map[string]func(text string) pdktest.Request{
	"query":         func(s string) pdktest.Request { return get("/orders?" + query("note", s)) },
	"cookie":        func(s string) pdktest.Request { return get("/orders", "Cookie", "note="+url.PathEscape(s)) },
	"form":          func(s string) pdktest.Request { return post(formType, query("note", s)) },
	"form, no type": func(s string) pdktest.Request { return post("", "a=1&"+query("note", s)) },
	"upload":        func(s string) pdktest.Request { return upload(s, "%PDF-1.7") },
	"JSON":          func(s string) pdktest.Request { return post(jsonType, toJSON(object{"note": s})) },
	"JSON string":   func(s string) pdktest.Request { return post(jsonType, toJSON(s)) },
	"nested JSON": func(s string) pdktest.Request {
		return post(jsonType, toJSON(object{"items": []any{1, object{"note": s}}}))
	},
	"repeated name": func(s string) pdktest.Request { return post(jsonType, `{"note":`+toJSON(s)+`,"note":"x"}`) },
	"JSON with BOM": func(s string) pdktest.Request { return post(jsonType, "\uFEFF"+toJSON(object{"note": s})) },
	"JSON:API":      func(s string) pdktest.Request { return post("application/vnd.api+json", toJSON(object{"data": s})) },
	"NDJSON": func(s string) pdktest.Request {
		return post("application/x-ndjson", "{}\n"+toJSON(object{"note": s})+"\n")
	},
	"JSON as file":     func(s string) pdktest.Request { return post("image/png", " "+toJSON(object{"note": s})) },
	"JSON, no type":    func(s string) pdktest.Request { return post("", toJSON(object{"note": s})) },
	"JSON in a DELETE": func(s string) pdktest.Request { return send("DELETE", "/orders", jsonType, toJSON(object{"note": s})) },
	"text":             func(s string) pdktest.Request { return post("text/plain", s) },
	"XML":              func(s string) pdktest.Request { return post("application/xml", "<note><![CDATA["+s+"]]></note>") },
	"gzip": func(s string) pdktest.Request {
		return post(jsonType, gzipped(toJSON(object{"note": s})), "Content-Encoding", "gzip")
	},
	"XML in Latin-1": func(s string) pdktest.Request {
		return post("text/xml", `<?xml version="1.0" encoding="ISO-8859-1"?><a><b>Ren`+"\xe9</b><b><![CDATA["+s+"]]></b></a>")
	},
	"CSV":                   func(s string) pdktest.Request { return post("application/csv", s) },
	"NDJSON after a number": func(s string) pdktest.Request { return post("application/x-ndjson", "1\n"+toJSON(object{"note": s})) },
	"gzipped JSON as file": func(s string) pdktest.Request {
		return post("image/png", gzipped(toJSON(object{"note": s})), "Content-Encoding", "gzip")
	},
	"chunked": func(s string) pdktest.Request {
		r := get("/orders", "Content-Type", jsonType)
		r.Method = "POST"
		r.Body = toJSON(object{"note": s})
		r.Chunked = true
		return r
	},
	"GraphQL": func(s string) pdktest.Request {
		return send("POST", "/graphql", jsonType, toJSON(object{"query": "{ user(name: " + toJSON(s) + ") { id } }"}))
	},
	"GraphQL variable": func(s string) pdktest.Request {
		return send("POST", "/graphql", jsonType, toJSON(object{"query": "query($n: String) { user(name: $n) { id } }", "variables": object{"n": s}}))
	},
}
