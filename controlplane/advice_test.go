package controlplane

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

func TestOrdinaryMistakes(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()

	const id = "0a0a0a0a-0000-4000-8000-000000000000"
	plugin := func(name, config string) string {
		return `"plugins":[{"name":"` + name + `","config":{` + config + `}}]`
	}
	active := func(fields string) string {
		return `"upstreams":[{"name":"u","healthchecks":{"active":{` + fields + `}}}]`
	}

	const acl = `"plugins":[{"name":"key-auth"},{"name":"acl","config":{"allow":["gold"]`
	const gold = `,"consumer_groups":[{"name":"gold"}]`
	const cors = `"routes":[{"paths":["/a/b"],"methods":["PUT"],"plugins":[{"name":"cors"}]}`
	const healthy = `"healthy":{"interval":1,"successes":1}`

	const alice = `,"consumers":[{"username":"alice","custom_id":"a1","acls":[{"group":"goLd"}]}]`
	const model = `{"route_type":"llm/v1/chat","model":{"provider":"openai","name":"gpt-4o"},"auth":{"header_name":"a","header_value":"b"}}`
	const windows = `"limit":[1],"window_size":[60]`
	onRoute := func(fields, plugins string) string {
		return `"routes":[{"name":"r",` + fields + `,"plugins":[` + plugins + `]}]`
	}
	when := func(condition string) string {
		return fmt.Sprintf(`{"name":"request-termination","condition":%q}`, condition)
	}
	loggedIn := func(condition string) string { return `"plugins":[{"name":"key-auth"},` + when(condition) + `]` }
	budget := func(config string) string {
		return `"plugins":[{"name":"ai-rate-limiting-advanced","config":{` + config + `}}],` + onRoute(
			`"paths":["/"]`,
			`{"name":"ai-proxy","config":`+model+`}`,
		)
	}
	modelBudget := budget(`"policies":[{"match":[{"type":"model","values":["gpt4o"]}],"limits":[{"limit":1,"window_size":60}]}]`)
	providerBudget := budget(`"llm_providers":[{"name":"azure",` + windows + `}]`)
	toolLimit := onRoute(`"paths":["/"]`,
		`{"name":"ai-mcp-proxy","config":{"mode":"conversion-listener","tools":[{"name":"get-order","description":"d","method":"GET"}]}},`+
			`{"name":"rate-limiting-advanced","config":{"identifier":"mcp-tool",`+windows+`,"mcp_tools":[{"name":"get_order",`+windows+`}]}}`)
	const loginLimit = `"plugins":[{"name":"key-auth"},{"name":"rate-limiting","config":{"minute":1,"limit_by":"ip","counted_statuses":[401]}}]`

	// Each document has the warning, if any, until old is replaced with new. Without old, new is appended.
	for _, c := range []struct{ document, warning, old, new string }{
		{plugin("key-auth", `"anonymous":"guest"`), `config.anonymous: no consumer has the id or username "guest"`, "", `,"consumers":[{"username":"guest"}]`},
		{plugin("basic-auth", `"anonymous":"`+id+`"`), "no consumer", "", `,"consumers":[{"id":"` + id + `","custom_id":"c"}]`},
		{plugin("http-log", `"http_endpoint":"{vault://prod/s3cr3t}"`), `no vault has the prefix "prod"`, "", `,"vaults":[{"name":"env","prefix":"prod"}]`},
		{plugin("http-log", `"http_endpoint":"http://h","client_certificate":{"id":"`+id+`"}`), "no certificate", `{"id":"` + id + `"}`, "null"},
		{plugin("route-by-header", `"rules":[{"upstream_name":"u","condition":{"a":"b"}}]`), "no upstream", "", `,"upstreams":[{"name":"u"}]`},
		{`"routes":[{"paths":["/"],"listeners":["l"]}]`, "no listener", "", `,"listeners":[{"name":"l","port":9}]`},
		{acl + `}}]` + gold, "the consumer group of that name does not count", `"allow"`, `"include_consumer_groups":true,"allow"`},
		{acl + `}}]` + gold, `no acl has the group "gold"`, "", `,"consumers":[{"username":"c","acls":[{"group":"gold"}]}]`},
		{acl + `}}]` + alice, `no acl has the group "gold", but one differs from that only in case`, "goLd", "gold"},
		{acl + `}}]` + alice, "only in case", "goLd", "other"},
		{acl + `,"include_consumer_groups":true}}],"consumer_groups":[{"name":"Gold"}]`, "only in case", "Gold", "gold"},
		{acl + `}}],"consumers":[{"username":"gold"}]`, "the consumer of that name does not count", `"gold"}`, `"gold","acls":[{"group":"gold"}]}`},
		{plugin("key-auth", `"anonymous":"ALICE"`) + alice, "only in case", "ALICE", "alice"},
		{loggedIn(`consumer.username == "Alice"`) + alice, `condition: no consumer has the username "Alice", but one`, "Alice", "bob"},
		{loggedIn(`consumer.username in ["Alice", "bob"]`) + alice, "only in case", "bob", "alice"},
		{loggedIn(`consumer.username == "a1"`) + alice, "a custom_id does not count", "consumer.username", "consumer.custom_id"},
		{loggedIn(`"gold" in consumer_group.names`), "no consumer group has the name", "", gold},
		{loggedIn(`route.name == "health"`), `no route has the name "health"`, "", `,"routes":[{"name":"health","paths":["/"]}]`},
		{loggedIn(`consumer.username == "Alice"`) + alice, "only in case", `"username":"alice"`, `"username":"Alice"`},
		{loggedIn(`consumer.username == "Alice"`) + alice, "only in case", alice, ""},
		{onRoute(`"paths":["/api"]`, when(`http.path.startsWith("/admin")`)), "its route matches no such request", "/api", "/a"},
		{onRoute(`"paths":["=/a"]`, when(`!(http.path ^= "/admin")`)), "before strip_path", "=/a", "/admin/users"},
		{onRoute(`"paths":["/api"]`, when(`http.path == "/admin"`)), "before strip_path", "/api", "~/(api|admin)"},
		{onRoute(`"methods":["GET"]`, when(`http.method == "PUT"`)), `http.method never matches "PUT"`, "==", "!="},
		{onRoute(`"hosts":["a.test"]`, when(`http.host == "b.test"`)), `http.host never matches "b.test"`, "a.test", "*.test:8443"},
		{
			`"services":[{"host":"h","routes":[{"paths":["/api"]},{"paths":["/b"]}],"plugins":[` + when(`http.path ^= "/admin"`) + `]}]`,
			"no route of its service", `"/b"`, `"/"`,
		},
		{providerBudget, "config.llm_providers never matches, because no plugin where it applies has such a provider", "azure", "openai"},
		{providerBudget, "such a provider", `{"name":"azure"`, `{"name":"openai",` + windows + `},{"name":"azure"`},
		{modelBudget, "config.policies[1].match[1] never matches", "gpt4o", "gpt-4o"},
		{modelBudget, "such a model", `,"name":"gpt-4o"`, ""},
		{modelBudget, "such a model", "gpt-4o", "$(headers.model)"},
		{toolLimit, "config.mcp_tools[1].name never matches", "get_order", "Get-Order"},
		{toolLimit, "such a tool", `"name":"get-order",`, ""},
		{loginLimit, "it never counts the requests", `"config"`, `"ordering":{"before":{"access":["key-auth"]}},"config"`},
		{loginLimit, "it never counts the requests", "401", `401,"2xx"`},
		{acl + `},"ordering":{"before":{"access":["key-auth"]}}}]`, "runs before every authentication plugin", "before", "after"},
		{acl + `},"ordering":{"before":{"access":["*"]}}}]`, "runs before every", "*", "rate-limiting"},
		{
			`"plugins":[{"name":"key-auth","ordering":{"after":{"access":["acl"]}}},{"name":"acl","config":{"deny":["g"]}}]`,
			"runs before every", "after", "before",
		},
		{cors + `,{"paths":["/"]}]`, "its route does not match OPTIONS", `"PUT"`, `"PUT","OPTIONS"`},
		{cors + `,{"paths":["/"]}]`, "does not match OPTIONS", `["/"]`, `["/b"]`},
		{cors + `,{"paths":["/"]},{"paths":["/b"],"methods":["OPTIONS"]}]`, "does not match OPTIONS", `"/b"`, `"~/a.*"`},
		{cors + `,{"paths":["/"]}]`, "does not match OPTIONS", "", "," + plugin("cors", "")},
		{
			`"services":[{"url":"http://a.test","routes":[{"hosts":["x"],"methods":["PUT"]}],"plugins":[{"name":"cors"}]}],"routes":[{"hosts":["x"],"tags":["a"]}]`,
			"a CORS plugin applies to it", `["x"],"tags"`, `["y"],"tags"`,
		},
		{
			active(`"http_path":"/up"`), "it ignores healthchecks.active.http_path, because healthchecks.active.healthy.interval is 0",
			`"/up"`, `"/up",` + healthy + `,"unhealthy":{"interval":1,"timeouts":1}`,
		},
		{active(healthy + `,"unhealthy":{"interval":1,"timeouts":0}`), "never mark a target unhealthy", ":0", ":1"},
		{active(healthy + `,"unhealthy":{"interval":0,"timeouts":1}`), "until it is marked healthy", ":0", ":1"},
		{`"upstreams":[{"name":"u","hash_on_header":"a"}]`, "because hash_on is not header", `"a"`, `"a","hash_on":"header"`},
		{plugin("cors", `"origins":["a","*"],"credentials":true`), "config.origins includes *. With config.credentials", "*", "b"},
		{plugin("rate-limiting", `"month":9`), "config.policy is local. Each node", "9", `9,"policy":"cluster"`},
		{plugin("rate-limiting-advanced", `"limit":[9],"window_size":[2592000],"sync_rate":-1`), "config.strategy is local", "2592000", "60"},
		{
			plugin("rate-limiting", `"hour":9,"redis":{"host":"h","password":"s3cr3t"}`),
			"it ignores config.redis.host, config.redis.password, because", "9", `9,"policy":"redis"`,
		},
		{plugin("rate-limiting", `"hour":9,"header_name":"a"`), "config.limit_by is not header", "9", `9,"limit_by":"header"`},
		{`"routes":[{"paths":["/"],` + plugin("pre-function", `"rewrite":["return"]`) + `}]`, "only for global plugins", "rewrite", "access"},
	} {
		corrected := c.document + c.new
		if c.old != "" {
			corrected = strings.Replace(c.document, c.old, c.new, 1)
		}

		b.send(201, `POST /config {"_format_version":"3.0"}`)
		// The last step undoes the correction, so its dry run must also find what that does to other entities.
		for step, entities := range []string{c.document, corrected, c.document} {
			document := `{"_format_version":"3.0",` + entities + "}"
			preview := checksIn(t, b.send(200, "POST /config?dry_run=1 "+document).Body.String())
			warnings := strings.Join(b.send(201, "POST /config "+document).Header().Values("X-Sluice-Warning"), "\n")
			list := b.send(200, "GET /clustering/problems").Body.String()
			if want := 1 - step%2; len(strings.Fields(preview)) != want || checksIn(t, list) != preview || strings.Contains(list, "s3cr3t") {
				t.Errorf("%s: want %d problems and no secret\ndry run: %s\nlist: %s", entities, want, preview, list)
			}
			if step == 0 && !strings.Contains(warnings, c.warning) {
				t.Errorf("%s: got the warnings %q, want %q", entities, warnings, c.warning)
			}
		}
	}
}

