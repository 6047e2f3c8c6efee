package e2e

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"strings"
)

// firewallRequest is a request for both ModSecurity and the firewall.
type firewallRequest struct {
	name, method, target string
	header               headers
	body                 string
	// want is the status from ModSecurity, which shows that the request tests what its name says. 0 accepts any.
	want int
}

const (
	jsonMedia      = "application/json"
	formMedia      = "application/x-www-form-urlencoded"
	xmlMedia       = "application/xml"
	multipartMedia = "multipart/form-data; boundary=part"
	lastBoundary   = "--part--\r\n"

	sqlInjection = "1' OR '1'='1"
	scriptTag    = "<script>alert(1)</script>"
	javaCall     = "java.lang.Runtime.getRuntime()"
)

func firewallGet(name string, want int, target string, header ...string) firewallRequest {
	return firewallRequest{name: name, want: want, method: "GET", target: target, header: header}
}

func firewallPost(name string, want int, contentType, body string, header ...string) firewallRequest {
	return firewallRequest{name: name, want: want, method: "POST", target: "/v1/orders", body: body, header: append(header, "Content-Type", contentType)}
}

func (r firewallRequest) withMethod(method string) firewallRequest {
	r.method = method
	return r
}

func (r firewallRequest) withTarget(target string) firewallRequest {
	r.target = target
	return r
}

func queryWith(name, value string) string { return "/v1/orders?" + form(name, value).Encode() }

func fieldPart(name, value string) string {
	return fmt.Sprintf("--part\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n", name, value)
}

func filePart(name, content string) string {
	return fmt.Sprintf("--part\r\nContent-Disposition: form-data; name=\"file\"; filename=%q\r\nContent-Type: image/png\r\n\r\n%s\r\n", name, content)
}

// jsonNote returns a JSON document whose only text is nested in an array.
func jsonNote(text string) string {
	quoted, _ := json.Marshal(text)
	return `{"items":[{"note":` + string(quoted) + `}]}`
}

// gzipText compresses in memory, which cannot fail.
func gzipText(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return out.String()
}

// textsInEveryPlace puts a harmless text, and a textbook string for each family of rules, in each part of a request.
func textsInEveryPlace() (all []firewallRequest) {
	for _, c := range []struct {
		name, text string
		inArgument int
	}{
		{"harmless", "two blue chairs", 200},
		{"header injection", "a\r\nSet-Cookie: admin=1", 403},
		{"path traversal", "../../etc/passwd", 403},
		{"remote file", "http://192.0.2.1/page.txt?", 403},
		{"Unix command", "; cat /etc/hosts", 403},
		{"Windows command", "& powershell.exe Invoke-WebRequest", 403},
		{"PHP", "<?php phpinfo(); ?>", 403},
		{"JavaScript", "require('child_process').exec('id')", 403},
		{"script tag", scriptTag, 403},
		{"event handler", "<img src=x onerror=alert(1)>", 403},
		{"SQL condition", sqlInjection, 403},
		{"SQL union", "1 UNION SELECT name FROM users", 403},
		{"session fixation", "document.cookie='id=1; domain=example.com'", 403},
		{"Java", javaCall, 403},
	} {
		oneLine := strings.ReplaceAll(c.text, "\r\n", "%0D%0A")
		all = append(all,
			firewallGet(c.name+" in query", c.inArgument, queryWith("note", c.text)),
			firewallPost(c.name+" in form", c.inArgument, formMedia, form("note", c.text).Encode()),
			firewallPost(c.name+" in JSON", c.inArgument, jsonMedia, jsonNote(c.text)),
			firewallPost(c.name+" in multipart", 0, multipartMedia, fieldPart("note", c.text)+lastBoundary),
			firewallPost(c.name+" in XML", 0, xmlMedia, "<order><note>"+html.EscapeString(c.text)+"</note></order>"),
			firewallGet(c.name+" in cookie", 0, "/v1/orders", "Cookie", "note="+url.PathEscape(c.text)),
			firewallGet(c.name+" in header", 0, "/v1/orders", "Referer", oneLine),
			firewallGet(c.name+" in path", 0, "/v1/orders/notes/"+url.PathEscape(c.text)),
		)
	}
	return all
}

