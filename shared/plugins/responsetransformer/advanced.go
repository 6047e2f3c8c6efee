package responsetransformer

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/layout"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const advancedName = "response-transformer-advanced"

// Advanced is the response-transformer-advanced plugin.
var Advanced = &pdk.Plugin{
	Name:         advancedName,
	Priority:     800,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       advancedSchema(),
	Build:        pdk.Build(buildAdvanced),
	LuaFields:    []string{"transform.functions"},
	Traits: trait.Plugin{
		Cloneable: true,

		IgnoredInput: layout.RemovedRequestHeader,
		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Blind,
		Denials:      denials,
	},
}

func advancedSchema() *schema.Schema {
	ifStatus := listField("if_status", "").Described("Status codes, or ranges such as 200-299, to which the operation applies. Empty means all.")
	values := []schema.Field{listField("json", pairPattern), jsonTypesField(), listField("headers", pairPattern), ifStatus}
	body := schema.Field{Name: "body", Type: schema.String}.Described("Replaces the whole body, of any type.")
	removed := listField("headers", "").Described("Response headers. name:value or name:/regex/ removes only those values.")
	functions := listField("functions", "").Described("Lua chunks that each return a function, which takes and returns the decoded body.")
	functions.Reach = schema.ReachEnvironment | schema.ReachAllTraffic

	return schema.Describe(responseTransformerDescriptions, &schema.Schema{
		Name: advancedName,
		Slow: schema.Always, // it may compile Lua
		Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig(
			operationField("remove", "Names to remove.", listField("json", ""), removed, ifStatus),
			operationField("rename", "Names to change, as old:new.", renameHeadersField(), ifStatus),
			operationField("replace", "Values to set only if present, as name:value.", slices.Concat(values, []schema.Field{body})...),
			operationField("add", "Values to set only if absent, as name:value.", values...),
			operationField("append", "Values to add alongside existing ones, as name:value.", values...),
			operationField("allow", "Names to keep after those edits. Empty keeps all.", schema.ArrayOf(schema.Field{Type: schema.String}).Named("json")),
			operationField("transform", "Lua code that edits a JSON body last.", functions, listField("json", "").AsUnsupported(), ifStatus),
			schema.Field{Name: "dots_in_keys", Type: schema.Boolean, Default: true}.
				Described("If false, the JSON names of every operation are paths, such as `a.b`, `a[*].b` or `a[1]`."),
		).
			With(schema.Public, "remove rename allow replace.if_status add.if_status append.if_status transform.if_status").
			With(schema.PublicName, "replace.json replace.headers add.json add.headers append.json append.headers")},
	})
}

type advancedConfig struct {
	config
	Allow      stepConfig `json:"allow"`
	Transform  stepConfig `json:"transform"`
	DotsInKeys *bool      `json:"dots_in_keys"`
}

// conditionalNames lists the operations that have if_status, in the order of conditionalSteps.
var conditionalNames = [...]string{"remove", "rename", "replace", "add", "append", "transform"}

func (c *advancedConfig) conditionalSteps() []*stepConfig {
	return []*stepConfig{&c.Remove, &c.Rename, &c.Replace, &c.Add, &c.Append, &c.Transform}
}

// buildAdvanced builds one transformer for each combination of operations that a status can select.
func buildAdvanced(env pdk.Env, c advancedConfig) (phases pdk.Phases, err error) {
	conditions, err := parseConditions(&c)
	if err != nil {
		return pdk.Phases{}, err
	}
	functions, err := kit.CompileChain(env, advancedName, "transform.functions", c.Transform.Functions)
	if err != nil {
		return pdk.Phases{}, err
	}

	slot := env.Slot()
	variants := map[selection]*plugin{}
	for status := minStatus - 1; status <= maxStatus; status++ { // minStatus-1 stands for all invalid statuses
		selected := conditions.selectFor(status)
		if variants[selected] != nil {
			continue
		}
		p, err := newVariant(c, selected, functions)
		if err != nil {
			return pdk.Phases{}, err
		}

		p.slot = slot
		p.log = env.Logger()
		variants[selected] = p
		phases.HeaderFilter = p.headerFilter
		if p.editsBody() {
			phases.BodyFilter = bodyFilter(slot)
		}
	}

	if len(variants) > 1 {
		phases.HeaderFilter = func(x *pdk.Exchange) error {
			return variants[conditions.selectFor(x.Response.Status)].headerFilter(x)
		}
	}
	return phases, nil
}

func newVariant(c advancedConfig, selected selection, functions kit.Chain) (*plugin, error) {
	for i, step := range c.conditionalSteps() {
		if !selected[i] {
			*step = stepConfig{}
		}
	}
	if len(c.Transform.Functions) == 0 {
		functions = nil
	}
	p := newPlugin(c.config)
	p.replacement = []byte(c.Replace.Body)
	var err error
	p.headers.remove, p.removedValues, err = parseHeaderRemovals(c.Remove.Headers)
	if err != nil {
		return nil, schema.Violate("config.remove.headers", err.Error())
	}
	p.document, err = newDocumentRules(&c, functions)
	return p, err
}
