package plugins_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Descriptions appear in /schemas, OpenAPI, the web UI and the plugin reference.
func TestEveryFieldIsDescribed(t *testing.T) {
	var check func(path string, fields []schema.Field)
	check = func(path string, fields []schema.Field) {
		for _, f := range fields {
			if f.Unsupported {
				continue
			}
			if f.Description == "" {
				t.Errorf("%s.%s has no description", path, f.Name)
			}
			for _, inner := range []*schema.Field{&f, f.Elements, f.Values} {
				if inner != nil {
					check(path+"."+f.Name, inner.Fields)
				}
			}
		}
	}

	kinds := append(entity.All(entity.Options{}), entity.Routes(entity.Expressions, nil))
	for _, p := range plugins.All {
		check(p.Name, p.Schema.Field("config").Fields)
		kinds = append(kinds, p.Entities...)
	}

	for _, kind := range kinds {
		check(kind.Kind(), kind.Schema.Fields)
	}

	for _, name := range entity.VaultNames() {
		s, _ := entity.VaultSchema(name)
		check(name, s.Field("config").Fields)
	}
}
