package kit

import (
	"strings"
	"time"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Spans of functions are tables that know which span of the exchange they are. Of an exchange
// that is not traced they are none, and take everything.

// spanKey is where a machine keeps what all spans can do, spanIndex the field with the span.
const spanKey, spanIndex = "sluice.span", "index"

// maxAttributes bounds what functions add to one span.
const maxAttributes = 128

func (k *kit) openTracing(l *glua.LState, tracing *glua.LTable) {
	k.library(l, tracing, map[string]method{
		"start_span":      startSpan,
		"active_span":     func(c call) int { return c.span(0) },
		"get_root_span":   func(c call) int { return c.span(0) },
		"set_active_span": func(call) int { return 0 },
	})
	spans := l.NewTable()
	k.library(l, spans, map[string]method{
		"finish": func(c call) int {
			if s := c.spanOf(); s != nil && s.End.IsZero() {
				s.End = time.Now()
			}
			return 0
		},
		"set_attribute": setSpanAttribute,
		"set_status": func(c call) int {
			if s := c.spanOf(); s != nil {
				s.Failed = c.Get(2) == glua.LNumber(2)
			}
			return 0
		},
		"record_error": func(c call) int {
			if s := c.spanOf(); s != nil {
				v, _ := text(c.Get(2))
				s.Set("exception.message", strings.ToValidUTF8(strings.Clone(v), "\uFFFD"))
			}
			return 0
		},
		"add_event": func(call) int { return 0 },
	})
	spans.RawSetString("__index", spans)
	l.G.Registry.RawSetString(spanKey, spans)
}

// span pushes the span of that index; -1 is none.
func (c call) span(i int) int {
	if c.s.x.Trace.On == 0 {
		i = -1
	}
	t := c.CreateTable(0, 1)
	t.RawSetString(spanIndex, glua.LNumber(i))
	t.Metatable = c.G.Registry.RawGetString(spanKey)
	c.Push(t)
	return 1
}

// spanOf is the span that a method is called of, nil when it is none.
func (c call) spanOf() *pdk.Span {
	t, ok := c.Get(1).(*glua.LTable)
	if !ok {
		return nil
	}
	i, ok := t.RawGetString(spanIndex).(glua.LNumber)
	spans := c.s.x.Trace.Spans
	if !ok || i < 0 || int(i) >= len(spans) {
		return nil
	}
	return &spans[int(i)]
}

// maxSpans bounds the spans of one exchange.
const maxSpans = 1000

func startSpan(c call) int {
	name, trace := c.op().String(1, "span name"), &c.s.x.Trace
	if trace.On == 0 || len(trace.Spans) >= maxSpans {
		return c.span(-1)
	}
	options, _ := c.Get(2).(*glua.LTable)
	kind := uint8(pdk.SpanInternal)
	if options != nil {
		if n, ok := options.RawGetString("span_kind").(glua.LNumber); ok && n >= 0 && n <= 5 {
			kind = uint8(n)
		}
	}
	i := trace.Span(strings.ToValidUTF8(name, "\uFFFD"), "", kind)
	if options != nil {
		if attributes, ok := options.RawGetString("attributes").(*glua.LTable); ok {
			attributes.ForEach(func(key, value glua.LValue) { setAttribute(&trace.Spans[i], key, value) })
		}
	}
	return c.span(i)
}

func setSpanAttribute(c call) int {
	c.op().String(2, "key")
	if s := c.spanOf(); s != nil {
		setAttribute(s, c.Get(2), c.Get(3))
	}
	return 0
}

func setAttribute(s *pdk.Span, key, value glua.LValue) {
	name, ok := key.(glua.LString)
	if !ok || len(s.Attributes) >= maxAttributes {
		return
	}
	clean := func(s string) string { return strings.ToValidUTF8(strings.Clone(s), "\uFFFD") }
	switch v := value.(type) {
	case glua.LString:
		s.Set(clean(string(name)), clean(string(v)))
	case glua.LNumber:
		s.Set(clean(string(name)), float64(v))
	case glua.LBool:
		s.Set(clean(string(name)), bool(v))
	}
}
