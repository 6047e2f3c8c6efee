package gateway

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// startConnectedGateway returns once the data plane can be asked for an effect.
func startConnectedGateway(t *testing.T, flags ...string) *testGateway {
	t.Helper()
	g := startGateway(t, plugins.Bundled(), flags...)
	testkit.WaitFor(t, "the data plane", func() bool {
		_, err := g.send(http.MethodGet, g.admin+"/routes/explain?path=/", http.Header{"Kong-Admin-Token": {rootToken}}, "")
		return err == nil
	})
	return g
}

func (g *testGateway) document(entities string) string {
	return g.configFile("_format_version: '3.0'\n" + entities)
}

// wantLines runs a command, and checks that its output has each text and no secret. Runs of spaces count as one.
func (g *testGateway) wantLines(token, line string, want ...string) {
	g.t.Helper()
	out := g.wantCommand(token, line, 0, "")
	for _, text := range want {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			g.t.Errorf("%s: want %q in:\n%s", line, text, out)
		}
	}
	if strings.Contains(out, "hidden") {
		g.t.Errorf("%s shows a hidden value:\n%s", line, out)
	}
}

func TestEffectOfNewRoutes(t *testing.T) {
	g := startConnectedGateway(t)
	route := func(service, route string) string {
		return "services: [{name: s, " + service + ", routes: [{name: r, " + route + "}]}]\n"
	}
	plain := route("host: h", "paths: [/a]")

	for _, c := range []struct{ entities, want string }{
		{route("url: 'http://h'", "paths: [/a]"), "r: GET http://any-host/a -> route r -> http://h:80/ (Host: h); plugins: none"},
		{route("url: 'https://h/v1'", "paths: [/a], hosts: ['*.b.test'], strip_path: false, preserve_host: true"), "-> https://h:443/v1/a (Host: x.b.test)"},
		{
			route("host: h", `paths: ['~/(?i)a/(?!b)(?<id>\d{2})/[^/]+$'], protocols: [https], methods: [PUT]`),
			"r (only https; only PUT): PUT https://any-host/a/11/x -> route r",
		},
		{route("host: h", `paths: ['~/a/(?<version>\S+)']`), "GET http://any-host/a/x/x -> route r -> http://h:80/ "},
		{route("host: h", `paths: ['~/a/\d ']`), "GET http://any-host/a/1%20 -> route r"},
		{route("host: h", "headers: {x-key: [hidden]}"), "(x-key:******) -> route r"},
		{
			route("host: h", `expression: 'http.path ^= "/a" && http.method == "PUT" && http.queries.k == "hidden" && http.headers.x_k == "hidden"'`),
			"PUT http://any-host/a?k=****** (x-k:******) -> route r",
		},
		{route("host: h", `expression: 'http.path == "/a" && http.path == "/b"', tags: [allow-false_condition]`), "r: found no request"},
		{route("url: 'grpc://h:9'", "protocols: [grpc], paths: [/a.B/]"), "-> grpc://h:9/a.B/"},
		{route("url: 'tcp://h:9'", "protocols: [tcp], destinations: [{port: 5}]"), "tcp://any-host:5 -> route r -> tcp://h:9;"},
		{route("host: h, enabled: false", "paths: [/a]"), "no route -> 404 ! the route gets no requests: its service is disabled"},
		{
			route("url: 'http://localhost:31190'", "paths: [/a], listeners: [l]") + "listeners: [{name: l, port: 31190, protocol: http}]",
			"! localhost:31190 is the gateway's own port",
		},
		{"routes: [{name: r, paths: [/a]}]", "-> 503; plugins: none ! the route has no service"},
		{plain + "upstreams: [{name: h, targets: [{target: t}]}]", "-> http://h/ (targets: t:8000;"},
		{plain + "upstreams: [{name: h}]", "! upstream h has no target"},
		{plain + "plugins: [{name: response-transformer}, {name: response-transformer, route: r}]", "response-transformer (route; replaces the global one)"},
		{plain + "plugins: [{name: key-auth, service: s, enabled: false}]", "plugins: none; not in force: key-auth (disabled)"},
		{plain + "plugins: [{name: key-auth, protocols: [ws]}]", "plugins: none; not in force: key-auth (only ws)"},
		{plain + "consumers: [{username: u, plugins: [{name: request-termination}]}]", "plugins: none; for some consumers: request-termination"},
		{plain + "_workspace: new", "-> route r"},
		{"services: [{host: h}]", "Effect: no route changes"},
	} {
		g.wantLines(rootToken, "diff --effect "+g.document(c.entities), c.want)
	}

	g.wantLines(rootToken, "explain /a", "Route none Response 404")
	g.wantLines(rootToken, "diff --json "+g.document(plain), `"url": "http://h:80/"`)
	for _, line := range []string{"diff ", "diff --json --effect=false "} {
		if out := g.wantCommand(rootToken, line+g.document(plain), 0, ""); strings.Contains(out, "ffect") {
			t.Errorf("%s shows the effect:\n%s", line, out)
		}
	}
}

