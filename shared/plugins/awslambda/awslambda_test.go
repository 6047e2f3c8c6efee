package awslambda_test

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/awslambda"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
)

func TestSchema(t *testing.T) {
	schematest.ConfigAgrees(t, awslambda.Plugin.Schema, awslambda.Config{}, "log_type", "skip_large_bodies", "empty_arrays_mode")
	for config, want := range map[string]string{
		`{"unhandled_status":99}`:              "config.unhandled_status: value should be between 100 and 999",
		`{"aws_key":"k"}`:                      "all or none of these fields must be set: 'config.aws_key', 'config.aws_secret'",
		`{"aws_secret":"s"}`:                   "all or none of these fields must be set: 'config.aws_key', 'config.aws_secret'",
		`{"proxy_url":"https://squid:3128"}`:   "proxy_url scheme must be http",
		`{"invocation_type":"Sync"}`:           "config.invocation_type: expected one of: RequestResponse, Event, DryRun",
		`{"empty_arrays_mode":"x"}`:            "config.empty_arrays_mode: expected one of: legacy, correct",
		`{"host":"no host"}`:                   "config.host: invalid value: no host",
		`{"aws_sts_endpoint_url":"sts.local"}`: "config.aws_sts_endpoint_url: missing host in url",
	} {
		if _, err := pdktest.TryBuild(t, pdktest.Options{Plugin: awslambda.Plugin, Config: config}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", config, err, want)
		}
	}
}

// assertJSONEqual fails the test unless got and want are equivalent JSON.
func assertJSONEqual(t *testing.T, got, want string) {
	t.Helper()
	var g, w any
	if err := json.Unmarshal([]byte(got), &g); err != nil {
		t.Fatalf("%v in %s", err, got)
	}
	if err := json.Unmarshal([]byte(want), &w); err != nil {
		t.Fatalf("%v in %s", err, want)
	}
	if diff := cmp.Diff(w, g); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEvents(t *testing.T) {
	server := newFakeAWS(t)
	of := func(contentType, body string) pdktest.Request {
		r := pdktest.Request{Method: "POST", Path: "/p?a=1&a=2&b", Body: body}
		if contentType != "" {
			r.Header = [][2]string{{"Content-Type", contentType}}
		}
		return r
	}

	const all = `"forward_request_method":true,"forward_request_uri":true,"forward_request_headers":true,"forward_request_body":true`
	const body = `"forward_request_body":true`
	large := strings.Repeat("x", pdk.DefaultBodyBuffer+1)
	for _, test := range []struct {
		name, config string
		request      pdktest.Request
		want         string
	}{
		{"arguments", ``, of("application/x-www-form-urlencoded", "b=3&c=%20"), `{"a":["1","2"],"b":"3","c":" "}`},
		{"JSON", ``, of("application/json; charset=utf-8", `{"a":{"x":[]},"n":12345678901234567890}`), `{"a":{"x":[]},"b":true,"n":12345678901234567890}`},
		{
			"parts", ``,
			of("multipart/form-data; boundary=z", "--z\r\nContent-Disposition: form-data; name=\"f\"\r\n\r\nv\r\n--z--\r\n"),
			`{"a":["1","2"],"b":true,"f":"v"}`,
		},
		{"array and query", ``, of("application/json", `[true]`), `{"a":["1","2"],"b":true,"1":true}`},
		{"array", ``, pdktest.Request{Header: [][2]string{{"Content-Type", "application/json"}}, Body: ` [{}, []]`}, `[{},[]]`},
		{"nothing", ``, pdktest.Request{}, `{}`},
		{"other types have no arguments", ``, of("text/plain", "x"), `{"a":["1","2"],"b":true,"request_body":"x"}`},
		{"empty array", ``, pdktest.Request{Header: [][2]string{{"Content-Type", "application/json"}}, Body: `[]`}, `[]`},
		{
			"everything", all, of("application/json", `{"k":"<"}`),
			`{"request_method":"POST","request_uri":"/p?a=1&a=2&b","request_uri_args":{"a":["1","2"],"b":true},
			  "request_headers":{"host":"proxy.test","content-type":"application/json"},"request_body":"{\"k\":\"<\"}","request_body_args":{"k":"<"}}`,
		},
		{"text", body, of("text/plain", "x"), `{"request_body":"x","request_body_args":{}}`},
		{"bytes", body, of("application/octet-stream", "01234"), `{"request_body":"MDEyMzQ=","request_body_base64":true,"request_body_args":{}}`},
		{"bytes as they are", body + `,"base64_encode_body":false`, of("application/octet-stream", "01234"), `{"request_body":"01234","request_body_args":{}}`},
		{"no body", body, of("", ""), `{"request_body":"","request_body_base64":true,"request_body_args":{}}`},
		{"broken JSON", body, of("application/json", `{`), `{"request_body":"{"}`},
		{"array of JSON", body, of("application/json", `[1]`), `{"request_body":"[1]","request_body_args":[1]}`},
		{"large body", body, of("text/plain", large), `{"request_body":"` + large + `","request_body_args":{}}`},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: server.config(test.config)})
			if r := p.Do(test.request); r.Err != nil || r.Status != 200 || r.Called {
				t.Fatalf("got %d %s, %v", r.Status, r.Body, r.Err)
			}
			assertJSONEqual(t, server.lastCall().event, test.want)
		})
	}
}

