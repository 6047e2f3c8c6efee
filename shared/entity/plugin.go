package entity

import (
	"encoding/json"
	"slices"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is a typed plugins entity: one config of one plugin, and its scope.
type Plugin struct {
	ID           string `json:"id"`
	Name         string `json:"name"`
	InstanceName string `json:"instance_name"`
	Enabled      bool   `json:"enabled"`
	Route        *Ref   `json:"route"`
	Service      *Ref   `json:"service"`
	Consumer     *Ref   `json:"consumer"`
	// ConsumerGroup limits the config to the consumers in a group.
	ConsumerGroup *Ref `json:"consumer_group"`
	// Ordering moves the plugin relative to others; nil keeps the priority order.
	Ordering *Ordering `json:"ordering"`
	// Condition is an expression that selects the requests to run for; "" selects all.
	Condition string          `json:"condition"`
	Protocols []string        `json:"protocols"`
	Config    json.RawMessage `json:"config"`
	Tags      []string        `json:"tags"`
	CreatedAt int64           `json:"created_at"`
	UpdatedAt int64           `json:"updated_at"`
	// Partials lists the linked partials. Their values have already been copied into Config.
	Partials []PartialLink `json:"partials,omitempty"`
	// CounterScope replaces the route's ID in the keys of a rate limiter's counters.
	CounterScope string `json:"counter_scope,omitempty"`
	// LogOnly records the requests that the plugin would refuse, and lets them pass.
	LogOnly bool `json:"log_only,omitempty"`
}

// Plugins is the kind "plugins": a plugin's config, either global or scoped to a route, service,
// consumer or consumer group. lookup finds a plugin's schema, and compile validates a condition. Both
// may be nil.
func Plugins(lookup func(name string) (*schema.Schema, bool), compile func(expression string, protocols []string) error) *Def {
	if lookup == nil {
		lookup = func(string) (*schema.Schema, bool) { return nil, false }
	}

	return &Def{
		New: func() any { return new(Plugin) },
		Schema: schema.Describe(pluginsDescriptions, &schema.Schema{
			Name:          "plugins",
			PrimaryKey:    []string{"id"},
			EndpointKey:   "instance_name",
			CacheKey:      []string{"name", "route", "service", "consumer", "consumer_group"},
			Workspaceable: true,
			KeepsExtras:   true,
			Fields: []schema.Field{
				schema.ID(),
				{Name: "name", Type: schema.String, Visibility: schema.Public, Required: true},
				schema.Name().Named("instance_name").AsUnique(),
				schema.CreatedAt(),
				schema.UpdatedAt(),
				schema.ForeignTo("routes", "cascade").Named("route").Defaults(schema.Null),
				schema.ForeignTo("services", "cascade").Named("service").Defaults(schema.Null),
				schema.ForeignTo("consumers", "cascade").Named("consumer").Defaults(schema.Null),
				consumerGroupField(),
				{Name: "config", Type: schema.Record, Abstract: true},
				schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
				{Name: "enabled", Type: schema.Boolean, Default: true, Required: true},
				schema.Tags(),
				orderingField(lookup),
				conditionField(compile),
				partialsField(),
				schema.UUID().Named("counter_scope").AsExtra(),
				{Name: "log_only", Type: schema.Boolean, Default: false, Extra: true},
				schema.RecordOf().Named("expressions").AsUnsupported().AsExtra(),
			},
			TransformFor:   applyLogOnlyTag,
			SubschemaKey:   "name",
			Subschema:      lookup,
			SubschemaError: "plugin '%s' not enabled; add it to the 'plugins' configuration property",
		}),
	}
}

// consumerGroupField is the field "consumer_group". Plugins that forbid a consumer scope forbid it too.
func consumerGroupField() schema.Field {
	f := schema.ForeignTo("consumer_groups", "cascade").Named("consumer_group")
	f.Extra = true
	f.NullWith = "consumer"
	return f
}

// LogOnlyTag sets log_only for tools that do not know the field, such as decK.
const LogOnlyTag = "sluice-log-only"

func applyLogOnlyTag(plugin schema.Object, _ schema.Op, _ schema.Object) error {
	tags, _ := plugin["tags"].([]any)
	if !slices.Contains(tags, any(LogOnlyTag)) {
		return nil
	}
	if plugin["log_only"] == false {
		return schema.Violate("log_only", "cannot be false while the plugin has the tag "+LogOnlyTag)
	}
	plugin["log_only"] = true
	return nil
}

// StepName names a config's step in a plugin chain. Log-only configs have their own step, so that they
// never replace one that enforces.
func StepName(plugin string, logOnly bool) string {
	if logOnly {
		return plugin + " (log-only)"
	}
	return plugin
}
