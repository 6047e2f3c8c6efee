package plugins

import (
	"os"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestLackingPlugins(t *testing.T) {
	page, err := os.ReadFile("../../docs/from-kong.md")
	if err != nil {
		t.Fatal(err)
	}
	kinds := entity.NewKinds(entity.Options{Plugins: Bundled().Schema})
	Bundled().ExplainMissing(kinds)
	for _, name := range lacking {
		_, err := kinds.ByKind("plugins").Schema.Process(schema.Object{"name": name}, schema.Insert, nil)
		if err == nil || !strings.Contains(err.Error(), "Sluice does not have") || strings.Contains(err.Error(), "add it") {
			t.Errorf("%s: got %v", name, err)
		}
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("docs/from-kong.md does not list %s", name)
		}
	}
}
