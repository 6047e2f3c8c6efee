package dialect

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestEveryPathIsAFieldThatAcceptsItsValue(t *testing.T) {
	d := kong315()
	partial, _ := entity.Partials(nil).Schema.Subschema(entity.PartialRedisCE)
	schemas := []*schema.Schema{partial}
	for _, name := range entity.VaultNames() {
		vault, _ := entity.VaultSchema(name)
		schemas = append(schemas, vault)
	}
	for _, def := range entity.All(entity.Options{}) {
		schemas = append(schemas, def.Schema)
	}
	for _, p := range plugins.Bundled().Ordered() {
		schemas = append(schemas, p.Schema)
	}
	exists := map[string]bool{}
	var visit func(path string, fields []schema.Field)
	visit = func(path string, fields []schema.Field) {
		exists[path] = true
		for _, f := range fields {
			visit(path+"."+f.Name, f.Fields)
		}
	}
	for _, s := range schemas {
		d.Published(s).Compile() // panics on an invalid default
		visit(s.Name, s.Fields)
	}
	for _, path := range slices.Concat(d.required, slices.Collect(maps.Keys(d.defaults)), slices.Collect(maps.Keys(d.unset))) {
		if !exists[path] {
			t.Errorf("%s is not a field", path)
		}
	}
}
