package declarative_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
)

func TestDepthRefusalsNameTheLimit(t *testing.T) {
	w := newFixture(t)
	check := func() {
		for _, depth := range []int{600, 20_000} {
			lists := strings.Repeat("[", depth) + strings.Repeat("]", depth)
			for text, want := range map[string]string{
				`{"_format_version":"3.0","services":[{"host":` + lists + "}]}": "the limit is 512 levels",
				formatLine + "services:\n- host: " + lists:                      "the limit is 100 levels",
				formatLine + "services:\n" + strings.Repeat("- ", depth) + "a":  "the limit is 100 levels",
			} {
				if _, err := w.load(text); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%.50q, %d levels: got %v, want %q", text, depth, err, want)
				}
			}
		}
	}
	check()
	declarative.ForceSplit(t)
	check()
}