func TestGatewayEvents(t *testing.T) {
	server := newFakeAWS(t)
	for _, test := range []struct{ name, config, body string }{
		{"encoded", ``, `"body":"dGV4dA==","isBase64Encoded":true`},
		{"as it is", `,"base64_encode_body":false`, `"body":"text","isBase64Encoded":false`},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{
				Plugin: awslambda.Plugin, Config: server.config(`"awsgateway_compatible":true` + test.config),
				Route: &entity.Route{ID: "r", Paths: []string{"/1", `~/(?<version>\d+)/strip`, `~/(?<other>\d+)`}},
			})
			x := p.NewExchange(pdktest.Request{
				Method: "POST", Path: "/123/strip/more?m=1&m=2&s=%20&t", Host: "Abc.myhost.test:8000", Body: "text", Client: "10.0.0.1",
				Header: [][2]string{{"User-Agent", "curl"}, {"X-M", "1"}, {"x-m", "2"}},
			})
			x.Captures = pdk.Captures{Names: []string{"", "version"}, Values: []string{"/123/strip", "123"}}
			x.Upstream.Path = "/more"

			if r := pdktest.Run(t, x, []*pdktest.Plugin{p}, nil); r.Err != nil || r.Status != 200 {
				t.Fatalf("got %d %s, %v", r.Status, r.Body, r.Err)
			}
			assertJSONEqual(t, server.lastCall().event,
				`{"version":"1.0","httpMethod":"POST","path":"/more","resource":"/(?<version>\\d+)/strip","pathParameters":{"version":"123"},
				"headers":{"host":"Abc.myhost.test:8000","user-agent":"curl","x-m":"1"},
				"multiValueHeaders":{"host":["Abc.myhost.test:8000"],"user-agent":["curl"],"x-m":["1","2"]},
				"queryStringParameters":{"m":"1","s":" ","t":true},"multiValueQueryStringParameters":{"m":["1","2"],"s":[" "],"t":[true]},
				"requestContext":{"path":"/more","resourcePath":"/more","httpMethod":"POST","protocol":"HTTP/1.1","domainName":"abc.myhost.test","domainPrefix":"abc",
					"identity":{"sourceIp":"10.0.0.1","userAgent":"curl"},"requestId":"0123456789abcdef0123456789abcdef",
					"requestTime":"23/Nov/2026:16:15:01 +0000","requestTimeEpoch":1795450501000},`+test.body+`}`)
		})
	}
}

