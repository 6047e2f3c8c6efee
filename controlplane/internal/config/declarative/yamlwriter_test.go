package declarative_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// The texts are all sequences of three pieces, as a field and as an element of a list.
func TestDumpedTextsAreReadBackUnchanged(t *testing.T) {
	pieces := []string{"", "a", "\n", "a\n", "\n\n", " ", "\t", "\n\tb", "\n  \n", "# c\n", "- d: e\n", "---\n", "\r\n", "\u0085", `${{ env "X" }}`, `"'\`}
	var texts, consumers []any
	for _, a := range pieces {
		for _, b := range pieces {
			for _, c := range pieces {
				texts = append(texts, a+b+c)
				consumers = append(consumers, schema.Object{"custom_id": a + b + c})
			}
		}
	}

	want := schema.Object{"consumers": consumers, "_ignore": texts}
	text, err := declarative.WriteYAML(want)
	if err != nil || !strings.Contains(text, "custom_id: |\n      a\n      a\n") {
		t.Fatalf("WriteYAML() has no block, or failed: %v", err)
	}

	file := filepath.Join(t.TempDir(), "dump.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	check := func() {
		files, err := declarative.ReadFiles(t.Context(), []string{file})
		if err != nil {
			t.Fatal(err)
		}
		got, _ := schema.DecodeObject(files.JSON)
		delete(got, "_plugin_configs")
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%.2000s", diff)
		}
	}
	check()
	declarative.ForceSplit(t)
	check()
}
