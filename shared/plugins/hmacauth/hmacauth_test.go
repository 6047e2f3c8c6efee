package hmacauth_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/hmacauth"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
)

const bobID = "00000003-0000-4000-8000-000000000002"

func TestSchema(t *testing.T) {
	schematest.Agrees(t, hmacauth.Credentials.Schema, hmacauth.Credential{})
}

func authorizationHeader(headers, signed, secret string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(signed))
	return `hmac username="bob", algorithm="hmac-sha256", headers="` + headers + `", signature="` + base64.StdEncoding.EncodeToString(mac.Sum(nil)) + `"`
}

func TestAccess(t *testing.T) {
	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
		pdktest.NewEntity(t, hmacauth.Credentials, schema.Object{"username": "bob", "secret": "s3cret", "consumer": schema.Object{"id": bobID}}),
		pdktest.NewEntity(t, hmacauth.Credentials, schema.Object{"username": "none", "secret": nil, "consumer": schema.Object{"id": bobID}}),
	)

	date := pdktest.Start.UTC().Format(http.TimeFormat)
	old := pdktest.Start.Add(-10 * time.Minute).UTC().Format(http.TimeFormat)
	zoned, rfc850 := strings.Replace(date, "GMT", "+0000", 1), pdktest.Start.UTC().Format("Monday, 02-Jan-06 15:04:05 GMT")
	good := authorizationHeader("date request-line", "date: "+date+"\nGET /a?b=c HTTP/1.1", "s3cret")

	request := func(authorization, date string) pdktest.Request {
		r := pdktest.Request{Path: "/a?b=c", Header: [][2]string{{"Date", date}}}
		if authorization != "" {
			r.Header = append(r.Header, [2]string{"Authorization", authorization})
		}
		return r
	}
	digest := func(body string) string {
		sum := sha256.Sum256([]byte(body))
		return "SHA-256=" + base64.StdEncoding.EncodeToString(sum[:])
	}
	post := func(body, digest string) pdktest.Request {
		return pdktest.Request{Method: "POST", Path: "/", Body: body, Header: [][2]string{
			{"X-Date", date}, {"Digest", digest}, {"Authorization", authorizationHeader("x-date digest", "x-date: "+date+"\ndigest: "+digest, "s3cret")},
		}}
	}

	const unverified = "HMAC signature cannot be verified"
	for _, test := range []struct {
		name, config string
		request      pdktest.Request
		status       int
		says         string
	}{
		{"good", ``, request(good, date), 200, ""},
		{"target", ``, request(authorizationHeader("date @request-target", "date: "+date+"\n@request-target: get /a?b=c", "s3cret"), date), 200, ""},
		{"nothing", ``, request("", date), 401, "Unauthorized"},
		{"no date", ``, request(good, ""), 401, "a valid date or x-date header is required"},
		{"old", ``, request(good, old), 401, "a valid date or x-date header is required"},
		{"old, but allowed", `{"clock_skew":900}`, request(authorizationHeader("date", "date: "+old, "s3cret"), old), 200, ""},
		{"no signature", ``, request("Basic x", date), 401, unverified},
		{"no comma", ``, request(strings.Replace(good, `", headers`, `" headers`, 1), date), 401, unverified},
		{"torn", ``, request(`hmac username="bob`, date), 401, unverified},
		{"unknown", ``, request(strings.Replace(good, "bob", "who", 1), date), 401, unverified},
		{"algorithm that is not allowed", `{"algorithms":["hmac-sha512"]}`, request(good, date), 401, unverified},
		{"header that is not covered", `{"enforce_headers":["digest"]}`, request(good, date), 401, unverified},
		{"headers that are covered", `{"enforce_headers":["date","request-line"]}`, request(good, date), 200, ""},
		{"case of names", ``, request(authorizationHeader("Date HOST x-none", "Date: "+date+"\nHOST: proxy.test\nx-none:", "s3cret"), date), 200, ""},
		{"zone that is not GMT's name", ``, request(authorizationHeader("date", "date: "+zoned, "s3cret"), zoned), 200, ""},
		{"date in the form of RFC 850", ``, request(authorizationHeader("date", "date: "+rfc850, "s3cret"), rfc850), 200, ""},
		{"seconds count as a whole", `{"clock_skew":1}`, pdktest.Request{
			At: pdktest.Start.Truncate(time.Second).Add(1900 * time.Millisecond), Path: "/a?b=c", Header: [][2]string{{"Date", date}, {"Authorization", good}},
		}, 200, ""},
		{"signature without padding", ``, request(strings.TrimSuffix(good, `="`)+`"`, date), 200, ""},
		{"quoted as a whole", ``, request(`"`+good+`"`, date), 200, ""},
		{"bad x-date", ``, pdktest.Request{Path: "/a?b=c", Header: [][2]string{{"X-Date", "x"}, {"Date", date}, {"Authorization", good}}}, 200, ""},
		{"the other header", ``, pdktest.Request{
			Path:   "/a?b=c",
			Header: [][2]string{{"Proxy-Authorization", "Basic x"}, {"Date", date}, {"Authorization", good}},
		}, 200, ""},
		{"no headers named", ``, request(`hmac username="bob", algorithm="hmac-sha256", signature="eA=="`, date), 401, unverified},
		{"another secret", ``, request(authorizationHeader("date", "date: "+date, "x"), date), 401, "HMAC signature does not match"},
		{"body", `{"validate_request_body":true}`, post("hello", digest("hello")), 200, ""},
		{"another body", `{"validate_request_body":true}`, post("hello", digest("x")), 401, "HMAC signature does not match"},
		{"no signed date", ``, request(authorizationHeader("request-line", "GET /a?b=c HTTP/1.1", "s3cret"), date), 401, "a valid date or x-date header"},
		{"credential without a secret", ``, request(strings.Replace(authorizationHeader("date", "date: "+date, ""), "bob", "none", 1), date), 401, unverified},
		{"line added to a signed header", ``, pdktest.Request{
			Path:   "/a?b=c",
			Header: [][2]string{{"Date", date}, {"Date", old}, {"Authorization", good}},
		}, 401, "does not match"},
		{"replay with an unsigned x-date", ``, pdktest.Request{
			Header: [][2]string{{"X-Date", date}, {"Date", old}, {"Authorization", authorizationHeader("date", "date: "+old, "s3cret")}},
		}, 401, "a valid date or x-date header is required"},
		{"two signed lines", ``, pdktest.Request{
			Header: [][2]string{{"Date", date}, {"A", "1"}, {"A", "2"}, {"Authorization", authorizationHeader("date a", "date: "+date+"\na: 1, 2", "s3cret")}},
		}, 200, ""},
		{"header named request-line", ``, pdktest.Request{
			Header: [][2]string{{"Date", date}, {"Request-Line", "x"}, {"Authorization", authorizationHeader("request-line", "request-line: x", "s3cret")}},
		}, 401, "does not match"},
		{"anonymous", `{"anonymous":"bob"}`, request("", date), 200, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: hmacauth.Plugin, Config: test.config, View: view})
			r := p.Do(test.request)
			if r.Err != nil || r.Status != test.status || !strings.Contains(r.Body, test.says) {
				t.Fatalf("got %d %s, %v", r.Status, r.Body, r.Err)
			}

			if r.Status == 401 && r.Get("WWW-Authenticate") != "hmac" {
				t.Errorf("challenge %q", r.Get("WWW-Authenticate"))
			}
			if r.Status == 200 && r.Upstream.Get("X-Consumer-Username") != "bob" {
				t.Errorf("the upstream is told %q", r.Upstream.Get("X-Consumer-Username"))
			}
		})
	}

	p := pdktest.Build(t, pdktest.Options{Plugin: hmacauth.Plugin, Config: ``, View: view})
	if r := p.Do(request(good, date)); r.Upstream.Has("Authorization") {
		t.Error("the upstream gets the signature")
	}

	p = pdktest.Build(t, pdktest.Options{Plugin: hmacauth.Plugin, Config: `{"anonymous":"bob"}`, View: view})
	if r := p.Do(request(authorizationHeader("date", "date: "+date, "x"), date)); r.Status != 200 || r.Upstream.Has("Authorization") {
		t.Errorf("%d: the upstream gets a signature that is wrong", r.Status)
	}
}
