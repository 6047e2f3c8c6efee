package hmacauth_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/hmacauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var now = pdktest.Start.UTC().Format(http.TimeFormat)

func buildForBob(t *testing.T, config string) *pdktest.Plugin {
	view := pdktest.NewView(
		pdktest.NewEntity(t, entity.Consumers, schema.Object{"id": bobID, "username": "bob"}),
		pdktest.NewEntity(t, hmacauth.Credentials, schema.Object{"username": "bob", "secret": "s3cret", "consumer": schema.Object{"id": bobID}}),
	)
	return pdktest.Build(t, pdktest.Options{Plugin: hmacauth.Plugin, Config: config, View: view})
}

func datedRequest(path, authorization string, more ...[2]string) pdktest.Request {
	return pdktest.Request{Path: path, Header: append(more, [2]string{"Date", now}, [2]string{"Authorization", authorization})}
}

func TestReasonNamesTheMistake(t *testing.T) {
	p := buildForBob(t, `{"validate_request_body":true}`)
	signed := func(names string, lines ...string) string {
		return authorizationHeader(names, strings.Join(lines, "\n"), "s3cret")
	}
	withValue := func(value string) string {
		return `hmac username="bob", algorithm="hmac-sha256", headers="date", signature="` + value + `"`
	}

	const line, target, host = "GET /a?b=c HTTP/2.0", "@request-target: get /a?b=c", "host: proxy.test"
	date := "date: " + now
	hex := strings.Repeat("1f", 32)
	for _, c := range []struct{ authorization, want string }{
		{"hmac username=bob", "in double quotes and separated by commas"},
		{withValue(hex), "it is in hex"},
		{withValue(base64.StdEncoding.EncodeToString([]byte(hex + "\n"))), "base64 of hex digits"},
		{withValue("ab-_"), "base64url"},
		{withValue("abc%3D"), "percent-encoded"},
		{withValue("b'abcd'"), "Python"},
		{withValue("SHA2-256(stdin)= " + hex), "contains a space"},
		{withValue("abcd"), "but got 3 bytes"},
		{strings.Replace(signed("date", date), "sha256", "sha1", 1), "the size of 'hmac-sha256', but its algorithm is 'hmac-sha1'"},
		{signed("date,host", date, host), "single spaces"},
		{signed("date  host", date, host), "single spaces"},
		{signed("(request-target)", target), "it lists '(request-target)'; expected '@request-target'"},
		{signed("date", date+"\n"), "trailing newline"},
		{signed("date host", date+"\r", host), "CRLF"},
		{signed("date host", date+`\n`+host), "a backslash and n"},
		{signed("date", "date:"+now), "no space after the colon"},
		{signed("date", "Date: "+now), "another case"},
		{signed("Date", date), "another case"},
		{signed("date", now), "without their names"},
		{signed("date host", host, date), "another order"},
		{signed("date host request-line", line, date, host), "another order"},
		{signed("date host request-line @request-target", target, line, date, host), "another order"},
		{signed("request-line", "GET /a HTTP/2.0"), "without the query"},
		{signed("@request-target", "@request-target: get /a"), "without the query"},
		{signed("request-line", "GET /a?b=c HTTP/1.1"), "signed HTTP/1.1"},
		{signed("request-line", "GET /a?b=c"), "without the HTTP version"},
		{signed("request-line", "request-line: "+line), "the name request-line"},
		{signed("request-line", target), "but lists request-line"},
		{signed("@request-target", line), "but lists @request-target"},
		{signed("@request-target", "@request-target: GET /a?b=c"), "upper case"},
		{signed("date", date), "does not cover the Digest header; add digest"},
		{signed("host", host), "covers no date, so it could be replayed; add date"},
		{authorizationHeader("date", date+"\n", "other"), "another secret or string"},
		// Trailing newlines again, in strings with too many lines or bytes to try their variants.
		{signed(strings.Repeat("date ", 8)+"date", strings.Repeat(date+"\n", 9)), "another secret or string"},
		{signed(strings.Repeat("digest ", 7)+"digest", strings.Repeat("digest: SHA-256="+hex+"\n", 8)), "another secret or string"},
	} {
		x := p.NewExchange(datedRequest("/a?b=c", c.authorization, [2]string{"Digest", "SHA-256=" + hex}))
		x.Request.Proto = 20

		r := pdktest.Run(t, x, []*pdktest.Plugin{p}, nil)
		if r.Status != 401 || !strings.Contains(x.Ending.Reason, c.want) || strings.Contains(r.Body, c.want) {
			t.Errorf("%s: got %d %s with reason %q\nwant 401 with %q in the reason only", c.authorization, r.Status, r.Body, x.Ending.Reason, c.want)
		}
	}
}

