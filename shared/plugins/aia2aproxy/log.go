package aia2aproxy

import (
	"cmp"
	"maps"
	"net/http"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
)

func (p *plugin) log(x *pdk.Exchange) {
	c, ok := (*x.Slot(p.slot)).(*call)
	if !ok {
		return
	}

	o := &c.outcome
	o.endMessage()
	if o.failure == "" && x.Response.Status >= http.StatusBadRequest {
		o.failure = text(strconv.Itoa(x.Response.Status))
	}

	entry := map[string]any{
		"method": c.method, "binding": c.binding, "id": string(c.id), "error": string(o.failure),
		"task_id": string(o.taskID), "task_state": string(o.state), "context_id": string(o.contextID),
		"latency": x.Done.Sub(x.Start).Milliseconds(), "response_body_size": o.size, "streaming": o.streaming,
	}

	maps.DeleteFunc(entry, func(_ string, v any) bool { return v == "" })
	if o.streaming {
		entry["ttfb_latency"] = o.began.Sub(x.Start).Milliseconds()
		entry["sse_events_count"] = o.events
	}
	if p.Logging.Payloads {
		entry["payload"] = map[string]any{"request": record.RedactBody(x, string(c.request.bytes)), "response": record.RedactBody(x, string(c.response.bytes))}
	}

	x.SetLogValue("ai.a2a.rpc", []any{entry}, pdk.LogSet)
	if x.Trace.On != 0 {
		c.addSpan(x, entry)
	}
}

// spanAttributes pairs the fields of a log entry with their attributes.
var spanAttributes = [][2]string{
	{"task_id", "kong.a2a.task.id"},
	{"task_state", "kong.a2a.task.state"},
	{"context_id", "kong.a2a.context.id"},
	{"error", "kong.a2a.error"},
	{"streaming", "kong.a2a.streaming"},
	{"ttfb_latency", "kong.a2a.ttfb_latency"},
	{"sse_events_count", "kong.a2a.sse_events_count"},
}

func (c *call) addSpan(x *pdk.Exchange, entry map[string]any) {
	i := x.Trace.Span("kong.a2a", "", pdk.SpanInternal)
	span := &x.Trace.Spans[i]
	span.Start = x.Start
	span.End = x.Done
	span.Failed = c.outcome.failure != ""
	operation := cmp.Or(string(c.unknownMethod), c.method)
	span.Set("kong.a2a.operation", operation)
	span.Set("kong.a2a.protocol.version", string(cmp.Or(newText(x.Request.Header.Get(versionHeader)), unknown)))
	if c.binding == jsonRPC {
		span.Set("rpc.system", jsonRPC)
		span.Set("rpc.method", operation)
	}
	for _, pair := range spanAttributes {
		if value, ok := entry[pair[0]]; ok {
			span.Set(pair[1], value)
		}
	}
}
