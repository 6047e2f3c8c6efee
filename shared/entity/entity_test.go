package entity_test

import (
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema/schematest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestStructsMatchSchemas(t *testing.T) {
	for _, d := range entity.All(entity.Options{}) {
		except := map[string][]string{
			// These fields belong to the expressions flavor.
			"routes": {"expression", "priority", "ws_id"},
			// ws_id is stored with the entity but is not a schema field.
			"services": {"ws_id"}, "consumers": {"ws_id"},
			// Data planes do not read these tags.
			"consumer_group_consumers": {"tags"},
			// Active and passive checks share their types; only active ones have intervals.
			"upstreams": {"healthchecks.passive.healthy.interval", "healthchecks.passive.unhealthy.interval"},
		}[d.Kind()]
		schematest.Agrees(t, d.Schema, d.New(), except...)
	}
	d := entity.Routes(entity.Expressions, nil)
	schematest.Agrees(t, d.Schema, d.New(), "ws_id")
}

// extraFields lists the fields that open-source Kong lacks. Nothing else may differ from the recorded
// schemas.
var extraFields = map[string][]string{
	"upstreams": {
		"sticky_sessions_cookie", "sticky_sessions_cookie_path", "sticky_sessions_cookie_attributes", "sticky_sessions_key",
		"slow_start", "zone_label", "outlier_detection", "limits",
	},
	"targets":  {"failover"},
	"plugins":  {"consumer_group", "ordering", "condition", "partials", "counter_scope", "log_only", "expressions"},
	"services": {"tls_sans", "tls_server_name", "http2"},
	"keys":     {"x5t"},
	"routes":   {"expression", "priority", "tie_break", "fallback", "listeners", "filters", "request_timeout", "try_timeout"},
}

func TestSchemasAsRecorded(t *testing.T) {
	testkit.Reference(t)
	// Kinds that open-source Kong lacks have no recorded schema.
	beyond := []string{
		"consumer_groups", "consumer_group_consumers", "workspace_names", "target_marks", "partials", "listeners", "route_backends", "route_mirrors",
		"custom_plugins", "cloned_plugins",
	}
	for _, d := range entity.NewKinds(entity.Options{}).All() {
		if slices.Contains(beyond, d.Kind()) {
			continue
		}
		t.Run(d.Kind(), func(t *testing.T) {
			schematest.AsRecorded(t, d.Schema, "entities/"+d.Kind()+".json", extraFields[d.Kind()]...)
		})
	}
	t.Run("routes of the expressions flavor", func(t *testing.T) {
		schematest.AsRecorded(t, entity.Routes(entity.Expressions, nil).Schema, "routes.expressions.json",
			"tie_break", "fallback", "listeners", "filters", "request_timeout", "try_timeout")
	})
}