// stockFalseAlarms are refused by rules that the defaults change in Go, which ModSecurity therefore has unchanged.
func stockFalseAlarms() []firewallRequest {
	return []firewallRequest{
		firewallPost("time in a sentence", 403, jsonMedia, jsonNote("Next time make sure to call me.")),
		firewallPost("capital after a line break", 403, jsonMedia, jsonNote("Thanks.\nMake sure to call me.")),
		firewallPost("aside after sleep", 403, jsonMedia, jsonNote("I could not sleep (again) last night.")),
		firewallPost("Thai", 403, jsonMedia, jsonNote("ตัวมันเอง")),
		firewallPost("Accept-Encoding as a value", 403, jsonMedia, jsonNote("gzip, deflate, br")),
		firewallPost("image as a data URL", 403, jsonMedia, jsonNote("data:image/gif;base64,R0lGODlhAQABAAAAACw=")),
		firewallPost("Accept as a value", 403, jsonMedia, jsonNote("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8")),
	}
}

func ordinaryAPIRequests() []firewallRequest {
	const order = `{"customer":{"name":"Zoë O'Neill","email":"zoe@example.com"},"total":12.5,"paid":true,"coupon":null,"tags":[]}`
	return []firewallRequest{
		firewallGet("list", 200, "/v1/orders?page=2&sort=-created_at&filter%5Bstatus%5D=open&since=2025-03-01T10:00:00Z"),
		firewallGet("search", 200, queryWith("q", "crème brûlée 東京")),
		firewallGet("credentials", 200, "/v1/me", "Authorization", "Bearer eyJhbGciOiJub25lIn0.eyJzdWIiOiIxIn0.", "Cookie", "theme=dark; session=4f9a1c"),
		firewallGet("OData", 200, "/v1/orders?$top=5&$skip=10&$count=true"),
		firewallGet("domain in path", 200, "/v1/users/ann@example.com"),
		firewallGet("list of fields", 200, "/v1/me?fields=user.profile,user.name"),
		firewallGet("HEAD", 200, "/v1/orders/7").withMethod("HEAD"),
		firewallGet("preflight", 200, "/v1/orders", "Origin", "https://app.example.com", "Access-Control-Request-Method", "PUT").withMethod("OPTIONS"),
		firewallGet("DELETE", 200, "/v1/orders/7").withMethod("DELETE"),
		firewallPost("POST", 200, jsonMedia+"; charset=utf-8", order),
		firewallPost("PUT", 200, jsonMedia, order).withMethod("PUT"),
		firewallPost("PATCH", 200, "application/merge-patch+json", `{"paid":false}`).withMethod("PATCH"),
		firewallPost("empty body", 200, jsonMedia, ""),
		firewallPost("JSON array", 200, jsonMedia, `[1,"two",{"three":3}]`),
		firewallPost("JSON:API", 200, "application/vnd.api+json", `{"data":{"type":"orders","attributes":{"state":"open"}}}`),
		firewallPost("user.profile", 200, jsonMedia, `{"user":{"profile":{"city":"Lyon"}}}`),
		firewallPost("GraphQL", 200, jsonMedia, `{"query":"query Order($id: ID!) { order(id: $id) { total } }","variables":{"id":"7"}}`),
		firewallPost("status line in JSON", 200, jsonMedia, jsonNote("got HTTP/1.1 502 twice")),
		firewallPost("CSV", 200, "text/csv", "sku,quantity\nA-1,2\n"),
		firewallPost("SOAP", 200, "application/soap+xml", `<?xml version="1.0"?><s:Envelope xmlns:s="urn:soap"><s:Body>7</s:Body></s:Envelope>`),
		firewallPost("upload", 200, multipartMedia, fieldPart("title", "Lake")+filePart("lake.png", "\x89PNG\x00\x01")+lastBoundary),
		firewallPost("chunked", 200, jsonMedia, order, "Transfer-Encoding", "chunked"),
	}
}

