package gateway

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestValidationReportsJSON(t *testing.T) {
	valid := tempFile(t, "valid.yml", oneRoute)
	odd := tempFile(t, "odd.yml", "_format_version: '3.0'\nservices: [{name: q, url: 'http://h/?a=b'}]")
	invalid := tempFile(t, "invalid.yml", "_format_version: '3.0'\nservices: [{host: h, port: -1}]")
	conf := tempFile(t, "kong.conf", "db_cache_ttl = 0")

	for _, test := range []struct{ line, warning, failure string }{
		{line: "check --json " + conf, warning: "ignored settings in " + conf},
		{line: "check --json --log_level loud", failure: "settings: log_level"},
		{line: "check --json --declarative_config " + invalid, failure: "declarative_config: " + invalid + ":2"},
		{line: "config parse --json " + valid + " " + odd, warning: odd + ":2"},
		{line: "config parse --json " + invalid, failure: invalid + ":2"},
		{line: "config parse --json " + conf, failure: conf + " looks like a settings file"},
	} {
		code := min(len(test.failure), 1)
		out, _ := runCommand(t, code, offline(t.TempDir(), test.line)...)

		var got struct {
			Valid            bool
			Errors, Warnings []string
		}
		if err := json.Unmarshal([]byte(out), &got); err != nil {
			t.Fatalf("%s: %v:\n%s", test.line, err, out)
		}

		has := func(lines []string, start string) bool {
			return start == "" || slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, start) })
		}
		if got.Valid != (code == 0) || len(got.Errors) != code || !has(got.Errors, test.failure) || !has(got.Warnings, test.warning) {
			t.Errorf("got %s, want %+v", out, test)
		}

		for _, text := range []string{":null", "is valid", "successful"} {
			if strings.Contains(out, text) {
				t.Errorf("%s: got %s, want no %q", test.line, out, text)
			}
		}
	}
}
