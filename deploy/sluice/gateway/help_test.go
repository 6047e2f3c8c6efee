package gateway

import (
	"regexp"
	"strings"
	"testing"
)

func TestHelpFitsOnOneScreen(t *testing.T) {
	for _, p := range allPrograms() {
		for line, want := range map[string]string{"help": "\n  start ", "--help": "help all", "start --help": "\n  --prefix DIR"} {
			out, code := runLine(p, line)
			if code != 0 || !strings.Contains(out, want) {
				t.Errorf("%s %s: exit code %d, want 0 and %q:\n%s", p.Name, line, code, want, out)
			}
			if strings.Count(out, "\n") > 24 || regexp.MustCompile(`.{81}`).MatchString(out) {
				t.Errorf("%s %s does not fit in 24 lines of 80 columns:\n%s", p.Name, line, out)
			}
		}
	}
}

func TestStartHelpAgreesWithTheSettings(t *testing.T) {
	row := regexp.MustCompile(`(?m)^  --(\w+) .*?(?:\(default: (.*)\))?$`)
	for _, p := range allPrograms() {
		help, _ := runLine(p, "start --help")
		all, _ := runLine(p, "config")
		rows := row.FindAllStringSubmatch(help, -1)
		if p.SingleProcess && len(rows) != 10 {
			t.Errorf("start --help lists %d settings, want 10:\n%s", len(rows), help)
		}
		for _, r := range rows {
			if want := strings.TrimSpace(r[1] + " = " + r[2]); !strings.Contains(all, want) {
				t.Errorf("%s config lacks %q, which start --help lists", p.Name, want)
			}
		}
	}
}

func TestHelpLeadsToTheHistory(t *testing.T) {
	for line, want := range map[string]string{"help": "\n  history ", "rollback --help": `"history"`} {
		out, _ := runCommand(t, 0, strings.Fields(line)...)
		wantTexts(t, out, want)
	}
}
