// Package routebyheader implements the route-by-header plugin, which chooses the upstream by request headers.
package routebyheader

import (
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the route-by-header plugin.
var Plugin = &pdk.Plugin{
	Name:         "route-by-header",
	Priority:     850,
	Role:         pdk.RolePolicy,
	NeverRefuses: true,
	Schema:       pluginSchema,
	Build:        pdk.Build(build),
	Traits:       trait.Plugin{Cloneable: true, SendsSecrets: trait.Nowhere, SecretAccess: trait.Redirects},
}

var pluginSchema = &schema.Schema{
	Name:   "route-by-header",
	Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig(rulesField()).DefaultingNulls()},
}

func rulesField() schema.Field {
	condition := schema.MapOf(schema.HeaderName(), schema.Field{Type: schema.String}).Named("condition").AsRequired().
		Described("Headers that the request must have, each once and with exactly this value.")
	condition.LenMin = new(1)
	upstream := schema.Host().Named("upstream_name").AsRequired().Described("Name of the upstream that replaces the service's host.")
	return schema.ArrayOf(schema.RecordOf(upstream, condition)).Named("rules").Defaults([]any{}).
		Described("The first rule that matches applies. If none does, the request goes to the service's host.")
}

type config struct {
	Rules []rule `json:"rules"`
}

type rule struct {
	Upstream  string            `json:"upstream_name"`
	Condition map[string]string `json:"condition"`
}

type plugin struct{ rules *ruleIndex }

func build(_ pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{rules: newRuleIndex(c.Rules)}
	return pdk.Phases{Access: p.access, Predict: p.predict}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	if r := p.rules.find(&x.Request); r != nil {
		x.Upstream.Host = r.Upstream
	}
	return nil
}

func (p *plugin) predict(x *pdk.Exchange) (caveat string) {
	_ = p.access(x) // always nil
	return ""
}

func (r rule) matches(q *pdk.Request) bool {
	for name, value := range r.Condition {
		if got, ok := singleHeader(q, name); !ok || got != value {
			return false
		}
	}
	return true
}

// singleHeader returns the value of a header, and whether the request has it exactly once.
func singleHeader(q *pdk.Request, name string) (string, bool) {
	if pdk.EqualFold(name, "Host") {
		return q.Host, true
	}
	name = q.Header.ResolveName(name)
	return q.Header.Get(name), q.Header.Count(name) == 1
}