func TestEffectOnStoredRoutes(t *testing.T) {
	g := startConnectedGateway(t)
	var routes strings.Builder
	for i := range 110 {
		fmt.Fprintf(&routes, "- {name: r%03d, paths: [/r%03[1]d], service: s}\n", i)
	}
	stored := "upstreams: [{name: u, targets: [{target: 't:1'}]}]\nservices: [{name: s, host: h}, {name: b, host: u}]\nroutes:\n" +
		"- {name: balanced, paths: [/b], service: b}\n" + routes.String()
	g.wantLines(rootToken, "apply --yes --effect "+g.document(stored), "and 11 more routes, 0 of them with a warning Applied revision")
	g.wantLines(rootToken, "diff --effect "+g.document(stored+"- {name: all, paths: [/], methods: [GET], service: s}"),
		"r000: GET http://any-host/r000 -> route all", "! route all takes the request (more kinds of conditions first", "12 more routes, 11 of them")
	g.wantLines(rootToken, "diff --json "+g.document(stored+"- {name: post, paths: [/b], methods: [POST], service: s}"),
		"balanced: GET", "POST http://any-host/b: route post takes the request", "(before: route balanced)", `"total": 2,`)
	g.wantLines(rootToken, "diff --json "+g.document(strings.Replace(stored, "t:1", "t:2", 1)), "(targets: t:2;", `"total": 1,`)
	g.wantLines(rootToken, "diff --json "+g.document(stored+"plugins: [{name: cors, service: b}]"), "cors (service)", `"total": 1,`)
	g.wantLines(rootToken, "rollback --yes --effect", "balanced (deleted): GET http://any-host/b -> no route -> 404 r000")
}

func TestEffectShowsOnlyWhatTheCallerMayRead(t *testing.T) {
	g := startConnectedGateway(t)
	g.create(`/workspaces {"name":"team"}`, `/routes {"name":"hidden","paths":["/orders"],"methods":["GET"]}`,
		`/rbac/users {"name":"ci","user_token":"the-token-of-the-job"}`, `/rbac/roles {"name":"jobs"}`, `/rbac/users/ci/roles {"roles":"jobs"}`,
		`/rbac/roles/jobs/endpoints {"endpoint":"/plugins","workspace":"default","actions":"read,create"}`)
	editor := schema.GetString(g.mustWrite(http.MethodPost, "/admin-tokens", `{"name":"editor","role":"editor","workspace":"team"}`), "token")
	g.wantCommand(rootToken, "apply --yes --effect "+g.configFile(ordersFile), 0, "! route hidden takes")
	g.wantLines(editor, "diff --json "+g.configFile(ordersFile+"    port: 81"), `"a route of another workspace takes the request"`, `"winner": null`)
	g.wantLines(editor, "explain --workspace team /orders", "Route a route of another workspace")

	header := http.Header{"Kong-Admin-Token": {"the-token-of-the-job"}, "X-Sluice-Effect": {"true"}}
	out, err := g.send(http.MethodPost, g.admin+"/plugins?dry_run=1", header, `{"name":"cors"}`)
	if err != nil || strings.Contains(out, "hidden") || !strings.Contains(out, "needs the permission") {
		t.Errorf("dry run of a narrow role = %s, %v; want no effect, and the reason", out, err)
	}
}

