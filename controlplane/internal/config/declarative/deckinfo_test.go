package declarative_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
)

func TestIgnoredInfoIsAWarning(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for info, want := range map[string]string{
		"{owner: ops, git_tag: v1}":                               "git_tag, owner",
		"{defaults: {consumer: {}}}":                              "consumer",
		"{select_tags: [a], select_tag: [b]}":                     "select_tag",
		"{select_tags: [a], default_lookup_tags: {plugins: [a]}}": "plugins",
	} {
		var warnings string
		ctx := declarative.WithWarnings(t.Context(), func(line string) { warnings += line })
		_, _, err := w.Load(ctx, "", strings.NewReader("_format_version: '3.0'\n_info: "+info), "", false)
		if err != nil || !strings.Contains(warnings, want) {
			t.Errorf("%s: got %v and the warnings %q, want a warning about %s", info, err, warnings, want)
		}
	}
}

func TestMisplacedSelectionIsRefused(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, info := range []string{"{tags: [a]}", "{defaults: {select_tags: [a]}}", "{default_lookup_tags: {select-tags: [a]}}"} {
		if _, _, err := w.Load(t.Context(), "", strings.NewReader("_format_version: '3.0'\n_info: "+info), "", false); err == nil {
			t.Errorf("Load(%s) = nil, want an error", info)
		}
	}
}
