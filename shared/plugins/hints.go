package plugins

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// withHints sets the form hints of a plugin's config and of the models in it, and returns the plugin.
func withHints(p *pdk.Plugin, hints schema.Hints) *pdk.Plugin {
	config := p.Schema.Field("config")
	config.Hints = &hints
	config.Fields = slices.Clone(config.Fields) // plugins may share the slice
	for i := range config.Fields {
		addModelHints(&config.Fields[i])
	}
	return p
}

// addModelHints lays out f if it configures a model, or a list of models.
func addModelHints(f *schema.Field) {
	if f.Elements != nil {
		f.Elements = new(*f.Elements)
		f = f.Elements
	}
	if slices.ContainsFunc(f.Fields, func(member schema.Field) bool { return member.Name == "route_type" }) {
		f.Hints = new(layout.Model(schema.Hints{}))
	}
}
