package gateway

import (
	"encoding/json"
	"encoding/xml"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
)

// These tests are not parallel, because "sluice test" blocks the network of the whole process.

func runCommand(t *testing.T, wantCode int, args ...string) (stdout, stderr string) {
	t.Helper()
	var out, errs recorder
	p := singleProcessProgram(plugins.Bundled())
	p.Stdout = &out
	p.Stderr = &errs
	if code := p.Run(args); code != wantCode {
		t.Fatalf("sluice %v exited with %d, want %d:\n%s%s", args, code, wantCode, &out, &errs)
	}
	return out.String(), errs.String()
}

func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantTexts(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("output lacks %q:\n%s", text, output)
		}
	}
}

func TestCasesRunWithoutNetwork(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(net.Conn, http.ConnState) { t.Error("sluice test opened a connection") }
	server.Start()
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("DECK_PORT", port)
	out, _ := runCommand(t, 0, "test", "--cases", "testdata/cases/cases.yml", "testdata/cases")
	wantTexts(t, out, "15 passed, 0 failed", "reached:\n  forgotten\n\n", "127.0.0.1:"+port+" counted as down", "tcp-log did not run",
		"basic-auth did not run", "rate-limiting used policy local instead of redis", "give its value under secrets")
}

const oneRoute = `_format_version: "3.0"
services: [{name: s, url: "http://s.test", routes: [{name: r, paths: [/r]}]}]
`

func TestFailedCasesAreReported(t *testing.T) {
	cases := tempFile(t, "cases.yml", `tests:
- name: all <wrong>
  request: {path: /r}
  expect:
    status: 201
    route: other
    service: null
    consumer: bob
    headers: {Content-Type: null, Via: {contains: nginx}}
    body: {id: 1}
    upstream: {method: PUT, host: other, path: /r, headers: {X-A: b}, body: text}
- expect: {upstream: {path: /}}
- expect: {status: 404}
`)

	junit := filepath.Join(t.TempDir(), "junit.xml")
	out, _ := runCommand(t, 3, "test", "--json", tempFile(t, "kong.yml", oneRoute), "--junit", junit, "--cases", cases)
	wantTexts(t, out, "cases.yml:5: tests[1].expect.status: got 200, want 201", "got no request, want a request",
		`"reason": "no route`, `"unreached_routes": []`)

	var report struct{ Tests []struct{ Failures []string } }
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Tests[0].Failures) != 12 {
		t.Errorf("want 12 failures of the first case, got error %v and:\n%s", err, out)
	}

	text, _ := os.ReadFile(junit)
	var suites struct {
		Failures []string `xml:"testsuite>testcase>failure"`
	}
	if err := xml.Unmarshal(text, &suites); err != nil || len(suites.Failures) != 2 {
		t.Errorf("want 2 JUnit failures, got error %v and:\n%s", err, text)
	}
}

func TestInvalidCasesAreLocated(t *testing.T) {
	config := tempFile(t, "kong.yml", oneRoute)
	cases := tempFile(t, "cases.yml", `tests:
- expect: {staus: 200}
- request: {path: r, headers: {"a b": c}}
  expect: {status: ok, upstream: s}
- name: checks nothing
skip_plugins: [jwt]
`)
	_, errs := runCommand(t, 1, "test", "--cases", cases, config)
	wantTexts(t, errs, "cases.yml:2: tests[1].expect.staus: unknown field", "cases.yml:3: tests[2].request.path:", "cases.yml:3: tests[2].request.headers",
		"cases.yml:4: tests[2].expect.status:", "cases.yml:4: tests[2].expect.upstream:", "cases.yml:5: tests[3].expect:", "cases.yml:6: skip_plugins:")
	_, errs = runCommand(t, 1, "test", "--cases", tempFile(t, "empty.yml", "{}"), config)
	wantTexts(t, errs, "empty.yml: tests: expected at least one case")
	_, errs = runCommand(t, 1, "test", "--cases", cases, tempFile(t, "bad.yml", oneRoute+"plugins: [{name: nope}]"))
	wantTexts(t, errs, "bad.yml:3: ")
	runCommand(t, 2, "test", config)
}

func TestImportedOpenAPIServes(t *testing.T) {
	for flags, cases := range map[string]string{
		"--select-tag pets": `tests:
- {request: {method: POST, path: /pets, body: {}}, expect: {route: pet-shop_addpet, upstream: {path: /v1/pets, headers: {Host: "pets.test:8443"}}}}
- {request: {method: PUT, path: /pets, body: {name: null}}, expect: {status: 200}}
- {request: {method: PUT, path: /pets, body: {name: a, mother: {}}}, expect: {status: 400}}
- {request: {path: /pets/1}, expect: {status: 200, route: pet-shop_pets-pet-id_get}}
- {request: {path: /pets/0}, expect: {status: 400}}
- {request: {path: /pets/1.json}, expect: {status: 401, service: pet-shop_pets-pet-id-json_get}}
- {request: {path: /pets/mine}, expect: {route: pet-shop_pets-mine_get}}
- {request: {path: /pets/1/toys}, expect: {status: 404}}`,
		"--validate --mock": `tests:
- {request: {method: POST, path: /pets, body: {}}, expect: {status: 400}}
- {request: {method: POST, path: /pets, body: {name: a}}, expect: {body: {name: Rex}, upstream: false}}`,
		"--json --validate --server http://staging.test": `tests:
- {request: {path: /pets/mine}, expect: {upstream: {host: staging.test, path: /pets/mine}}}`,
	} {
		config, _ := runCommand(t, 0, slices.Concat([]string{"import", "openapi", "testdata/openapi/openapi.yaml"}, strings.Fields(flags))...)
		runCommand(t, 0, "test", "--cases", tempFile(t, "cases.yml", cases), tempFile(t, "kong.yml", config))
	}
}

func TestCasesSeeAConvertedToolCall(t *testing.T) {
	config := tempFile(t, "kong.yml", oneRoute+`plugins:
- {name: ai-mcp-proxy, route: r, config: {mode: conversion-listener, tools: [{name: users, description: d, path: users}]}}
`)
	cases := tempFile(t, "cases.yml", `tests:
- request: {method: POST, path: /r, body: {jsonrpc: "2.0", id: 1, method: tools/call, params: {name: users}}}
  expect: {upstream: {method: GET, host: s.test, path: /users}}
- request: {method: POST, path: /r, body: {jsonrpc: "2.0", id: 1, method: tools/call, params: {name: other}}}
  expect: {upstream: false}
`)
	out, _ := runCommand(t, 0, "test", "--cases", cases, config)
	wantTexts(t, out, "2 passed, 0 failed")
}
