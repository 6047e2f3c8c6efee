package controlplane

import (
	"strings"
	"testing"
)

// expectWarning loads a document, and checks that its dry run, its write and the problem list have a text.
func (b browser) expectWarning(entities, want string) (revision string) {
	b.t.Helper()
	document := `{"_format_version":"3.0",` + entities + "}"
	preview := b.send(200, "POST /config?dry_run=1 "+document).Body.String()
	header := b.send(201, "POST /config "+document).Header()
	warnings := strings.Join(header.Values("X-Sluice-Warning"), "\n")
	list := b.send(200, "GET /clustering/problems").Body.String()
	for _, got := range []string{preview, warnings, list} {
		if !strings.Contains(got, want) || strings.Contains(got, "s3cr3t") {
			b.t.Errorf("%s: got %s, want %q and no secret", entities, got, want)
		}
	}
	return header.Get("X-Sluice-Revision")
}

// asCopy empties the gateway, and marks entities as a dump's, so that they load with the mistakes that a write may not add.
func (b browser) asCopy(entities string) string {
	b.t.Helper()
	b.send(201, `POST /config {"_format_version":"3.0"}`)
	return `"_info":{"keep_existing_ids":true},` + entities
}

func TestOddNamesLoadWithAWarning(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	for _, c := range []struct{ plugin, config, field string }{
		{"request-transformer-advanced", `"remove":{"headers":[" x-b"]}`, "remove.headers"},
		{"response-transformer", `"remove":{"headers":[" x-b"]}`, "remove.headers"},
		{"acl", `"allow":[" x-b"]`, "allow"},
	} {
		b.expectWarning(b.asCopy(`"plugins":[{"name":"`+c.plugin+`","config":{`+c.config+`}}]`), "config."+c.field+" has")
		b.expectIn("GET /plugins", `" x-b"`)
	}
	b.send(400, `POST /plugins {"name":"request-transformer","config":{"remove":{"headers":[" x-b"]}}}`)
	b.send(400, `POST /plugins {"name":"rate-limiting-advanced","config":{"limit":[1],"window_size":[1],"header_name":" x-b"}}`)
	b.expectWarning(`"consumers":[{"username":"c","acls":[{"group":"partners "}]}]`, "group has")
	b.expectWarning(`"consumer_groups":[{"name":"partners "},{"name":"partners"}]`, "has a comma or a space")
	b.expectIn("GET /consumer_groups/partners%20", `"partners "`)
	b.expectIn("GET /consumer_groups/partners", `"partners"`)
}

func TestDisabledPluginsLoadAndStayDisabled(t *testing.T) {
	t.Parallel()
	const targets = `"targets":[{"route_type":"llm/v1/chat","auth":{"header_name":"a","header_value":"b"},"model":{"provider":"openai","name":"m"}}],`
	for _, version := range []string{"3.9", "3.15"} {
		b := openTestPlane(t, t.TempDir(), "--kong_version", version).browser()
		for _, c := range []struct{ plugin, others, value, field string }{
			{"jwt-signer", "", `"access_token_signing_algorithm":"HS256"`, "config.access_token_signing_algorithm"},
			{"ai-proxy-advanced", targets, `"acls":{"deny":["s3cr3t"]}`, "config.acls"},
			{"forward-auth", `"url":"http://a","mode":"opa",`, `"method":"GET"`, "config.method"},
			{"kafka-log", "", `"authentication":{"password":"s3cr3t"}`, "name"},
		} {
			plugin := `{"name":"` + c.plugin + `","instance_name":"p","config":{` + c.others + c.value + `}`
			revision := b.expectWarning(`"plugins":[`+plugin+`,"enabled":false}]`, "the value of "+c.field)

			for _, request := range []string{
				`PATCH /plugins/p {"enabled":true}`,
				`PUT /plugins/p ` + plugin + `}`,
				`POST /batch {"operations":[{"method":"PATCH","path":"/plugins/p","body":{"enabled":true}}]}`,
				`POST /config {"_format_version":"3.0","plugins":[` + plugin + `}]}`,
			} {
				if got := b.send(400, request).Body.String(); !strings.Contains(got, `"`+strings.TrimPrefix(c.field, "config.")+`":`) {
					t.Errorf("%s: got %s, want an error for %s", request, got, c.field)
				}
			}

			b.send(200, `PATCH /plugins/p {"tags":["edited"]}`)
			b.send(204, "DELETE /plugins/p")
			b.send(200, "POST /history/"+revision+"/restore")
			b.expectIn("GET /plugins/p", c.value)
		}

		b.send(201, `POST /plugins {"name":"acme","enabled":false,"config":{"account_email":"a@b.test"}}`)
		b.send(400, `POST /plugins {"name":"cors","enabled":false,"config":{"max_age":"x"}}`)
		b.send(400, `POST /plugins {"name":"no-such-plugin","enabled":false}`)
	}
}
