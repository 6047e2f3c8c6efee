package opentelemetry

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
)

// sinkRegistry is a logger that accepts additional sinks.
type sinkRegistry interface {
	RegisterSink(sink hclog.SinkAdapter)
	DeregisterSink(sink hclog.SinkAdapter)
}

// exportLogs exports the node's log for the lifetime of the config.
func (p *plugin) exportLogs(env pdk.Env) error {
	feed, err := p.sharedFeed(env, "logs", p.LogsEndpoint)
	if err != nil {
		return err
	}
	logger, ok := env.Logger().(sinkRegistry)
	if !ok {
		env.Logger().Warn("cannot subscribe to the node's log", "plugin_id", env.PluginID())
		return nil
	}
	reader := &logSink{feed: feed, log: env.Logger()}
	logger.RegisterSink(reader)
	env.Go(func(ctx context.Context) {
		<-ctx.Done()
		logger.DeregisterSink(reader)
	})
	return nil
}

// logSink converts log messages to OTLP log records.
type logSink struct {
	feed *sink.Feed
	log  hclog.Logger
}

// Field numbers of opentelemetry.proto.logs.v1.LogRecord.
const (
	recordTime, recordSeverity, recordSeverityText, recordBody, recordAttributes, recordObserved = 1, 2, 3, 5, 6, 11
	recordTrace, recordSpan                                                                      = 9, 10
)

// idFields maps log keys to their dedicated LogRecord fields.
var idFields = map[string]protowire.Number{"trace_id": recordTrace, "span_id": recordSpan}

// severity returns OpenTelemetry's severity number and Kong's name for a log level.
func severity(l hclog.Level) (number uint64, text string) {
	switch l {
	case hclog.Trace:
		return 1, "TRACE"
	case hclog.Debug:
		return 5, "DEBUG"
	case hclog.Warn:
		return 13, "WARN"
	case hclog.Error:
		return 17, "ERR"
	default:
		return 9, "INFO"
	}
}

// Accept implements hclog.SinkAdapter. It skips the plugin's own messages, so that export failures are
// not exported to the failing collector.
func (m *logSink) Accept(name string, level hclog.Level, message string, args ...any) {
	if level < m.log.GetLevel() || strings.HasSuffix(name, "opentelemetry") {
		return
	}

	now := uint64(time.Now().UnixNano())
	number, text := severity(level)
	e := queue.NewEntry()
	b := protowire.AppendFixed64(protowire.AppendTag(e.B, recordTime, protowire.Fixed64Type), now)
	b = protowire.AppendVarint(protowire.AppendTag(b, recordSeverity, protowire.VarintType), number)
	b = protowire.AppendString(protowire.AppendTag(b, recordSeverityText, protowire.BytesType), text)
	b = protowire.AppendTag(b, recordBody, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(1+protowire.SizeBytes(len(message))))
	b = protowire.AppendString(protowire.AppendTag(b, valueString, protowire.BytesType), message)
	b = appendStringAttribute(b, recordAttributes, "logger", name)

	for i := 0; i+1 < len(args); i += 2 {
		key := fmt.Sprint(args[i])
		if field, ok := idFields[key]; ok {
			if id, err := hex.DecodeString(fmt.Sprint(args[i+1])); err == nil {
				b = protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), id)
				continue
			}
		}
		if key == "request_id" {
			key = "request.id"
		}
		b = appendStringAttribute(b, recordAttributes, key, strings.ToValidUTF8(fmt.Sprint(args[i+1]), "\uFFFD"))
	}

	e.B = protowire.AppendFixed64(protowire.AppendTag(b, recordObserved, protowire.Fixed64Type), now)
	m.feed.Put(e)
}