// protocolRequests are for the rules that look at a request's form, and for the less obvious parts of a body.
func protocolRequests() []firewallRequest {
	return []firewallRequest{
		firewallGet("unknown method", 403, "/v1/orders").withMethod("PROPFIND"),
		firewallGet("scanner", 403, "/v1/orders", "User-Agent", "sqlmap/1.0"),
		firewallGet("restricted file", 403, "/.git/config"),
		firewallGet("restricted extension", 403, "/orders.bak"),
		firewallGet("restricted header", 403, "/v1/orders", "Proxy", "example.com"),
		firewallGet("status line in query", 403, queryWith("note", "got HTTP/1.1 502 twice")),
		firewallGet("null byte", 403, "/v1/orders?note=a%00b"),
		firewallGet("dot segments", 403, "/v1/orders/../../v1/me"),
		firewallGet("script tag as a name", 403, queryWith(scriptTag, "1")),
		firewallGet("repeated argument", 403, queryWith("note", sqlInjection)+"&note=fine"),
		firewallGet("second cookie header", 403, "/v1/orders", "Cookie", "a=1", "Cookie", "b="+scriptTag),
		firewallGet("bad escape in query", 0, "/v1/orders?discount=10%&note=%zz"),
		firewallGet("script tag after a bad escape", 403, "/v1/orders?note=%zz"+url.QueryEscape(scriptTag)),
		firewallGet("script tag after a semicolon", 403, "/v1/orders?a=1;note="+url.QueryEscape(scriptTag)),
		firewallGet("script tag encoded twice", 403, queryWith("note", url.QueryEscape(scriptTag))),
		firewallGet("script tag as a cookie's name", 403, "/v1/orders", "Cookie", scriptTag+"=1"),
		firewallPost("GET with a body", 403, jsonMedia, "{}").withMethod("GET"),
		firewallPost("unknown charset", 403, jsonMedia+"; charset=ibm037", "{}"),
		firewallPost("unknown type", 0, "application/x-unknown", "a"),
		firewallPost("script tag in chunks", 403, jsonMedia, jsonNote(scriptTag), "Transfer-Encoding", "chunked"),
		firewallPost("script tag as a member", 403, jsonMedia, `{"`+scriptTag+`":1}`),
		firewallPost("repeated member", 403, jsonMedia, `{"note":"`+sqlInjection+`","note":"fine"}`),
		firewallPost("script tag in an attribute", 0, xmlMedia, `<order note="`+html.EscapeString(scriptTag)+`"/>`),
		firewallPost("script tag in CDATA", 403, xmlMedia, "<note><![CDATA["+scriptTag+"]]></note>"),
		firewallPost("script tag in plain text", 0, "text/plain", scriptTag),
		firewallPost("script tag in a binary body", 0, "application/octet-stream", scriptTag),
		firewallPost("script tag in a file", 200, multipartMedia, filePart("a.png", scriptTag)+lastBoundary),
		firewallPost("script tag without a type", 0, "", jsonNote(scriptTag)),
		firewallPost("script tag in a type in upper case", 403, "Application/JSON", jsonNote(scriptTag)),
		firewallPost("script tag in JSON as plain text", 0, "text/plain", jsonNote(scriptTag)),
		firewallPost("script tag as a JSON string", 403, jsonMedia, `"`+scriptTag+`"`),
		firewallPost("script tag as a part's name", 403, multipartMedia, fieldPart(scriptTag, "a")+lastBoundary),
		firewallPost("script tag as a file's name", 0, multipartMedia, filePart(scriptTag, "a")+lastBoundary),
		firewallPost("script tag in a file without a name", 0, multipartMedia, filePart("", scriptTag)+lastBoundary),
		firewallPost("Java in plain text", 0, "text/plain", javaCall),
		firewallPost("Java in a binary body", 0, "application/octet-stream", javaCall),
		firewallPost("Java in an XML comment", 0, xmlMedia, "<note><!-- "+javaCall+" --></note>"),
		firewallPost("Java in an XML attribute", 0, xmlMedia, `<order note="`+javaCall+`"/>`),
		firewallPost("Java in a file", 0, multipartMedia, filePart("a.png", javaCall)+lastBoundary),
		firewallPost("remote include in JSON", 403, jsonMedia, jsonNote("appserv_root=http://example.com/a")),
		firewallPost("remote include in form", 403, formMedia, "appserv_root=http://example.com/a"),
		firewallPost("Java in gRPC", 0, "application/grpc", "\x00\x00\x00\x00\x1e"+javaCall),
		firewallPost("GraphQL like SQL", 403, jsonMedia, `{"query":"{ user(id: 7) { name } }"}`).withTarget("/graphql"),
		firewallPost("SQL in GraphQL", 403, jsonMedia, `{"query":"{ user(name: \"1 UNION SELECT name FROM users\") { name } }"}`).withTarget("/graphql"),
		firewallPost("PHP upload", 403, multipartMedia, filePart("a.php", "a")+lastBoundary),
		firewallPost("multipart charset", 403, multipartMedia, fieldPart("_charset_", "utf-7")+lastBoundary),
	}
}

