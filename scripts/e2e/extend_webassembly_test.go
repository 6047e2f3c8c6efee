package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Filter chains end to end: ordering, disabled filters, plugins, validation errors, and requests whose
// filter fails or is missing on the node.
func TestWasm(t *testing.T) {
	t.Parallel()
	files := buildFilters(t, "probe", "strict", "alone")
	if err := os.WriteFile(filepath.Join(files, "strict.meta.json"), []byte(`{"config_schema":{"type":"object","required":["add"]}}`), 0o600); err != nil {
		t.Fatal(err)
	}

	on := []string{"--wasm=on", "--wasm_filters_path", files}
	c := newCluster(t, 0, on...)
	n := c.addNode(on...)
	up := newEcho(t, "up")
	c.addService("one", up.URL, "/one")
	c.addService("two", up.URL, "/two")

	if got := c.get("/").field("configuration", "wasm"); got != true {
		t.Errorf("GET / says that wasm is %v", got)
	}
	if got := c.get("/schemas/filters/probe").list("type"); got == nil && c.get("/schemas/filters/probe").field("type") == nil {
		t.Error("a filter without a schema shows none")
	}

	headerFilter := func(v string) object { return object{"name": "probe", "config": "response answer X-Filter " + v} }
	own := c.must("POST", "/routes/one/filter-chains", object{"name": "own", "tags": []string{"a"}, "filters": []any{headerFilter("route")}}, 201)
	n.awaitHeaderValues("/one", "X-Filter", "route")
	c.must("POST", "/services/one/filter-chains", object{"filters": []any{
		headerFilter("service"),
		object{"name": "probe", "enabled": false, "config": "response answer X-Filter off"},
	}}, 201)
	n.awaitHeaderValues("/one", "X-Filter", "service", "route")
	plugin := c.must("POST", "/routes/one/plugins", object{"name": "probe", "config": "response answer X-Filter plugin"}, 201).text("id")
	n.awaitHeaderValues("/one", "X-Filter", "service", "route", "plugin")
	n.awaitHeaderValues("/two", "X-Filter")

	for which, want := range map[string]int{"all": 3, "enabled": 2, "disabled": 1} {
		if got := c.get("/routes/one/filters/" + which).list("filters"); len(got) != want {
			t.Errorf("/routes/one/filters/%s shows %v", which, got)
		}
	}

	c.must("DELETE", "/plugins/"+plugin, nil, 204)
	c.must("PATCH", "/filter-chains/own", object{"enabled": false}, 200)
	n.awaitHeaderValues("/one", "X-Filter", "service")
	if got := c.must("GET", "/filter-chains/"+own.text("id")+"/route", nil, 200).text("name"); got != "one" {
		t.Errorf("the chain's route is %q", got)
	}
	if got := c.get("/tags/a").list("data"); len(got) != 1 || got[0]["entity_name"] != "filter_chains" {
		t.Errorf("the tag a has %v", got)
	}

	for _, tt := range []struct {
		path  string
		body  object
		field string
		want  string
	}{
		{"/services/one/filter-chains", object{"filters": []any{headerFilter("x")}}, "name", "unique constraint violation"},
		{"/services/two/filter-chains", object{"filters": []any{object{"name": "none"}}}, "message", "no such filter"},
		{"/services/two/filter-chains", object{"filters": []any{object{"name": "strict", "config": object{}}}}, "message", "property add is required"},
		{
			"/services/two/filter-chains",
			object{"filters": []any{object{"name": "probe", "config": object{}}}},
			"message", "wrong type: expected one of string, null, got object",
		},
		{
			"/services/two/filter-chains",
			object{"filters": []any{object{"name": "probe", "config": "configure refuse not so"}}},
			"message", "rejected its configuration: not so",
		},
		{"/services/two/plugins", object{"name": "strict", "config": object{}}, "message", "property add is required"},
		{"/plugins", object{"name": "probe"}, "message", "at least one of these fields must be non-empty: 'service', 'route'"},
	} {
		status := 400
		if tt.field == "name" {
			status = 409
		}
		if got := c.must("POST", tt.path, tt.body, status).text(tt.field); !strings.Contains(got, tt.want) {
			t.Errorf("POST %s %v: %q, want %q", tt.path, tt.body, got, tt.want)
		}
	}

	// A filter that hangs during configuration is eventually rejected, and does not block other writes.
	hung := make(chan response, 1)
	go func() {
		hung <- *c.try("POST", "/services/two/filter-chains", object{"filters": []any{object{"name": "probe", "config": "configure loop"}}})
	}()
	for i := range 20 {
		c.must("PUT", "/consumers/meanwhile", object{"custom_id": strconv.Itoa(i)}, 200)
	}
	select {
	case r := <-hung:
		t.Errorf("others have waited for a filter that hangs, which got %d %s, %v", r.status, r.body, r.err)
	default:
		if r := <-hung; r.status != 400 {
			t.Errorf("a filter that hangs gets %d %s, %v", r.status, r.body, r.err)
		}
	}

	// A failing filter fails only its own request, with Kong's error message.
	c.must("POST", "/services/two/filter-chains", object{
		"name":    "two",
		"filters": []any{object{"name": "probe", "config": "response answer X-Filter two"}},
	}, 201)
	n.awaitHeaderValues("/two", "X-Filter", "two")
	if r := n.must("GET", "/two", nil, 500, headers{"X-Probe", "request trap now"}); !strings.Contains(string(r.body), "An unexpected error occurred") {
		t.Errorf("a trap is answered with %d %s", r.status, r.body)
	}
	if r := n.must("GET", "/two", nil, 418, headers{"X-Probe", "request reply 418 short"}); string(r.body) != "short\n" || r.header.Get("X-Filter") != "two" {
		t.Errorf("a local response is %d %q with %v", r.status, r.body, r.header)
	}
	if r := n.get("/two", headers{"X-Probe", "body upper"}); r.status != 200 || !strings.Contains(string(r.body), `"NAME":"UP"`) {
		t.Errorf("a changed body is %d %s", r.status, r.body)
	}
	n.awaitOutput("as it was told")

	// The node restarts with its filters while the control plane is down.
	c.control.kill()
	n.kill()
	n.start()
	n.awaitReady()
	n.awaitHeaderValues("/two", "X-Filter", "two")
	c.control.start()
	c.awaitAdminAPI()

	// A node that lacks a filter reports it, fails only that filter's requests, and applies later
	// changes.
	lacking := c.addNode("--wasm=on", "--wasm_filters_path", files, "--wasm_filters", "strict,alone")
	lacking.must("GET", "/two", nil, 500)
	c.addService("three", up.URL, "/three")
	lacking.get("/three")
	eventually(t, waitTimeout, func() error {
		row := c.listNodes()[strings.TrimPrefix(lacking.label, "name:")]
		if text := fmt.Sprint(row["left_out"]); !strings.Contains(text, "filter_chains") || !strings.Contains(text, "does not have the filter probe") ||
			row["sync_status"] != "filter_set_incompatible" {
			return fmt.Errorf("the list says %v of it, %v", row["sync_status"], text)
		}
		return nil
	})
}