func TestDroppedInput(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	for _, c := range [][2]string{
		{`PUT /services/s {"url":"http://h/a?key=s3cr3t"}`, "url: the query"},
		{`PATCH /services/s {"url":"http://u:s3cr3t@h"}`, "url: the user name"},
		{`PATCH /services/s {"url":"http://h/@a"}`, ""},
		{`PUT /services/s {"url":"http://h","path":"/a"}`, "path: ignored, because url also sets it"},
		{`PUT /services/s {"url":"https://h:81/a","protocol":"http","host":"h","port":80,"path":null}`, ""},
		{`POST /config?dry_run=1 {"_format_version":"3.0","_info":{"defaults":{"service":{"port":81}}},"services":[{"url":"http://h"}]}`, ""},
		{`PATCH /services/s {"id":"` + parentID + `"}`, "id: ignored, because the request's path"},
		{`PUT /services/s/routes/r {"paths":["/"],"service":{"name":"other"}}`, "service: ignored, because the request's path"},
		{`PUT /services/s/routes/r {"name":"r","paths":["/"],"service":{"name":"s"}}`, ""},
		{`PATCH /routes/r {"name":"renamed"}`, ""},
		{`PUT /upstreams/u {"algorithm":"consistent-hashing"}`, "round-robin is used"},
		{`PUT /upstreams/u {"hash_on":"ip"}`, ""},
		{`PATCH /upstreams/u {"algorithm":"consistent-hashing"}`, ""},
		{`PATCH /upstreams/u {"algorithm":"latency","hash_on":"ip"}`, "hash_on: it is dropped"},
		{`POST /config?dry_run=1 {"_format_version":"3.0","services":[{"url":"http://h?s3cr3t"}]}`, "url: the query"},
	} {
		got := b.send(200, c[0]).Header().Get("X-Sluice-Warning")
		if !strings.Contains(got, c[1]) || (got == "") != (c[1] == "") || strings.Contains(got, "s3cr3t") {
			t.Errorf("%s: got the warning %q, want %q and no secret", c[0], got, c[1])
		}
	}
}

