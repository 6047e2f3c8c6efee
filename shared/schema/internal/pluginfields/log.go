package pluginfields

import (
	"github.com/sluice-gateway/sluice/shared/schema/fielddef"
	"github.com/sluice-gateway/sluice/shared/schema/internal/syntax"
)

// Queue is the field "queue", which configures batching and retries of log entries.
func Queue() fielddef.Field {
	return fielddef.RecordOf(
		fielddef.Field{Name: "max_batch_size", Type: fielddef.Integer, Default: 1, Between: []float64{1, 1e6}, Description: "Maximum entries per batch."},
		fielddef.Field{
			Name:        "max_coalescing_delay",
			Type:        fielddef.Number,
			Default:     1,
			Between:     []float64{0, 3600},
			Description: "Maximum seconds to wait for a batch to fill.",
		},
		fielddef.Field{
			Name:        "max_entries",
			Type:        fielddef.Integer,
			Default:     10000,
			Between:     []float64{1, 1e6},
			Description: "Maximum queued entries. The oldest are dropped first.",
		},
		fielddef.Field{Name: "max_bytes", Type: fielddef.Integer, Description: "Maximum queued bytes. Defaults to 8 KiB times max_entries."},
		fielddef.Field{Name: "max_retry_time", Type: fielddef.Number, Default: 60, Description: "Seconds until a failing batch is dropped."},
		fielddef.Field{
			Name:        "initial_retry_delay",
			Type:        fielddef.Number,
			Default:     0.01,
			Between:     []float64{0.001, 1e6},
			Description: "Seconds before the first retry.",
		},
		fielddef.Field{
			Name:        "max_retry_delay",
			Type:        fielddef.Number,
			Default:     60,
			Between:     []float64{0.001, 1e6},
			Description: "Maximum seconds between retries.",
		},
		fielddef.Field{Name: "concurrency_limit", Type: fielddef.Integer, Default: 1, OneOf: []any{-1, 1}}.
			Described("1 sends one batch at a time, until an HTTP or gRPC collector has a backlog; -1 always sends concurrently."),
		fielddef.Field{Name: "max_senders", Type: fielddef.Integer, Default: 512, Between: []float64{1, 512}}.AsExtra().
			Described("Maximum batches that a node sends at a time. With 1, entries are sent in order."),
		fielddef.Field{Name: "failure_threshold", Type: fielddef.Integer, Default: 0}.AsUnsupported().AsExtra(),
		fielddef.Field{Name: "breaker_cooldown", Type: fielddef.Number, Default: 60}.AsUnsupported().AsExtra(),
	).Named("queue").Described("Batching and retries.").AsRequired()
}

// CustomFieldsByLua is the field "custom_fields_by_lua", which adds fields to log entries.
func CustomFieldsByLua() fielddef.Field {
	code := fielddef.Field{Type: fielddef.String, LenMin: new(1)}
	return fielddef.MapOf(code.As(fielddef.Public), code).Named("custom_fields_by_lua").Reaching(fielddef.ReachEnvironment | fielddef.ReachAllTraffic).
		Described("Map of log field names to Lua code that returns the value. nil removes a field; dots address nested fields.")
}

// LegacyQueue returns the deprecated fields retry_count, queue_size and flush_timeout, which Queue
// replaced. plugin is the name used in deprecation warnings.
func LegacyQueue(plugin string) []fielddef.Field {
	moved := func(name string, t fielddef.Type, was any, message string) fielddef.Field {
		return fielddef.Field{Name: name, Type: t, Deprecation: &fielddef.Deprecation{
			Message:          plugin + ": config." + name + message,
			RemovalInVersion: "4.0",
			OldDefault:       was,
		}}
	}
	return []fielddef.Field{
		moved("retry_count", fielddef.Integer, 10, " no longer works, please use config.queue.max_retry_time instead").
			Described("Deprecated and ignored. Use queue.max_retry_time."),
		moved("queue_size", fielddef.Integer, 1, " is deprecated, please use config.queue.max_batch_size instead").
			Described("Deprecated alias of queue.max_batch_size."),
		moved("flush_timeout", fielddef.Number, 2, " is deprecated, please use config.queue.max_coalescing_delay instead").
			Described("Deprecated alias of queue.max_coalescing_delay."),
	}
}

// Propagation is the field "propagation": which tracing headers are read and written.
func Propagation(format string) fielddef.Field {
	formats := []string{"b3", "gcp", "b3-single", "jaeger", "aws", "ot", "w3c", "datadog"}
	f := fielddef.RecordOf(
		fielddef.ArrayOf(fielddef.OneOf("b3", "gcp", "jaeger", "aws", "ot", "w3c", "datadog")).Except("instana").Named("extract").
			Described("Formats to extract the trace context from, in order. Without any, a new trace starts."),
		fielddef.ArrayOf(fielddef.Field{
			Type:      fielddef.String,
			Check:     syntax.StringCheck(syntax.CheckHeaderName),
			CheckName: "header_name",
		}).Named("clear").As(fielddef.Public).
			Described("Headers to remove after extraction."),
		fielddef.ArrayOf(fielddef.OneOf(append([]string{"preserve"}, formats...)...)).Except("instana").Named("inject").
			Described("Formats to inject into the upstream request. preserve uses the incoming format."),
		fielddef.OneOf(formats...).Except("instana").Named("default_format").AsRequired().
			Described("Format that preserve uses when the request has no trace context."),
	).Named("propagation").Described("Trace context propagation.").AsRequired()
	f.Default = fielddef.Object{"default_format": format}
	return f
}

// HeaderType is the deprecated field "header_type", which Propagation replaced.
func HeaderType(plugin string) fielddef.Field {
	f := fielddef.OneOf("preserve", "ignore", "b3", "b3-single", "w3c", "jaeger", "ot", "aws", "gcp", "datadog").Except("instana").
		Named("header_type").Defaults("preserve").
		Described("Trace header format. Deprecated: use propagation.")
	f.Deprecation = &fielddef.Deprecation{
		Message:          plugin + ": config.header_type is deprecated, please use config.propagation options instead",
		RemovalInVersion: "4.0",
		OldDefault:       "preserve",
	}
	return f
}
