package controlplane

import (
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

func TestRefusalsSayWhatToWrite(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	cert := tlstest.Issue(t, tlstest.Options{}).PEM
	pkcs8 := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("key")})
	legacy := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Headers: map[string]string{"DEK-Info": "AES-256-CBC,00"}, Bytes: []byte("key")})

	for _, c := range []struct{ kind, entity, want string }{
		{"services", `"host":"h","read_timeout":"30s"`, "write 30000, in milliseconds"},
		{"services", `"host":"h","read_timeout":"1m30s"`, "write 90000, in milliseconds"},
		{"services", `"host":"h","read_timeout":"1us"`, "write a number of milliseconds"},
		{"services", `"host":"h","read_timeout":"s3cr3t"`, "write a number of milliseconds"},
		{"services", `"host":"h","port":"81"`, "without quotes"},
		{"services", `"url":"localhost:3000"`, "http://"},
		{"services", `"url":"u:s3cr3t@h"`, "http://"},
		{"services", `"host":"http://h"`, "without a scheme"},
		{"services", `"host":"unix:/run/app.sock"`, "Unix sockets are not supported"},
		{"services", `"url":"unix:///run/app.sock"`, "Unix sockets are not supported"},
		{"services", `"url":"http://unix:/run/app.sock:/api"`, "Unix sockets are not supported"},
		{"services", `"url":"http+unix://%2Frun%2Fapp.sock"`, "Unix sockets are not supported"},
		{"services", `"url":"/run/app.sock"`, "Unix sockets are not supported"},
		{"plugins", `"name":"rate-limiting","config.minute":1`, "config: {minute: ...}"},
		{"plugins", `"name":"rate-limiting","config":{"minute":1,"enabled":false}`, "beside config"},
		{"plugins", `"name":"request-transformer","config":{"add":{"headers":[{"a":"s3cr3t"}]}}`, `"NAME:VALUE"`},
		{"services", `"host":false`, "put it in quotes"},
		{"routes", `"paths":["/"],"service":true`, "put it in quotes"},
		{"consumers", `"username":"a","tags":["b",true]`, "put it in quotes"},
		{"plugins", `"name":"geo-restriction","config":{"allow":[false,"SE"]}`, "put it in quotes"},
		{"plugins", `"name":"http-log","config":{"http_endpoint":"http://h","headers":{"a":true}}`, "put it in quotes"},
		{"routes", `"methods":["get"]`, "write GET"},
		{"routes", `"methods":["purge"]`, "in upper case"},
		{"plugins", `"name":"cors","config":{"methods":["Post"]}`, "write POST"},
		{"routes", `"headers":[{"a":"s3cr3t"}]`, "write a map"},
		{"upstreams", `"name":"u","healthchecks":{"active":{"timeout":"500ms"}}`, "write 0.5, in seconds"},
		{"plugins", `"name":"rate-limiting-advanced","config":{"limit":[1],"window_size":["1d"]}`, "write 86400, in seconds"},
		{"plugins", `"name":"json-threat-protection","config":{"max_body_size":"1 MB"}`, "write 1048576, in bytes"},
		{"plugins", `"name":"request-size-limiting","config":{"allowed_payload_size":"1m"}`, "size_unit"},
		{"certificates", fmt.Sprintf(`"cert":%q,"key":%q`, cert, pkcs8), "openssl pkey"},
		{"certificates", fmt.Sprintf(`"cert":%q,"key":%q`, cert, legacy), "openssl pkey"},
		{"keys", fmt.Sprintf(`"kid":"k","pem":{"private_key":%q}`, pkcs8), "openssl pkey"},
	} {
		document := fmt.Sprintf(`{"_format_version":"3.0",%q:[{%s}]}`, c.kind, c.entity)

		for request, member := range map[string]string{
			"POST /" + c.kind + " {" + c.entity + "}":                                                                "hints",
			"POST /schemas/" + c.kind + "/validate {" + c.entity + "}":                                               "hints",
			fmt.Sprintf(`POST /batch {"operations":[{"method":"POST","path":"/%s","body":{%s}}]}`, c.kind, c.entity): "hints",
			"POST /config " + document:                                                                               "hints",
			"POST /config/sync " + document:                                                                          "errors",
		} {
			body := b.send(400, request).Body.String()
			got := fmt.Sprint(mustObject(t, body)[member])
			if strings.Count(got, c.want) != 1 || strings.Contains(got, "s3cr3t") || strings.Contains(body, "asn1") {
				t.Errorf("%.120s: got %s, want %q once in %s, and no secret", request, body, c.want, member)
			}
		}
	}

	b.send(200, `PUT /consumers/u {}`)
	b.send(200, `PUT /plugins/c {"name":"cors"}`)
	for request, want := range map[string]string{
		`POST /services {"url":"http://h/?a=b"}`: "Content-Type: application/json",
		`POST /plugins {"name":"cors"}`:          "Content-Type: application/json",
		`POST /config {"_format_version":"3.0"}`: "-F config=@",
		`POST /consumers/u/plugins name=jwt`:     "cannot be scoped to a consumer",
		`PATCH /plugins/c config.max_age=1h`:     "config.max_age: write 3600, in seconds",
	} {
		r := b.send(400, request, "Content-Type", "application/x-www-form-urlencoded")
		if !strings.Contains(r.Body.String(), want) || !strings.Contains(warningsOf(r), want) {
			t.Errorf("%s as a form: got %s and %q, want %q in both", request, r.Body, warningsOf(r), want)
		}
	}
}

