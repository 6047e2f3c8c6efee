package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// ambiguousCondition is a plugin condition that is valid both in CEL and in the route expression language.
// For a request without the X-Zone header, it is true in CEL and false as a route expression.
const ambiguousCondition = `http.headers.x_zone != "inside"`

func conditionDocument(upstream string) string {
	return fmt.Sprintf(`{"_format_version":"3.0","services":[{"name":"s","url":%q,
"routes":[{"name":"r","paths":["/"],"plugins":[{"name":"key-auth","condition":%q}]}]}]}`, upstream, ambiguousCondition)
}

func TestConditionLanguages(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	warned := func(header http.Header) bool {
		return strings.Contains(header.Get("X-Sluice-Warning"), "http.headers.x_zone")
	}
	if r := c.must("POST", "/config", conditionDocument(newEcho(t, "u").URL), 201, yamlContent, waitForAll); !warned(r.header) {
		t.Errorf("POST /config: got the headers %v", r.header)
	}
	c.nodes[0].must("GET", "/", nil, 200)
	const path = "/plugins/11111111-1111-4111-8111-111111111111"
	for text, status := range map[string]int{ambiguousCondition: 200, "(" + ambiguousCondition + ") && true": 503, `kong.ctx.shared.a == 1`: 500} {
		if r := c.must("PUT", path, object{
			"name":      "request-termination",
			"condition": text,
		}, 200, waitForAll); warned(r.header) != (text == ambiguousCondition) {
			t.Errorf("%s: got the headers %v", text, r.header)
		}
		c.nodes[0].must("GET", "/", nil, status)
	}
	c.expectBadRequest("PATCH", path, `{"condition":"http.paht.startsWith('/')"}`, "http.paht")
}

func TestMigrateKeepsCELConditions(t *testing.T) {
	t.Parallel()
	kong := func(version, text string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/":
				_, _ = fmt.Fprintf(w, `{"version":%q}`, version)
			case "/plugins":
				_, _ = fmt.Fprintf(w, `{"data":[{"name":"key-auth","condition":%q}]}`, text)
			default:
				_, _ = io.WriteString(w, `{"data":[]}`)
			}
		}))
		t.Cleanup(server.Close)
		return " --from " + server.URL
	}
	g := newGateway(t)
	for version, rewritten := range map[string]bool{"3.14.0.2": false, "3.15.0.0-enterprise-edition": true} {
		output := filepath.Join(t.TempDir(), "kong.json")
		g.expect("migrate --output "+output+kong(version, ambiguousCondition), 0)
		if text, err := os.ReadFile(output); err != nil || strings.Contains(string(text), " true\"") != rewritten {
			t.Errorf("Kong %s: got %s, %v", version, text, err)
		}
	}
	g.expect("migrate --dry-run"+kong("3.14.0.2", `consumer.id != "a"`), 0, "is read as CEL")

	file := filepath.Join(t.TempDir(), "kong.json")
	if err := os.WriteFile(file, []byte(conditionDocument(newEcho(t, "u").URL)), 0o600); err != nil {
		t.Fatal(err)
	}
	g.expect("migrate --dry-run --from "+file, 0, "pass --kong-version")
	g.expect("migrate --kong-version new --from "+file, 2, "not a version")
	g.expect("migrate --kong-version 3.15 --from "+file, 0, "is rewritten")
	g.startAndWait().proxy.must("GET", "/", nil, 401)
	g.proxy.must("GET", "/", nil, 200, headers{"X-Zone", "inside"})
}

func TestConditionOnEntityNames(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	upstream := newEcho(t, "u").URL
	c.must("POST", "/config", `
_format_version: "3.0"
services:
- {name: pay, url: "`+upstream+`", routes: [{name: admin, paths: [/a]}, {name: public, paths: [/b]}]}
- {name: shop, url: "`+upstream+`", routes: [{name: admin2, paths: [/c]}]}
consumers:
- {username: guest, keyauth_credentials: [{key: g}]}
- {username: staff, keyauth_credentials: [{key: s}]}
plugins:
- name: key-auth
- name: request-termination
  condition: route.name ^= "admin" && service.name == "pay" && consumer.username == "guest"
`, 201, yamlContent, waitForAll)
	for path, status := range map[string]int{"/a?apikey=g": 503, "/a?apikey=s": 200, "/b?apikey=g": 200, "/c?apikey=g": 200, "/a": 401, "/none": 404} {
		c.nodes[0].must("GET", path, nil, status)
	}
}

// The ordering field changes when a plugin runs, and the condition field controls whether it runs.
func TestPluginOrderingAndCondition(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	c.must("POST", "/routes/one/plugins", object{"name": "key-auth"}, 201)
	n.awaitResponse("/one", 401, "No API key found")

	// request-termination has the lowest priority, but responds first when ordered before key-auth.
	id := c.must("POST", "/routes/one/plugins", object{
		"name": "request-termination", "config": object{"status_code": 403, "message": "closed"},
		"ordering": object{"before": object{"access": []string{"key-auth"}}},
	}, 201).text("id")
	n.awaitResponse("/one", 403, "closed")

	cycle := c.must("PATCH", "/plugins/"+id, object{"ordering": object{"before": object{"access": []string{"request-termination"}}}}, 400)
	if got := cycle.text("message"); !strings.Contains(got, "ordering: circular plugin ordering: request-termination before request-termination") {
		t.Errorf("refused with %q", got)
	}

	c.must("PATCH", "/plugins/"+id, object{"condition": `http.headers.x_closed == "1"`}, 200)
	n.awaitResponse("/one", 401, "No API key found")
	n.awaitResponse("/one", 403, "closed", headers{"X-Closed", "1"})

	wrong := c.must("PATCH", "/plugins/"+id, object{"condition": "http.path =="}, 400)
	if got := wrong.text("message"); !strings.Contains(got, "condition") {
		t.Errorf("refused with %q", got)
	}

	// Responses omit condition and ordering when they are unset.
	plain := c.must("PATCH", "/plugins/"+id, object{"condition": nil, "ordering": nil}, 200)
	if body := string(plain.body); strings.Contains(body, "condition") || strings.Contains(body, "ordering") {
		t.Errorf("the answer has unset fields: %s", body)
	}
	n.awaitResponse("/one", 401, "No API key found", headers{"X-Closed", "1"})
}
