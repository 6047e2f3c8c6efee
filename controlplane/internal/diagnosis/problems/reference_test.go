package problems

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// runtimeAdvice is the advice that only a running gateway gives.
var runtimeAdvice = []check{cookieMisses, routeCollision, sharedRedis, untrustedProxy}

// isConfigurationAdvice reports whether the check is never posted, and is found in the configuration alone.
func isConfigurationAdvice(name check) bool {
	return checks[name].class == advice && !slices.Contains(runtimeAdvice, name)
}

func TestReferencePage(t *testing.T) {
	t.Parallel()
	var configuration, running strings.Builder
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		about := checks[name]
		if about.meaning == "" {
			t.Errorf("checks[%s] has no meaning", name)
		}

		if isConfigurationAdvice(name) {
			fmt.Fprintf(&configuration, "| `%s` | %s | %s | %s |\n", name, about.severity, about.meaning, fixCell(about.fix))
		} else {
			fmt.Fprintf(&running, "| `%s` | %s | %s | %s | %s |\n", name, about.severity, alertCell(name), about.meaning, fixCell(about.fix))
		}
	}

	template, err := os.ReadFile("testdata/reference.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	rows := strings.NewReplacer("<% configuration %>\n", configuration.String(), "<% running %>\n", running.String())
	testkit.Generated(t, "../../../../docs/reference/problems.md", rows.Replace(string(template)))
}

// alertCell says when a problem of the check is posted.
func alertCell(name check) string {
	c := checks[name].class
	hold := holdTimes[c]
	switch {
	case name == abortedRequests:
		return "As `failing_service`, [by the rules](../how-to/alerts.md#what-is-posted)"
	case c == symptom:
		return "[By the rules](../how-to/alerts.md#what-is-posted)"
	case hold == 0:
		return "No"
	case hold < time.Minute:
		return fmt.Sprintf("After %g s", hold.Seconds())
	}
	return fmt.Sprintf("After %g min", hold.Minutes())
}

// fixCell completes a fix that relies on the text of the particular problem, and shows a final command as code.
func fixCell(fix string) string {
	if fix == "" || strings.HasPrefix(fix, "Or ") {
		fix = strings.TrimSpace("Make the change that the problem names. " + fix)
	}
	return fixCommand.ReplaceAllString(fix, ": `$1`.")
}

// fixCommand matches a command that ends a sentence, such as ": sluice nodes release".
var fixCommand = regexp.MustCompile(`: (sluice [^.]+)\.?`)