func TestReferencesFollowTheirTargets(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	expect := func(request, want string) {
		t.Helper()
		if got := checksIn(t, b.send(200, request).Body.String()); got != want {
			t.Errorf("%s: got the problems %q, want %q", request, got, want)
		}
	}
	const id = "0a0a0a0a-0000-4000-8000-000000000000"
	const list = "GET /clustering/problems"
	b.send(201, `POST /workspaces {"name":"team"}`)
	b.send(201, `POST /consumers {"id":"`+id+`","username":"guest"}`)
	for _, name := range []string{id, "guest"} {
		b.send(200, `PUT /team/plugins/login {"name":"key-auth","config":{"anonymous":"`+name+`"}}`)
		expect(list, "missing_reference")
	}
	b.send(201, `POST /team/consumers {"username":"guest"}`)
	expect(list, "")
	expect("DELETE /consumers/guest?dry_run=1", "")
	expect(`PATCH /team/consumers/guest?dry_run=1 {"custom_id":"c"}`, "")
	expect(`PATCH /team/consumers/guest?dry_run=1 {"username":"other"}`, "missing_reference")
	expect("DELETE /team/consumers/guest?dry_run=1", "missing_reference")
	b.send(204, "DELETE /team/consumers/guest")
	expect(list, "missing_reference")
}