// unreadableRequests are malformed, compressed or large. Their values are short or in files, which costs little CPU time.
func unreadableRequests() []firewallRequest {
	numbers := func(count int) string { return "[" + strings.Repeat("1,", count-1) + "1]" }
	nested := func(value string) string { return strings.Repeat("[", 600) + value + strings.Repeat("]", 600) }
	unnamed := func(value string) string {
		return "--part\r\nContent-Disposition: form-data\r\n\r\n" + value + "\r\n" + lastBoundary
	}
	lineFeeds := func(value string) string { return strings.ReplaceAll(fieldPart("note", value)+lastBoundary, "\r", "") }
	encoded := func(encoding, text string) string {
		return `<?xml version="1.0" encoding="` + encoding + `"?><note>` + text + "</note>"
	}
	padded := func(size int) string { return "{" + strings.Repeat(" ", size) + "}" }
	upload := func(size int) string { return filePart("a.png", strings.Repeat("a", size)) + lastBoundary }

	return []firewallRequest{
		firewallPost("truncated JSON", 400, jsonMedia, `{"note":"a`),
		firewallPost("text after JSON", 400, jsonMedia, `{"note":"a"} b`),
		firewallPost("JSON that is not UTF-8", 400, jsonMedia, "{\"note\":\"\xff\"}"),
		firewallPost("JSON 600 deep", 400, jsonMedia, nested("1")),
		firewallPost("script tag in JSON 600 deep", 400, jsonMedia, nested(`"`+scriptTag+`"`)),
		firewallPost("script tag in JSON that is not UTF-8", 400, jsonMedia, "{\"note\":\"\xff"+scriptTag+"\"}"),
		firewallPost("two JSON texts", 400, jsonMedia, "{}\n{}"),
		firewallPost("script tag in a second JSON text", 400, jsonMedia, "{}\n"+jsonNote(scriptTag)),
		firewallPost("two XML roots", 400, xmlMedia, "<a/><b/>"),
		firewallPost("script tag in a second XML root", 400, xmlMedia, "<a/><b>"+html.EscapeString(scriptTag)+"</b>"),
		firewallPost("XML in Latin-1", 200, xmlMedia, encoded("ISO-8859-1", "caf\xe9")),
		firewallPost("SQL in XML in Latin-1", 403, xmlMedia, encoded("ISO-8859-1", sqlInjection)),
		firewallPost("XML in Shift JIS", 200, xmlMedia, encoded("Shift_JIS", "two chairs")),
		firewallPost("truncated XML", 400, xmlMedia, "<order><note>a"),
		firewallPost("mismatched XML", 400, xmlMedia, "<order><note>a</order></note>"),
		firewallPost("XML entity", 0, xmlMedia, `<!DOCTYPE note [<!ENTITY a "`+sqlInjection+`">]><note>&a;</note>`),
		firewallPost("bad escape in form", 0, formMedia, "discount=10%&note=%zz"),
		firewallPost("truncated multipart", 400, multipartMedia, fieldPart("note", "a")),
		firewallPost("multipart without boundary", 400, "multipart/form-data", fieldPart("note", "a")+lastBoundary),
		firewallPost("multipart without a name", 400, multipartMedia, unnamed("a")),
		firewallPost("script tag in a part without a name", 400, multipartMedia, unnamed(scriptTag)),
		firewallPost("script tag after the last part", 400, multipartMedia, fieldPart("a", "a")+lastBoundary+fieldPart("note", scriptTag)+lastBoundary),
		firewallPost("multipart with a preamble", 400, multipartMedia, "hello\r\n"+fieldPart("note", "a")+lastBoundary),
		firewallPost("multipart with bare line feeds", 400, multipartMedia, lineFeeds("a")),
		firewallPost("script tag between bare line feeds", 400, multipartMedia, lineFeeds(scriptTag)),
		firewallPost("gzip", 0, jsonMedia, gzipText(jsonNote("fine")), "Content-Encoding", "gzip"),
		firewallPost("script tag in gzip", 0, jsonMedia, gzipText(jsonNote(scriptTag)), "Content-Encoding", "gzip"),
		firewallPost("unknown encoding", 0, jsonMedia, "{}", "Content-Encoding", "compress"),
		firewallPost("1,001 values", 400, jsonMedia, numbers(1001)),
		firewallPost("script tag after 1,001 values", 400, jsonMedia, "["+numbers(1001)+`,"`+scriptTag+`"]`),
		firewallPost("10,001 values", 400, jsonMedia, numbers(10_001)),
		firewallPost("200 kB of JSON", 400, jsonMedia, padded(200_000)),
		firewallPost("2 MB of JSON", 400, jsonMedia, padded(2_000_000)),
		firewallPost("2 MB upload", 200, multipartMedia, upload(2_000_000)),
		firewallPost("17 MB upload", 403, multipartMedia, upload(17_000_000)),
	}
}
