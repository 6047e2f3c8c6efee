package trait

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Names are names of one kind. An offer without Values has every name. A selection matches if one of its Values is offered.
type Names struct {
	// Kind is a noun, such as "model". Field is the path of a selection.
	Kind, Field string
	Values      []string
}

// Kinds of [Names]. The values of KindTool are those of [ToolKey].
const (
	KindProvider = "provider"
	KindModel    = "model"
	KindTool     = "tool"
)

// ToolKey ignores the case of an MCP tool's name, as a server may.
func ToolKey(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// Offer offers one name. It offers every name for one that is empty, or a template that a request fills in.
func Offer(kind, name string) Names {
	if name == "" || strings.Contains(name, "$(") {
		return Names{Kind: kind}
	}
	return Names{Kind: kind, Values: []string{name}}
}

// OffersModels returns [Plugin.Offers] for a plugin that has a model's config, or a list of them, at a path.
func OffersModels(path string) func(plugin schema.Object) []Names {
	return func(plugin schema.Object) (list []Names) {
		value := schema.Get(plugin, path)
		targets, _ := value.([]any)
		if len(targets) == 0 { // it is one record, or a partial supplies it
			targets = []any{value}
		}
		for _, target := range targets {
			o, _ := target.(schema.Object)
			list = append(list, Offer(KindProvider, schema.GetString(o, "model.provider")), Offer(KindModel, schema.GetString(o, "model.name")))
		}
		return list
	}
}