func TestCertificatesCoverTheirSNIs(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	pair := func(names ...string) string {
		c := tlstest.Issue(t, tlstest.Options{Hosts: names})
		return fmt.Sprintf(`"cert":%q,"key":%q`, c.PEM, c.KeyPEM)
	}
	expect := func(request string, want bool) {
		t.Helper()
		r := b.send(200, request)
		if got := strings.Contains(warningsOf(r)+r.Body.String(), "does not cover"); got != want {
			t.Errorf("%.120s: warned %t, want %t", request, got, want)
		}
	}

	const path = " /certificates/" + parentID
	certificate := pair("a.one.test", "*.two.test")
	for name, want := range map[string]bool{
		"A.one.test": false, "b.two.test": false, "*.two.test": false, "*.one.test": false, "a.one.*": false, "b.two.*": false, "*": false,
		"b.one.test": true, "two.test": true, "a.b.two.test": true, "*.test": true, "b.one.*": true,
	} {
		body := fmt.Sprintf(`{"snis":[%q],%s}`, name, certificate)
		expect(`POST /config?dry_run=1 {"_format_version":"3.0","certificates":[`+body+`]}`, want)
		expect("PUT"+path+" "+body, want)
		expect("GET /clustering/problems", want)
		b.send(204, "DELETE"+path)
	}

	expect("PUT"+path+` {"snis":["a.one.test"],`+certificate+"}", false)
	expect("PATCH"+path+" {"+pair("other.test")+"}", true)
	expect("PATCH"+path+` {"tags":["allow-uncovered_sni"]}`, false)
	expect("PATCH"+path+` {"tags":[],"cert":"{vault://env/c}","key":"{vault://env/k}"}`, false)
}
