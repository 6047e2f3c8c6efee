package gateway

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

const (
	matchedSecret = "s3cr3t"
	// injection matches rule 942100, and so does escapedInjection in a query.
	injection        = matchedSecret + "' or 1=1--"
	escapedInjection = matchedSecret + "%27%20or%201%3D1--"
)

// pasteExclusions runs "sluice test" on requests that the firewall refuses, and again with the exclusions that it has
// printed. They must admit those requests, and otherCases must pass both times. It returns the first output.
func pasteExclusions(t *testing.T, otherCases string, requests ...string) string {
	t.Helper()
	var cases strings.Builder
	cases.WriteString("tests:\n" + otherCases)
	for _, request := range requests {
		fmt.Fprintf(&cases, "- {name: false alarm, request: %s, expect: {status: 200}}\n", request)
	}
	casesFile := tempFile(t, "cases.yml", cases.String())

	var config strings.Builder
	config.WriteString(oneRoute + "plugins:\n- name: firewall\n")
	out, _ := runCommand(t, 3, "test", "--cases", casesFile, tempFile(t, "kong.yml", config.String()))
	wantTexts(t, out, fmt.Sprintf("passed, %d failed", len(requests)))
	if strings.Contains(out, matchedSecret) {
		t.Errorf("the output has the value that matched:\n%s", out)
	}

	config.WriteString("  config:\n    exclusions:\n")
	for _, found := range regexp.MustCompile(`exclusion: (.*)`).FindAllStringSubmatch(out, -1) {
		config.WriteString("    - " + found[1] + "\n")
	}
	runCommand(t, 0, "test", "--cases", casesFile, tempFile(t, "kong.yml", config.String()))
	return out
}

func TestCasesShowExclusionsToPaste(t *testing.T) {
	const otherArgument = `- {name: attack, request: {path: "/r?other=` + escapedInjection + `"}, expect: {status: 403, upstream: false}}` + "\n"
	out := pasteExclusions(t, otherArgument,
		`{path: "/r?q=`+escapedInjection+`"}`,
		`{path: /r, headers: {Cookie: "session=`+injection+`"}}`,
		`{path: /r, headers: {Referer: "`+injection+`"}}`,
		`{path: /r, method: POST, body: {items: [{note: fine}, {note: "`+injection+`"}]}}`,
	)

	wantTexts(t, out, "reason for 403: firewall: ",
		`rule 942100 matched argument json.items.*.note: "SQL Injection`,
		`exclusion: {"rule":942100,"argument":"json.items.*.note"}`)
	if strings.Contains(out, "for this rule alone") {
		t.Errorf("the output repeats an exclusion:\n%s", out)
	}

	out = pasteExclusions(t, otherArgument, `{path: /r, method: POST, body: {note: "Bring tea; sleep well"}}`)
	wantTexts(t, out, `exclusion: {"tag":"language-shell","argument":"json.note"}`, `for this rule alone: {"rule":932235,"argument":"json.note"}`)
}

// A client chooses the names in an exclusion. They must reveal no data, and be safe in a terminal, in a shell's single
// quotes and in a file with templates.
func TestCasesShowOnlyPlainNames(t *testing.T) {
	out := pasteExclusions(t, "",
		`{path: "/r?a_`+escapedInjection+`"}`,
		`{path: "/r?b_%1B%5B2J%27%22%FF.b=`+escapedInjection+`"}`,
		`{path: "/r/%1B%5B2J%27/app.log"}`,
		`{path: "/r?c_%24%7B%7B%20env%20%60DECK_X%60%20%7D%7D=`+escapedInjection+`"}`,
	)

	if strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }) {
		t.Errorf("the output has a control character:\n%q", out)
	}
	if found := regexp.MustCompile(`exclusion: .*'.*`).FindString(out); found != "" {
		t.Errorf("%s ends a shell's quotes", found)
	}
}

func TestCasesOfferNoBareWildcard(t *testing.T) {
	cases := tempFile(t, "cases.yml", `tests: [{name: a, request: {path: "/r?`+escapedInjection+`"}, expect: {status: 200}}]`)
	out, _ := runCommand(t, 3, "test", "--cases", cases, tempFile(t, "kong.yml", oneRoute+"plugins:\n- name: firewall\n"))

	wantTexts(t, out, "rule 942100 matched argument *", "no exclusion is offered")
	if strings.Contains(out, "exclusion: ") {
		t.Errorf("got an exclusion:\n%s", out)
	}
}

// A log-only firewall refuses nothing, so its case passes, and only --json has the matches.
func TestCasesShowMatchesOfLogOnlyFirewall(t *testing.T) {
	cases := tempFile(t, "cases.yml", `tests:
- {request: {path: "/r?q=1%27%20or%201%3D1--"}, expect: {status: 200, upstream: true}}
- {request: {path: "/r?q=1"}, expect: {status: 200, upstream: true}}
`)
	config := tempFile(t, "kong.yml", oneRoute+"plugins: [{name: firewall, log_only: true}]\n")

	out, _ := runCommand(t, 0, "test", "--json", "--cases", cases, config)
	var report struct {
		Tests []struct {
			Matches []pdk.RuleMatch `json:"rule_matches"`
		}
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Tests) != 2 {
		t.Fatalf("got %s (%v), want a report of two cases", out, err)
	}

	if got := report.Tests[0].Matches; len(got) != 1 || got[0].Rule != 942100 || got[0].Part != "argument q" {
		t.Errorf("got %s, want rule 942100 on argument q in the first case", out)
	}
	if got := report.Tests[1].Matches; got != nil {
		t.Errorf("got %s, want no rule_matches in the second case", out)
	}
}