func TestInvoke(t *testing.T) {
	server := newFakeAWS(t)
	p := pdktest.Build(t, pdktest.Options{
		Plugin: awslambda.Plugin,
		Config: strings.Replace(server.config(`"qualifier":"a b","invocation_type":"Event"`),
			`"shout"`, `"arn:aws:lambda:eu-west-1:1:function:shout"`, 1),
	})
	if r := p.Do(pdktest.Request{}); r.Err != nil {
		t.Fatal(r.Err)
	}
	got := server.lastCall()
	if want := "/2015-03-31/functions/arn%3Aaws%3Alambda%3Aeu-west-1%3A1%3Afunction%3Ashout/invocations?Qualifier=a%20b"; got.path != want {
		t.Errorf("called %s, want %s", got.path, want)
	}
	if got.header.Get("X-Amz-Invocation-Type") != "Event" {
		t.Errorf("called with %v", got.header)
	}
}

func TestResponses(t *testing.T) {
	server := newFakeAWS(t)
	const gateway = `"is_proxy_integration":true`
	bad := func(why string) string {
		return `{"message":"Bad Gateway","error":"could not JSON decode Lambda function response: ` + why + `"}`
	}

	for _, test := range []struct {
		name, config string
		status       int
		contentType  string
		result       string
		want         int
		body         string
		header       [][2]string
	}{
		{"text", ``, 200, "text/plain", `[]`, 200, `[]`, [][2]string{{"Content-Type", "text/plain"}, {"X-Amzn-Requestid", "aws"}}},
		{"string", ``, 200, "application/json", `"a\"b"`, 200, `a"b`, nil},
		{"null", ``, 200, "application/json", `null`, 200, `null`, nil},
		{"empty arrays", `"empty_arrays_mode":"legacy"`, 200, "application/json", `{"a":[ ],"c":[[],1]}`, 200, `{"a":[ ],"c":[[],1]}`, nil},
		{"started", ``, 202, "", ``, 202, ``, nil},
		{"checked", ``, 204, "", ``, 204, ``, nil},
		{"failed", ``, 200, "application/json", `{"fail":1}`, 502, "*", nil},
		{"failed with a status", `"unhandled_status":412`, 200, "application/json", `{"fail":1}`, 412, `{"fail":1}`, nil},
		{"refused", ``, 404, "application/json", `{"Message":"no such function"}`, 500, "*", nil},

		{"status", gateway, 200, "application/json", `{"statusCode":201}`, 201, ``, [][2]string{{"X-Amzn-Requestid", "aws"}}},
		{"status as text", gateway, 200, "", `{"statusCode":"418","body":"tea"}`, 418, `tea`, nil},
		{"encoded twice", gateway, 200, "application/json", `"{\"statusCode\":200,\"body\":\"x\"}"`, 200, `x`, nil},
		{
			"headers", gateway, 200, "application/json",
			`{"statusCode":200,"body":"x","headers":{"x-amzn-requestid":"own","Age":3600,"Transfer-Encoding":"chunked","content-length":"7","A":"1","N":null},"multiValueHeaders":{"A":["2","3"]}}`,
			200, `x`,
			[][2]string{{"X-Amzn-Requestid", "own"}, {"Age", "3600"}, {"Transfer-Encoding", ""}, {"Content-Length", ""}, {"A", "2"}, {"N", ""}},
		},
		{"no more headers", gateway, 200, "", `{"statusCode":200,"headers":[],"multiValueHeaders":null}`, 200, ``, nil},
		{"Go, REST API", gateway, 200, "", `{"statusCode":200,"headers":null,"multiValueHeaders":null,"body":"v1"}`, 200, `v1`, nil},
		{"Go, HTTP API", gateway, 200, "", `{"statusCode":201,"headers":null,"multiValueHeaders":null,"body":"v2","cookies":null}`, 201, `v2`, nil},
		{"Go, ALB", gateway, 200, "", `{"statusCode":202,"statusDescription":"","headers":null,"multiValueHeaders":null,"isBase64Encoded":false}`, 202, ``, nil},
		{"Go, function URL", gateway, 200, "", `{"statusCode":200,"headers":null,"body":"dXJs","isBase64Encoded":true,"cookies":null}`, 200, `url`, nil},
		{"null body", gateway, 200, "", `{"statusCode":201,"body": null ,"isBase64Encoded":true}`, 201, ``, nil},
		{"null flag", gateway, 200, "", `{"statusCode":200,"body":"dGVzdA==","isBase64Encoded":null}`, 200, `dGVzdA==`, nil},
		{"null list", gateway, 200, "", `{"statusCode":200,"headers":{"A":"1"},"multiValueHeaders":{"A":null}}`, 200, ``, [][2]string{{"A", "1"}}},
		{"Base64", gateway, 200, "", `{"statusCode":200,"body":"dGVzdA=","isBase64Encoded":true}`, 200, `test`, nil},
		{"not Base64", gateway, 200, "", `{"statusCode":200,"body":"dGVzdA=","isBase64Encoded":false}`, 200, `dGVzdA=`, nil},

		{
			"wrong Base64", gateway, 200, "", `{"statusCode":200,"body":"?","isBase64Encoded":true}`,
			502, bad("body is not Base64: illegal base64 data at input byte 0"), nil,
		},
		{"no JSON", gateway, 200, "", `{"a"`, 502, bad("unexpected end of JSON input"), nil},
		{"nothing", gateway, 200, "", ``, 502, bad("unexpected end of JSON input"), nil},
		{"a number", gateway, 200, "application/json", `7`, 502, bad("proxy response must be json format"), nil},
		{"no status", gateway, 200, "", `{"headers":"x"}`, 502, bad("statusCode validation failed"), nil},
		{"wrong status", gateway, 200, "", `{"statusCode":"x"}`, 502, bad("statusCode validation failed"), nil},
		{"large status", gateway, 200, "", `{"statusCode":600}`, 502, bad("statusCode validation failed"), nil},
		{"wrong headers", gateway, 200, "", `{"statusCode":200,"headers":"x"}`, 502, bad("headers must be a table"), nil},
		{"wrong header", gateway, 200, "", `{"statusCode":200,"headers":{"a":{}}}`, 502, bad("headers must be a table"), nil},
		{"wrong lists", gateway, 200, "", `{"statusCode":200,"multiValueHeaders":1}`, 502, bad("multiValueHeaders must be a table"), nil},
		{"wrong body", gateway, 200, "", `{"statusCode":200,"body":1}`, 502, bad("body must be a string"), nil},
		{"null status", gateway, 200, "", `{"statusCode":null}`, 502, bad("statusCode validation failed"), nil},
		{"wrong flag", gateway, 200, "", `{"statusCode":200,"isBase64Encoded":"abc"}`, 502, bad("isBase64Encoded must be a boolean"), nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			server.respond = func(w http.ResponseWriter, _ string) {
				w.Header()["Content-Type"] = nil
				if test.contentType != "" {
					w.Header().Set("Content-Type", test.contentType)
				}
				if strings.Contains(test.result, "fail") {
					w.Header().Set("X-Amz-Function-Error", "Unhandled")
				}
				w.WriteHeader(test.status)
				_, _ = w.Write([]byte(test.result))
			}

			r := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: server.config(test.config)}).Do(pdktest.Request{})
			if r.Status != test.want || r.Body != test.body && test.body != "*" || r.Called || (r.Err != nil) != (test.want == 500) {
				t.Errorf("got %d %s, %v; want %d %s", r.Status, r.Body, r.Err, test.want, test.body)
			}
			for _, h := range test.header {
				if got := r.Get(h[0]); got != h[1] {
					t.Errorf("%s is %q, want %q", h[0], got, h[1])
				}
			}
			if x := r.Exchange; x.Waited <= 0 || x.Relayed != (test.want < 500) {
				t.Errorf("waited %v, relayed %t", x.Waited, x.Relayed)
			}
		})
	}
}