func TestReasonShowsTheSigningStringWithoutSecrets(t *testing.T) {
	p := buildForBob(t, "")
	const key = "Zq7xK2mV9pLw4RtB8nYc3HdF"
	for _, c := range []struct {
		names, path string
		header      [2]string
		want        string
	}{
		{"date Host content-type", "/", [2]string{"Content-Type", "a/b"}, `"date: ` + now + `\nHost: proxy.test\ncontent-type: a/b"`},
		{"request-line x-pin", "/a?pin=1&" + key, [2]string{"X-Pin", "1"}, `"GET /a?*** HTTP/1.1\nx-pin: ***"`},
		{"@request-target cookie", "/a;id=1/b", [2]string{"Cookie", "a=1"}, `"@request-target: get /a;***\ncookie: ***"`},
		{"authorization digest x-none", "/", [2]string{"Digest", key}, `"authorization: ***\ndigest: ***\nx-none:"`},
		{"x-date date", "/", [2]string{"X-Date", "pin"}, `"x-date: ***\ndate: ` + now + `"`},
		{"x-date", "/", [2]string{"X-Date", now + key}, `"x-date: ***"`},
		{"date", "/", [2]string{"Date", now}, `"date: ***"`},
		{key, "/", [2]string{key, "1"}, `"***"`},
		{"content-type", "/", [2]string{"Content-Type", "\x1b\"é"}, `"content-type: \x1b\"\u00e9"`},
		{"content-type", "/", [2]string{"Content-Type", strings.Repeat("a", 5000)}, `"content-type: ` + strings.Repeat("a", 306) + `"...`},
	} {
		got := p.Do(datedRequest(c.path, authorizationHeader(c.names, "", "other"), c.header)).Exchange.Ending.Reason
		if !strings.HasSuffix(got, "; the string to sign is "+c.want) || strings.Contains(got, key) {
			t.Errorf("%s: reason = %s\nwant the string %s", c.names, got, c.want)
		}
	}
}

// A request with a wrong signature succeeds as the anonymous consumer, so its reason must be free.
func TestAllocationsOfAWrongSignature(t *testing.T) {
	allocations := func(config, secret string) float64 {
		r := datedRequest("/a?b=c", authorizationHeader("date host @request-target", "date: "+now+"\nhost: proxy.test\n@request-target: get /a?b=c", secret))
		return buildForBob(t, config).Allocations(func(x *pdk.Exchange) { pdktest.Fill(x, r) })
	}
	valid := allocations("", "s3cret")
	if got := allocations(`{"anonymous":"bob"}`, "other"); got > valid {
		t.Errorf("an anonymous request has %v allocations, want at most the %v of a valid one", got, valid)
	}
	const budget = 50
	if got := allocations("", "other"); got > valid+budget {
		t.Errorf("a refused request has %v allocations, want at most %v", got, valid+budget)
	}
}

func TestFloodOfWrongSignaturesIsNotSearched(t *testing.T) {
	p := buildForBob(t, "")
	r := datedRequest("/", authorizationHeader("date", "date: "+now+"\n", "s3cret"))
	for _, r.At = range []time.Time{pdktest.Start, pdktest.Start.Add(time.Second)} {
		named := 0
		for range 150 {
			named += strings.Count(p.Do(r).Exchange.Ending.Reason, "trailing newline")
		}
		if named != 100 {
			t.Errorf("at %v: %d reasons name the mistake, want 100", r.At, named)
		}
	}
}
