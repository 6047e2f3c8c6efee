package e2e

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// stepsDocument has entities that the changelog's upgrade steps affect, and on the route "safe" some that they do not.
const stepsDocument = `_format_version: "3.0"
upstreams:
- {name: probed, healthchecks: {active: {type: https, healthy: {interval: 60}}}}
- {name: safe, healthchecks: {active: {unhealthy: {interval: 0}}}}
services:
- name: s
  url: http://a.test
  retries: null
  routes:
  - name: r
    paths: [/r]
    plugins:
    - {name: request-transformer, config: {replace: {headers: ["Host:$(headers.tenant)"], uri: "/a?b"}}}
    - {name: request-termination, config: {status_code: 200}}
    - {name: proxy-cache, config: {strategy: memory}}
    - {name: firewall}
    - {name: key-auth, config: {key_names: []}}
    - {name: acl, config: {deny: [ann]}}
    - {name: ip-restriction, config: {deny: [192.0.2.1]}}
    - {name: redirect, config: {location: "https://a.test"}}
    - {name: oauth2, config: {enable_client_credentials: true}}
    - {name: forward-auth, config: {url: "http://a.test", upstream_headers: [X-User]}}
  - name: safe
    hosts: [safe.test]
    plugins:
    - {name: request-transformer, config: {replace: {headers: ["Host:a.test"]}}}
    - {name: request-termination}
`

// affectedBySteps has, for each step in order, the last names of the entities that its line must print. None is on the route "safe".
var affectedBySteps = []string{
	"request-transformer", "probed", "ip-restriction", "redirect", "oauth2", "forward-auth", "r", "request-termination", "proxy-cache", "firewall",
	"probed", "request-transformer", "s", "key-auth", "acl",
}

// TestUpgradeFromReleaseSteps runs the changelog's jq lines against the last release.
func TestUpgradeFromReleaseSteps(t *testing.T) {
	dir := releaseBinaries(t)
	testkit.Program(t, "jq")
	c := newClusterWithBinaries(t, dir, 0)
	c.must("POST", "/config/sync", stepsDocument, 200)

	steps := docSection(t, "../../CHANGELOG.md", "Unreleased")
	function := regexp.MustCompile(`(?ms)^affected\(\).*?^}$`).FindString(steps)
	lines := regexp.MustCompile(`(?m)^  affected '.*`).FindAllString(steps, -1)
	if len(lines) != len(affectedBySteps) {
		t.Fatalf("the changelog has %d lines, want %d", len(lines), len(affectedBySteps))
	}

	for i, line := range lines {
		script := "set -o pipefail\n" + `sluice() { "$0" "$@" --admin-url ` + c.base + "; }\n" + function + "\n" + line
		out, err := exec.CommandContext(t.Context(), "bash", "-c", script, binaryPath(t, dir, "sluice-controlplane")).CombinedOutput()
		var got []string
		for found := range strings.Lines(string(out)) {
			got = append(got, strings.TrimSpace(found[strings.LastIndex(found, ">")+1:]))
		}
		slices.Sort(got)
		if err != nil || strings.Join(got, " ") != affectedBySteps[i] || strings.Contains(string(out), "safe") {
			t.Errorf("%s: %v\n%s\nwant %s", line, err, out, affectedBySteps[i])
		}
	}
}