func TestFailures(t *testing.T) {
	clearAWSEnv(t)
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the server detects a disconnect only after reading the body
		<-r.Context().Done()
	}))
	t.Cleanup(silent.Close)
	gone := newFakeAWS(t)
	gone.Close()
	for _, test := range []struct{ name, config, err string }{
		{"no region", `{"function_name":"f","host":"lambda.test","aws_key":"k","aws_secret":"s"}`, "no region specified"},
		{"no function", `{"aws_region":"eu-west-1","aws_key":"k","aws_secret":"s"}`, "no function_name specified"},
		{"nobody there", gone.config(""), "connection refused"},
		{"no answer", (&fakeAWS{Server: silent, t: t}).config(`"timeout":20`), "timeout"},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: test.config}).Do(pdktest.Request{})
			if r.Status != 500 || r.Err == nil || !strings.Contains(r.Err.Error(), test.err) {
				t.Errorf("got %d and %v, want 500 and %s", r.Status, r.Err, test.err)
			}
		})
	}
}

func TestRegionFromEnvironmentWithProxy(t *testing.T) {
	clearAWSEnv(t)
	t.Setenv("AWS_DEFAULT_REGION", "eu-west-1")
	server := newFakeAWS(t) // the mock also acts as the forward proxy, so it receives absolute URLs
	p := pdktest.Build(t, pdktest.Options{Plugin: awslambda.Plugin, Config: `{"function_name":"f","disable_https":true,"port":80,
		"aws_key":"OWN","aws_secret":"own-secret","proxy_url":"` + server.URL + `"}`})
	if r := p.Do(pdktest.Request{}); r.Err != nil || r.Status != 200 {
		t.Fatalf("got %d, %v", r.Status, r.Err)
	}
	if got := server.lastCall().path; got != "http://lambda.eu-west-1.amazonaws.com/2015-03-31/functions/f/invocations" {
		t.Errorf("called %s", got)
	}
}