func TestEveryDurationAndURLHasAHint(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	duration := regexp.MustCompile(`(timeout|ttl|interval|delay|leeway|time|period|_age|keepalive|backoff|window_size)$`)
	address := regexp.MustCompile(`(url|uri|endpoint|issuer|proxy|server)s?$`)
	subjects, _ := inputSubjects(t)

	for _, s := range subjects {
		for _, f := range s.fields() {
			validate := func(value any) schema.Object {
				if f.Elements != nil {
					value = []any{value}
				}
				return mustObject(t, b.send(0, "POST /schemas/"+s.def.Kind()+"/validate "+jsonOf(inputValue{f, value}.addTo(s.base))).Body.String())
			}

			var refusal schema.Object
			var want string
			switch {
			case duration.MatchString(f.Name) && (f.Type == schema.Integer || f.Type == schema.Number):
				refusal = validate("2m")
				want = ": write 120"
				if f.shorthand != nil || f.Deprecation != nil { // old names have no description of their own
					want = ": write "
				}
			case address.MatchString(f.Name) && validate("http://url.test:81")["code"] == nil:
				refusal = validate("url.test:81")
				want = "http://"
			}

			if refusal["code"] != nil && !strings.Contains(fmt.Sprint(refusal["hints"]), want) {
				t.Errorf("%s %s: got the hints %v, want %q", s.name, f.path(), refusal["hints"], want)
			}
		}
	}
}

func TestBarePlusInAForm(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	b.send(200, `PUT /consumers/u {}`)
	b.send(200, `PUT /routes/r {"paths":["/"]}`)

	for request, status := range map[string]int{
		`POST /consumers/u/key-auth key=q1+Zr/8xT0c=`:                       400,
		`PUT /consumers/u/key-auth/k key=a+b`:                               400,
		`POST /consumers/u/jwt secret=a+b`:                                  400,
		`POST /consumers/u/hmac-auth username=a&secret=a+b`:                 400,
		`POST /routes paths[]=/a&paths[]=~/users/\d+/orders`:                400,
		`POST /routes paths%5B1%5D=~/a+`:                                    400,
		`PATCH /routes/r paths=~/a+`:                                        400,
		`POST /consumers/u/key-auth key=q1%2BZr/8xT0c=&tags[]=a+b`:          201,
		`POST /consumers/u/jwt key=An+Issuer&secret=a%20b`:                  201,
		`POST /consumers/u/jwt secret=-----BEGIN+PRIVATE+KEY-----`:          201,
		`POST /consumers/u/basic-auth username=a+b&password=correct+horse`:  201,
		`POST /plugins name=request-termination&config.message=back+at+ten`: 201,
	} {
		body := b.send(status, request, "Content-Type", "application/x-www-form-urlencoded").Body.String()
		if status == 400 && !strings.Contains(body, "write %2B") {
			t.Errorf("%s: got %s, want the advice to write %%2B", request, body)
		}
	}
}

func TestPasswordLikeKongsHashMustBeStated(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	b.send(200, `PUT /consumers/u {}`)

	password := strings.Repeat("0a", 20)
	b.send(400, `POST /consumers/u/basic-auth {"username":"a","password":"`+password+`"}`)
	b.send(201, `POST /consumers/u/basic-auth {"username":"a","password":"`+password+`","_transform":true}`)
	b.send(200, `PUT /consumers/u/basic-auth/a {"password":"`+password+`"}`)
	b.send(201, `POST /consumers/u/basic-auth username=b&_transform=true&password=`+password, "Content-Type", "application/x-www-form-urlencoded")
}

func TestPostedFileGetsLinesAndEntities(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()

	const document = "_format_version: '3.0'\nconsumers:\n- username: a\n- username: b\n  acls:\n  - {}\n"
	const want = `[line 6: consumers[2].acls[1]: group: required field missing (in consumer "b")]`
	for _, query := range []string{"", "?dry_run=1", "?merge=1"} {
		body := b.send(400, "POST /config"+query+" "+document, "Content-Type", "application/yaml").Body.String()
		if got := fmt.Sprint(mustObject(t, body)["errors"]); got != want {
			t.Errorf("POST /config%s: got the errors %s, want %s", query, got, want)
		}
	}
}

func TestKeyAuthNeedsAPlaceForTheKey(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	b.send(400, `POST /plugins {"name":"key-auth","config":{"key_names":[]}}`)
	b.send(201, `POST /plugins {"name":"key-auth","config":{"key_names":[],"key_in_bearer":true}}`)
}
