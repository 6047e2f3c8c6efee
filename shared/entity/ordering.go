package entity

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Ordering lists, by phase, the plugins that a plugin runs before and after. It has no effect on a
// config that is scoped to a consumer or consumer group.
type Ordering struct {
	Before map[string][]string `json:"before"`
	After  map[string][]string `json:"after"`
}

// AllPlugins in Ordering.Before makes a plugin run first, after only its own dependencies.
const AllPlugins = "*"

// OrderedPhase is the only phase that an Ordering can change, as in Kong. The other phases run in
// priority order.
const OrderedPhase = "access"

// orderingField is the field "ordering" of plugins.
func orderingField(lookup func(name string) (*schema.Schema, bool)) schema.Field {
	name := schema.Field{Type: schema.String, Check: func(v any) error {
		if text, ok := v.(string); ok {
			if _, known := lookup(text); !known {
				return fmt.Errorf("plugin '%s' not enabled; add it to the 'plugins' configuration property", text)
			}
		}
		return nil
	}}

	nameOrAll := schema.Field{Type: schema.String, Check: func(v any) error {
		if v == AllPlugins {
			return nil
		}
		return name.Check(v)
	}}

	side := func(which string, name schema.Field, description string) schema.Field {
		return schema.Field{
			Name:        which,
			Type:        schema.Map,
			Visibility:  schema.Public,
			Description: description,
			Keys:        &schema.Field{Type: schema.String, OneOf: []any{OrderedPhase}},
			Values:      &schema.Field{Type: schema.Array, Elements: &name},
		}
	}

	f := schema.RecordOf(
		side("before", nameOrAll, "Plugins that run after this one, by phase. * stands for all."),
		side("after", name, "Plugins that run before this one, by phase."),
	).Named("ordering")

	f.Extra = true
	f.Description = "Execution order relative to other plugins. Overrides the priority."
	return f
}

// conditionField is the field "condition" of plugins.
func conditionField(compile func(expression string, protocols []string) error) schema.Field {
	return schema.Field{
		Name:        "condition",
		Type:        schema.String,
		Visibility:  schema.PublicExpression,
		Extra:       true,
		Description: "CEL or route expression that a request must match for the plugin to run.",
		Check: func(v any) error {
			text, ok := v.(string)
			if !ok || compile == nil {
				return nil
			}
			return compile(text, nil)
		},
	}
}
