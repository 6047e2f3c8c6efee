package declarative

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadFilesTakesALongListOfAnyKind(t *testing.T) {
	const entities = 200
	name := strings.Repeat("a,", maxPieceValues/entities/2) // commas count as nodes, so the list is too large for one piece

	for _, kind := range []string{"consumer_groups", "keys", "entities_of_a_custom_plugin"} {
		path := filepath.Join(t.TempDir(), "dump.yaml")
		if err := os.WriteFile(path, []byte(kind+":\n"+strings.Repeat("- name: "+name+"\n", entities)), 0o600); err != nil {
			t.Fatal(err)
		}

		files, err := ReadFiles(t.Context(), []string{path})
		if err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		if got := strings.Count(string(files.JSON), `"name"`); got != entities {
			t.Errorf("read %d %s, want %d", got, kind, entities)
		}
	}
}
