package kubernetes

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// chartAlerts renders the PrometheusRule into a rule file and returns its path and text.
func chartAlerts(t *testing.T, installation string) (path, text string) {
	t.Helper()
	var rule struct{ Spec map[string]any }
	out := mustRunHelm(t, "template", "sluice", chart, installations[installation],
		"--set=serviceMonitor.enabled=true,prometheusRule.enabled=true", "--show-only=templates/prometheusrule.yaml")
	if err := yaml.Unmarshal(out, &rule); err != nil {
		t.Fatal(err)
	}
	rules, err := yaml.Marshal(rule.Spec)
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(t.TempDir(), "sluice.rules.yml")
	if err := os.WriteFile(path, rules, 0o600); err != nil {
		t.Fatal(err)
	}
	return path, string(rules)
}

func TestChartAlerts(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	program := testkit.Program(t, "promtool")
	promtool := func(args ...string) {
		if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
	testRules := func(path, file, nodeJob string) {
		tests, err := os.ReadFile("../compose/prometheus/" + file)
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Dir(path), file, []byte(strings.ReplaceAll(string(tests), dataPlane, nodeJob)))
		promtool("test", "rules", filepath.Join(filepath.Dir(path), file))
	}

	path, _ := chartAlerts(t, "hybrid")
	testRules(path, "sluice.rules.test.yml", dataPlane)

	path, text := chartAlerts(t, "stateless")
	promtool("check", "rules", path)
	if strings.Contains(text, "SluiceControlPlaneBehind") {
		t.Error("mode stateless has SluiceControlPlaneBehind, which fires for every standby")
	}

	path, text = chartAlerts(t, "single")
	promtool("check", "rules", path)
	testRules(path, "single.rules.test.yml", "sluice-gateway")
	if strings.Contains(text, `plane"}`) || !strings.Contains(text, `absent(up{job="sluice-gateway"} == 1)`) {
		t.Errorf("mode single has the wrong jobs:\n%s", text)
	}
	if _, err := runHelm(t, "template", "sluice", chart, "--set=prometheusRule.enabled=true"); err == nil ||
		!strings.Contains(err.Error(), "requires serviceMonitor.enabled") {
		t.Errorf("alerts without scraping: %v", err)
	}
}