// ssl_verify: false applies to custom hosts, but not to those of AWS.
func TestCertificates(t *testing.T) {
	clearAWSEnv(t)
	server := newFakeAWS(t)
	secure := httptest.NewTLSServer(server)
	t.Cleanup(secure.Close)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		serveConnectTunnel(t, w, secure.Listener.Addr().String())
	}))
	t.Cleanup(proxy.Close)
	for _, test := range []struct{ name, host, err string }{
		{"own", `,"host":"lambda.test"`, "or set ssl_verify: false"},
		{"own, not verified", `,"host":"lambda.test","ssl_verify":false`, ""},
		{"AWS's", `,"ssl_verify":false`, "certificate"},
		{"an endpoint of AWS", `,"host":"vpce-1.lambda.eu-west-1.vpce.amazonaws.com"`, "certificate"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := pdktest.Build(t, pdktest.Options{
				Plugin: awslambda.Plugin,
				Config: `{"function_name":"f","aws_region":"eu-west-1","aws_key":"OWN","aws_secret":"own-secret",
				"proxy_url":"` + proxy.URL + `"` + test.host + `}`,
			})
			r := p.Do(pdktest.Request{})
			if test.err == "" && r.Err != nil || test.err != "" && (r.Err == nil || !strings.Contains(r.Err.Error(), test.err)) {
				t.Errorf("got %d, %v; want %q", r.Status, r.Err, test.err)
			}
		})
	}
}

// serveConnectTunnel serves a CONNECT request by connecting to address, regardless of the requested host.
func serveConnectTunnel(t *testing.T, w http.ResponseWriter, address string) {
	to, err := net.Dial("tcp", address)
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = to.Close() }()
	from, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = from.Close() }()
	_, _ = io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
	go func() {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}()
	_, _ = io.Copy(from, to)
}
