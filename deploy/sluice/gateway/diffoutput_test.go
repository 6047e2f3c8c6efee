package gateway

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestEffectListsOnlyRoutesThatChange(t *testing.T) {
	g := startConnectedGateway(t)
	const stored = `services: [{name: s, host: u}, {name: old, host: h, enabled: false}, {name: empty, host: none}, {name: other, host: o}]
upstreams: [{name: u, targets: [{target: 't:1'}]}, {name: none}]
routes:
- {name: a, service: s, paths: [/a], methods: [GET], plugins: [{name: rate-limiting, config: {minute: 1}}]}
- {name: b, service: s, paths: [/b]}
- {name: idle, service: old, paths: [/i]}
- {name: e, service: other, paths: [/e, /e/v1]}
- {name: broken, service: empty, paths: [/x]}
plugins: []
`
	g.wantLines(rootToken, "apply --yes "+g.document(stored))

	for _, c := range []struct {
		old, edited string
		total       int
		want        string
	}{
		{"name: a,", "name: a, tags: [x],", 0, "tags"},
		{"name: s,", "name: s, retries: 1,", 0, "retries"},
		{"name: u,", "name: u, tags: [x],", 0, "tags"},
		{"name: idle,", "name: idle, tags: [x],", 0, "tags"},
		{"minute: 1", "minute: 2", 0, "changes an access rule"},
		{"[/a]", "[/a, /c]", 1, "GET http://any-host/c"},
		{"[GET]", "[GET, PUT]", 1, "PUT http://any-host/a"},
		{"[/b]", "[/b], strip_path: false", 1, "http://u/b"},
		{"[/b]", "[/b], preserve_host: true", 1, "Host: any-host"},
		{"[/b]", "[/b], protocols: [https]", 1, "only https"},
		{"[/e, /e/v1]", "[/e]", 1, "GET http://any-host/e"},
		{"name: empty,", "name: empty, retries: 1,", 1, "gets 503"},
		{"t:1", "t:2", 2, "targets: t:2"},
		{"plugins: []", "plugins: [{name: cors, enabled: false}]", 4, "not in force: cors"},
		{", enabled: false", "", 1, "http://h:80/"},
	} {
		edited := g.document(strings.Replace(stored, c.old, c.edited, 1))
		g.wantLines(rootToken, "diff --json "+edited, fmt.Sprintf(`"total": %d,`, c.total), c.want)
	}
}

func TestRepeatedWarningsAreGrouped(t *testing.T) {
	g := startConnectedGateway(t)
	const message = "No request can present a key."
	var routes strings.Builder
	for i := range 101 {
		fmt.Fprintf(&routes, "- {name: r%03d, paths: [/r%03[1]d], plugins: [{name: key-auth, config: {key_in_header: false, key_in_query: false}}]}\n", i)
	}
	file := g.document("routes:\n" + routes.String())
	_, parsed := runCommand(t, 0, "config", "parse", file)
	_, compared := runCommand(t, 0, "diff", file, "--admin-url", g.admin, "--admin-token", rootToken)
	wantTexts(t, compared, "More problems are not listed.")
	for name, out := range map[string]string{"config parse": parsed, "diff": compared} {
		if strings.Count(out, message) != 1 || !strings.Contains(out, message+"\n  also: plugin key-auth on route r001, r002") {
			t.Errorf("%s: want the message once, and then the other routes:\n%.2000s", name, out)
		}
	}
	if out, _ := runCommand(t, 0, "config", "parse", "--json", file); strings.Count(out, message) != 101 {
		t.Errorf("config parse --json: want a warning for each route:\n%.2000s", out)
	}
}

func TestDuplicatesAreNamedByTheirFields(t *testing.T) {
	const id = "id: 4428ad3c-3e10-5136-8429-e58812740a10"
	g := &testGateway{t: t}
	for entities, want := range map[string]string{
		"plugins: [{name: cors}, {name: cors}]":                       "declared twice: a plugin can have only one config in each scope",
		"plugins: [{name: cors}, {name: cors, " + id + "}]":           "a plugin can have only one config in each scope",
		"upstreams: [{name: u, targets: [{target: t}, {target: t}]}]": "declared twice: another entry has the same upstream and target",
		"consumers: [{custom_id: c}, {custom_id: c}]":                 `declared twice: another entry has the custom_id "c"`,
		"services: [{host: a, " + id + "}, {host: b, " + id + "}]":    `declared twice: another entry has the id "4428ad3c`,
		"consumers: [{username: u, acls: [{group: g}, {group: g}]}]":  "declared twice: another entry has the same consumer and group",
	} {
		_, messages := runCommand(t, 1, "config", "parse", g.document(entities))
		wantTexts(t, messages, want)
	}
}

func TestProblemNamesTheStatusOfADependency(t *testing.T) {
	testkit.Integration(t)
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer collector.Close()
	g := startConnectedGateway(t)
	g.wantLines(rootToken, "apply --yes "+g.document("plugins: [{name: http-log, config: {http_endpoint: '"+collector.URL+"'}}]"))
	_, _ = g.send(http.MethodGet, g.proxy+"/", http.Header{}, "") // the 404 is logged too
	testkit.WaitFor(t, "the problem", func() bool {
		return strings.Contains(g.wantCommand(rootToken, "status", 0, ""), "the server responds with HTTP 401. Correct the credentials")
	})
}
