package entity

import (
	"encoding/json"
	"errors"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// FilterChain is a typed filter_chains entity: filters in WebAssembly for a route or a service.
type FilterChain struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Enabled   bool     `json:"enabled"`
	Route     *Ref     `json:"route"`
	Service   *Ref     `json:"service"`
	Filters   []Filter `json:"filters"`
	Tags      []string `json:"tags"`
	CreatedAt int64    `json:"created_at"`
	UpdatedAt int64    `json:"updated_at"`
}

// Filter is one of a chain.
type Filter struct {
	Name    string `json:"name"`
	Enabled bool   `json:"enabled"`
	// Config is any JSON; a string is given to the filter as it is.
	Config json.RawMessage `json:"config"`
}

// FilterRules say which filters chains may have.
type FilterRules struct {
	// Names of the filters that there are.
	Names []string
	// Off says why there are none.
	Off string
	// Check tells what is wrong with the config of a filter; nil takes any.
	Check func(name string, config any) error
}

// FilterChains is the kind "filter_chains".
func FilterChains(r FilterRules) *Def {
	only := func(kind, field string) schema.Field {
		return schema.ForeignTo(kind, "cascade").Named(field).Defaults(schema.Null).AsUnique()
	}
	return &Def{
		New: func() any { return new(FilterChain) },
		Schema: schema.Describe(filterChainsDescriptions, &schema.Schema{
			Name:          "filter_chains",
			PrimaryKey:    []string{"id"},
			EndpointKey:   "name",
			AdminName:     "filter-chains",
			Workspaceable: true,
			Slow:          schema.Always, // each filter is asked
			Fields: []schema.Field{
				schema.ID(),
				schema.Name().Named("name").AsUnique(),
				{Name: "enabled", Type: schema.Boolean, Default: true, Required: true},
				only("routes", "route"),
				only("services", "service"),
				filtersField(r),
				schema.CreatedAt(),
				schema.UpdatedAt(),
				schema.Tags(),
			},
			Checks: []schema.EntityCheck{
				{MutuallyExclusive: []string{"service", "route"}},
				{AtLeastOneOf: []string{"service", "route"}},
				{Fields: []string{"filters"}, RunWithInvalid: true, FuncName: "wasm", Func: func(schema.Object) error {
					if r.Off != "" {
						return errors.New(r.Off)
					}
					return nil
				}},
			},
		}),
	}
}

func filtersField(r FilterRules) schema.Field {
	names := make([]any, len(r.Names))
	for i, name := range r.Names {
		names[i] = name
	}
	filter := schema.RecordOf(
		schema.Field{Name: "name", Type: schema.String, Required: true, OneOf: names, Err: "no such filter"},
		schema.Field{Name: "enabled", Type: schema.Boolean, Default: true, Required: true},
		FilterConfig(),
	)
	filter.Check = func(v any) error {
		o, _ := v.(schema.Object)
		name, _ := o["name"].(string)
		if r.Check == nil {
			return nil
		}
		if err := r.Check(name, o["config"]); err != nil {
			return schema.Violate("config", err.Error())
		}
		return nil
	}
	f := schema.ArrayOf(filter).Named("filters").AsRequired()
	f.LenMin = new(1)
	return f
}

// FilterConfig is the field "config" of a filter: what its JSON Schema allows, and a string
// or nothing for those without one.
func FilterConfig() schema.Field {
	return schema.Field{Name: "config", Type: schema.JSON, NotRequired: true, JSONSchema: schema.Object{
		"parent_subschema_key": "name", "namespace": "proxy-wasm-filters", "optional": true, "default": AnyFilterConfig(),
	}}
}

// AnyFilterConfig is the JSON Schema of filters that have none.
func AnyFilterConfig() schema.Object {
	return schema.Object{"$schema": "http://json-schema.org/draft-04/schema#", "type": []any{"string", "null"}}
}