func TestEffectNamesTheDefaultsOfANewPlugin(t *testing.T) {
	g := startConnectedGateway(t)
	plugin, _ := plugins.Bundled().Schema("rate-limiting")
	config := plugin.Field("config")
	meaningOf := func(name string) string { return (&schema.Schema{Fields: config.Fields}).Field(name).Description }
	stored := "routes: [{name: r, paths: [/]}]\nplugins:\n- {name: rate-limiting, config: {minute: 1}}\n- {name: rate-limiting, route: r, config: {minute: 2}}"
	out := g.wantCommand(rootToken, "apply --yes --effect "+g.document(stored), 0, "")
	for _, note := range []string{config.Hints.Summary, `config.limit_by is "consumer" by default: ` + meaningOf("limit_by")} {
		if strings.Count(out, "# "+note) != 1 {
			t.Errorf("want %q once in:\n%s", note, out)
		}
	}
	if strings.Contains(out, "# config.redis") || strings.Contains(out, "# config.minute") {
		t.Errorf("want no note about the unused Redis, or a field that is set, in:\n%s", out)
	}
	changed := g.document(strings.Replace(stored, "minute: 2", "minute: 2, hour: 9", 1))
	out = g.wantCommand(rootToken, "diff --effect "+changed, 0, "config.hour")
	out += g.wantCommand(rootToken, "diff "+g.document(stored+"\n- {name: jwt}"), 0, "create plugin jwt")
	if strings.Contains(out, "# ") {
		t.Errorf("want no note for an edit, and none without --effect:\n%s", out)
	}
}

func TestEffectWarnsOnlyOfRequestsThatGoElsewhere(t *testing.T) {
	g := startConnectedGateway(t)
	const stored = `services: [{name: s, host: h}]
routes:
- {name: site, service: s, paths: [/]}
- {name: admin, service: s, paths: [/admin, /internal], plugins: [{name: key-auth}]}
`
	g.wantLines(rootToken, "apply --yes "+g.document(stored))
	for _, c := range []struct{ old, edited, want string }{
		{"[/]", "[/], hosts: [a.test]", "GET http://a.test/admin: route site takes the request"},
		{", /internal", "", "GET http://any-host/internal: route site takes the request"},
		{"/internal]", "/internal], methods: [GET]", "POST http://any-host/admin: route site takes the request"},
		{"name: site", "name: renamed", `"warnings": 0`},
		{"routes:", "routes:\n- {name: u, service: s, paths: [/u]}\n- {name: post, service: s, paths: [/u], methods: [POST]}", `"warnings": 0`},
		{"routes:", "routes:\n- {name: u, service: s, paths: [/u]}\n- {name: exact, service: s, paths: [~/u$]}", `"warnings": 0`},
	} {
		g.wantLines(rootToken, "diff --json "+g.document(strings.Replace(stored, c.old, c.edited, 1)), c.want)
	}
}

// effectOfWrite sends a request such as "POST /routes {...}", and returns the headers of its response.
func (g *testGateway) effectOfWrite(token, write string) http.Header {
	g.t.Helper()
	parts := strings.SplitN(write+" ", " ", 3)
	request, err := http.NewRequestWithContext(g.t.Context(), parts[0], g.admin+parts[1], strings.NewReader(strings.TrimSpace(parts[2])))
	g.check(err)
	request.Header = http.Header{"Kong-Admin-Token": {token}, "Content-Type": {"application/json"}, effectHeader: {"true"}}
	response, err := http.DefaultTransport.RoundTrip(request)
	g.check(err)
	g.check(response.Body.Close())
	if response.StatusCode/100 != 2 {
		g.t.Fatalf("%s: status %d", write, response.StatusCode)
	}
	return response.Header
}

