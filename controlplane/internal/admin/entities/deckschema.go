package entities

import (
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// schemaFor returns the subschema that a client is shown. For decK, a plugin's includes the Extra records that the stored plugin has.
//
// decK adds a schema's defaults to its file, and compares the result with the stored plugin. They differ if it is not
// shown a record that is in use, or is shown one that is not. So this works only for a plugin that a workspace has once.
func schemaFor(c *rest.Call, def *entity.Def, s *schema.Schema) (*schema.Schema, error) {
	if !c.FromDecK() || !isOnlyGlobal(s) {
		return s, nil
	}

	page, err := c.Catalog().List(c.Ctx, def, catalog.ListOptions{Equal: schema.Object{"name": s.Name}, Size: 1})
	if err != nil || len(page.Entities) == 0 {
		return s, err
	}
	return &schema.Schema{Name: s.Name, Fields: withUsedRecords(s.Fields, page.Entities[0]), Checks: s.Checks}, nil
}

// isOnlyGlobal reports whether a plugin's schema forbids a route, a service and a consumer.
func isOnlyGlobal(s *schema.Schema) bool {
	for _, scope := range []string{"route", "service", "consumer"} {
		if f := s.Field(scope); f == nil || f.Eq == nil {
			return false
		}
	}
	return true
}

// withUsedRecords returns a copy of fields in which no record that stored has is Extra.
func withUsedRecords(fields []schema.Field, stored schema.Object) []schema.Field {
	out := slices.Clone(fields)
	for i := range out {
		f := &out[i]
		members, ok := stored[f.Name].(schema.Object)
		if !ok || f.Type != schema.Record {
			continue
		}

		f.Extra = false
		f.Fields = withUsedRecords(f.Fields, members)
		if f.Required && len(f.Fields) == 0 { // decK leaves out such a record, but fills in a default
			f.Required = false
			f.Default = schema.Object{}
		}
	}
	return out
}