// With wasm off, filter chains are rejected on every endpoint, as in Kong.
func TestWasmOff(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	for _, path := range []string{"/filter-chains", "/filter-chains/x", "/routes/x/filter-chains", "/services/x/filter-chains", "/routes/x/filters/all"} {
		if got := c.must("GET", path, nil, 400).text("message"); got != "this endpoint is only available when wasm is enabled" {
			t.Errorf("GET %s: %s", path, got)
		}
	}
	r := c.must("POST", "/config", object{"_format_version": "3.0", "services": []any{object{
		"name": "s", "url": "http://127.0.0.1", "filter_chains": []any{object{"filters": []any{object{"name": "x"}}}},
	}}}, 400)
	if !strings.Contains(string(r.body), "wasm support is not enabled") {
		t.Errorf("a declared chain: %s", r.body)
	}
}

// decK writes and reads filter chains.
func TestDeckWasm(t *testing.T) {
	t.Parallel()
	files := buildFilters(t, "probe")
	c := newCluster(t, 0, "--wasm=on", "--wasm_filters_path", files)
	d := newDeck(t, c.base)

	const text = `
_format_version: "3.0"
services:
- name: s
  url: http://127.0.0.1:1
  filter_chains:
  - name: chain
    enabled: true
    filters:
    - name: probe
      enabled: true
      config: response answer X-Filter deck
`

	if got := d.sync(text); got != (syncCounts{Created: 2}) {
		t.Fatalf("sync: %+v", got)
	}
	if got := c.get("/filter-chains/chain").list("filters"); len(got) != 1 || got[0]["config"] != "response answer X-Filter deck" {
		t.Errorf("the chain has %v", got)
	}

	if got := d.sync(text); got != (syncCounts{}) {
		t.Errorf("the same again: %+v", got)
	}
	if got := d.dump(); !strings.Contains(got, "response answer X-Filter deck") {
		t.Errorf("the dump has no chain:\n%s", got)
	}
}