const effectHeader = "X-Sluice-Effect"

// linesOfDryRun returns the lines of the routes in the dry run of a write.
func (g *testGateway) linesOfDryRun(write string) (lines []string) {
	g.t.Helper()
	parts := strings.SplitN(write+" ", " ", 3)
	out, err := g.send(parts[0], g.admin+parts[1]+"?dry_run=1",
		http.Header{"Kong-Admin-Token": {rootToken}, effectHeader: {"true"}}, strings.TrimSpace(parts[2]))
	g.check(err)
	for _, route := range schema.Get(g.decode(out), "effect.routes").([]any) {
		lines = append(lines, schema.GetString(route.(schema.Object), "text"))
		if warning := schema.GetString(route.(schema.Object), "warning"); warning != "" {
			lines = append(lines, "! "+warning)
		}
	}
	return lines
}

func TestWriteShowsTheEffectOfItsDryRun(t *testing.T) {
	g := startConnectedGateway(t)
	g.create(`/services {"name":"s","host":"u"}`, `/routes {"name":"site","paths":["/"],"service":{"name":"s"}}`)
	for _, write := range []string{
		`POST /services/s/routes {"name":"r","paths":["/a"]}`,
		`PATCH /services/s {"path":"/v1"}`,
		`POST /upstreams {"name":"u"}`,
		`POST /upstreams/u/targets {"target":"t"}`,
		`POST /plugins {"name":"cors","instance_name":"all"}`,
		`POST /routes/r/plugins {"name":"cors"}`,
		`PATCH /plugins/all {"enabled":false}`,
		`PUT /routes/gets {"paths":["/"],"methods":["GET"]}`,
		`DELETE /routes/gets`,
		`DELETE /routes/r`,
		`DELETE /upstreams/u`,
		`POST /batch {"operations":[{"method":"PATCH","path":"/services/s","body":{"enabled":false}},{"method":"DELETE","path":"/plugins/all"}]}`,
		`POST /config {"_format_version":"3.0","services":[{"name":"n","host":"n","routes":[{"name":"n","paths":["/n"]}]}]}`,
		`POST /config/sync {"_format_version":"3.0","_workspace":"new","routes":[{"name":"w","paths":["/w"]}]}`,
	} {
		want := g.linesOfDryRun(write)
		got := slices.DeleteFunc(g.effectOfWrite(rootToken, write)[effectHeader], func(line string) bool { return line[0] == '#' })
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s:\ngot  %q\nwant %q", write, got, want)
		}
	}
}

func TestEffectOfWrite(t *testing.T) {
	g := startConnectedGateway(t)
	g.create(`/routes {"name":"hidden","paths":["/"]}`, `/workspaces {"name":"team"}`, `/team/routes {"name":"hidden","paths":["/t"]}`,
		`/rbac/users {"name":"ci","user_token":"the-token-of-the-job"}`, `/rbac/roles {"name":"jobs"}`, `/rbac/users/ci/roles {"roles":"jobs"}`,
		`/rbac/roles/jobs/endpoints {"endpoint":"/plugins","workspace":"default","actions":"read,create"}`)
	for _, c := range []struct{ token, write, want string }{
		{rootToken, `POST /consumers {"username":"u"}`, `^$`},
		{rootToken, `POST /services {"host":"h"}`, `^no route changes`},
		{rootToken, `POST /plugins {"name":"rate-limiting","config":{"hour":1}}`, `(?s)rate-limiting \(global\)\n.*# config.limit_by is `},
		{"the-token-of-the-job", `POST /plugins {"name":"cors"}`, `^not shown: it needs the permission[^\n]*(\n#.*)*$`},
		{rootToken, `DELETE /workspaces/team?cascade=true`, `^hidden \(deleted\): GET http://any-host/t `},
	} {
		if got := strings.Join(g.effectOfWrite(c.token, c.write)[effectHeader], "\n"); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got %q, want %s", c.write, got, c.want)
		}
	}
	head, err := strconv.Atoi(g.effectOfWrite(rootToken, "DELETE /routes/hidden").Get("X-Sluice-Revision"))
	g.check(err)
	if got := g.effectOfWrite(rootToken, fmt.Sprintf(`POST /history/%d/restore {"head":%d}`, head-1, head)).
		Get(effectHeader); !strings.Contains(got, "-> route hidden") {
		t.Errorf("effect of a rollback = %q, want the restored route", got)
	}
	out, err := g.send(http.MethodDelete, g.admin+"/routes/hidden", http.Header{"Kong-Admin-Token": {rootToken}, effectHeader: {"all"}}, "")
	if err == nil || !strings.Contains(out, effectHeader) {
		t.Errorf("invalid header: got %q, %v; want a refusal that names it", out, err)
	}
	g.read(rootToken, "/routes/hidden")
}

// By default, nginx responds with 502 if an upstream's headers exceed 4 KiB.
func TestEffectOfWriteFitsThroughAProxy(t *testing.T) {
	g := startConnectedGateway(t)
	var routes []string
	for i := range 110 {
		routes = append(routes, fmt.Sprintf(`{"name":"r%d","paths":["/r%[1]d/"]}`, i))
	}
	header := g.effectOfWrite(rootToken, `POST /config {"_format_version":"3.0","routes":[`+strings.Join(routes, ",")+`],
		"plugins":[{"name":"cors"},{"name":"jwt"},{"name":"key-auth"},{"name":"session"},{"name":"prometheus"},{"name":"proxy-cache","config":{"strategy":"memory"}}]}`)
	var text strings.Builder
	g.check(header.Write(&text))
	rest := fmt.Sprintf("and %d more routes", len(routes)-strings.Count(text.String(), "-> route"))
	if text.Len() > 4000 || !strings.Contains(text.String(), rest) || !strings.Contains(text.String(), "# ... and") {
		t.Errorf("got %d bytes, want at most 4,000, with %q and a count of notes:\n%s", text.Len(), rest, &text)
	}
}

func TestEffectOfNewRollout(t *testing.T) {
	g := startConnectedGateway(t)
	out, err := g.send(http.MethodPost, g.admin+"/rollouts", http.Header{"Kong-Admin-Token": {rootToken}, effectHeader: {"true"}},
		`{"operations":[{"method":"PUT","path":"/routes/r","body":{"paths":["/a"]}}],"stages":[{"percent":100}]}`)
	if err != nil || !strings.Contains(out, "r: GET http://any-host/a") {
		t.Errorf("POST /rollouts = %s, %v; want the line of route r", out, err)
	}
}

func TestEffectOfWriteNamesTheProblemsThatItCausesElsewhere(t *testing.T) {
	g := startConnectedGateway(t)
	g.create(`/services {"name":"s","host":"h"}`, `/services/s/routes {"name":"r","paths":["/a"],"methods":["POST"]}`,
		`/routes/r/plugins {"name":"key-auth","instance_name":"keys"}`, `/routes/r/plugins {"name":"acl","config":{"allow":["g"]}}`, `/routes {"paths":["/"]}`)
	for _, c := range []struct{ write, want string }{
		{`POST /services/s/plugins {"name":"cors"}`, "OPTIONS"},
		{`DELETE /plugins/keys`, "authentication"},
	} {
		got := g.effectOfWrite(rootToken, c.write)["X-Sluice-Warning"]
		if !strings.Contains(strings.Join(got, "\n"), c.want) {
			t.Errorf("%s: got warnings %q, want one about %s", c.write, got, c.want)
		}
	}
	if got := g.effectOfWrite(rootToken, `POST /consumers {"username":"u"}`)["X-Sluice-Warning"]; got != nil {
		t.Errorf("an unrelated write repeats the warnings %q", got)
	}
}
