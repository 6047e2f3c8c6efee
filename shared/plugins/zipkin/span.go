package zipkin

import (
	"encoding/hex"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/queue"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
)

// span is one in Zipkin's model, version 2, but for its tags.
type span struct {
	id, parent pdk.SpanID
	// name is followed by suffix.
	name, suffix string
	kind         string
	start, end   time.Time
	// service and remote are the other side.
	service string
	remote  netip.AddrPort
	notes   [6]note
}

// note is an annotation; one without a time is left out.
type note struct {
	value string
	at    time.Time
}

// report sends the spans of an exchange that has ended.
func (p *plugin) report(x *pdk.Exchange, t *trace) {
	name := x.Request.Method
	switch {
	case x.Request.IsStream():
		name = "stream"
	case p.HTTPSpanName == "method_path":
		name = x.Text.Concat(name, " ", x.Request.Path)
	}
	service := ""
	if x.Service != nil {
		service = x.Service.Name
	}
	proxy := span{id: t.proxy, parent: t.request, name: name, suffix: " (proxy)", kind: "CLIENT", start: t.began(x), end: x.Done, service: service}
	request := span{id: t.request, parent: t.parent, name: name, kind: "SERVER", start: x.Start, end: x.Done, remote: x.Request.Client}

	for i := range x.Tries {
		try := &x.Tries[i]
		began := try.Start.Add(-try.Latency)
		proxy.remote, _ = netip.ParseAddrPort(try.Address)
		number := x.Text.Int(int64(i + 1))
		t.tags = t.tags[:0]
		t.tags.set("kong.balancer.try", number)
		if i < len(x.Tries)-1 {
			t.tags.set("error", "true")
			t.tags.set("kong.balancer.state", "failed")
			t.tags.set("http.status_code", x.Text.Int(int64(try.Code)))
		}
		t.entities(x)
		p.send(t, &span{
			id: pdk.NewSpanID(), parent: t.request, name: name, suffix: x.Text.Concat(" (balancer try ", number, ")"), kind: "CLIENT",
			start: began, end: try.Start.Add(try.Connect), service: service, remote: proxy.remote,
		})
	}

	t.tags = t.tags[:0]
	t.entities(x)
	if n := len(x.Tries); n > 0 {
		t.tags.set("peer.hostname", x.Tries[n-1].Host)
	}
	p.phases(x, t, &proxy, &request)
	p.send(t, &proxy)

	t.tags = t.tags[:0]
	p.describe(x, t)
	p.send(t, &request)
}

// began returns when the access phase began, or else the first phase that there was.
func (t *trace) began(x *pdk.Exchange) time.Time {
	switch {
	case !t.access.IsZero():
		return t.access
	case !t.headerFilter.IsZero():
		return t.headerFilter
	}
	return x.Done
}

// phases tells what the phases took. That of the rewrite phase belongs to the request.
func (p *plugin) phases(x *pdk.Exchange, t *trace, proxy, request *span) {
	began := t.began(x)
	accessed := x.AccessDone
	if accessed.Before(began) {
		accessed = began // without a route there was no access phase
	}
	tag := func(name string, from, to time.Time) {
		if !from.IsZero() {
			t.tags.set(name, x.Text.Int(max(0, to.Sub(from).Milliseconds())))
		}
	}
	annotated := p.PhaseDurationFlavor == "annotations"
	if x.Request.IsStream() {
		if annotated {
			proxy.notes = [6]note{{"kps", began}, {"kpf", accessed}}
		} else {
			tag("kong.preread.duration_ms", began, accessed)
		}
		return
	}
	filtered := x.HeaderDone
	if filtered.IsZero() {
		filtered = x.Done // no body followed
	}
	if annotated {
		request.notes = [6]note{{"krs", x.Start}, {"krf", began}}
		proxy.notes = [6]note{{"kas", began}, {"kaf", accessed}, {"khs", t.headerFilter}, {"khf", filtered}, {"kbs", t.bodyFilter}, {"kbf", x.Done}}
		return
	}
	tag("kong.access.duration_ms", began, accessed)
	tag("kong.header_filter.duration_ms", t.headerFilter, filtered)
	tag("kong.body_filter.duration_ms", t.bodyFilter, x.Done)
}

// entities adds the tags that name the service and the route.
func (t *trace) entities(x *pdk.Exchange) {
	if x.Service != nil {
		t.tags.set("kong.service", x.Service.ID)
		t.tags.set("kong.service_name", x.Service.Name)
	}
	if x.Route != nil {
		t.tags.set("kong.route", x.Route.ID)
		t.tags.set("kong.route_name", x.Route.Name)
	}
}

// describe adds the tags of the request. What is added later wins over what a client says.
func (p *plugin) describe(x *pdk.Exchange, t *trace) {
	q := &x.Request
	t.tags.set("lc", "kong")
	stream := q.IsStream()
	if !stream {
		t.tags.set("http.method", q.Method)
		t.tags.set("http.host", strings.ToLower(pdk.HostName(q.Host)))
		t.tags.set("http.path", q.Path)
		t.tags.set("http.protocol", strings.TrimSuffix(q.Protocol(), ".0"))
	}
	for i := range p.StaticTags {
		t.tags.set(p.StaticTags[i].Name, p.StaticTags[i].Value)
	}
	if bad := t.tags.addSent(t.lines); bad > 0 && p.env.Logger().IsDebug() {
		p.env.Logger().Debug("client tags are invalid or too many", "request_id", strings.Clone(x.ID), "header", p.TagsHeader, "tags", bad)
	}
	if p.PhaseDurationFlavor == "tags" && !stream {
		t.tags.set("kong.rewrite.duration_ms", x.Text.Int(max(0, t.began(x).Sub(x.Start).Milliseconds())))
	}
	if !stream {
		t.tags.set("http.status_code", x.Text.Int(int64(x.Response.Status)))
	}
	if x.Consumer != nil {
		t.tags.set("kong.consumer", x.Consumer.ID)
	}
	if p.IncludeCredential && x.Credential.ID != "" {
		t.tags.set("kong.credential", x.Credential.ID)
	}
	t.tags.set("kong.node.id", p.env.ID())
}

// send puts a span with the tags of t into the queue.
func (p *plugin) send(t *trace, s *span) {
	if s.service == "" {
		s.service = p.DefaultServiceName
	}
	e := queue.NewEntry()
	b := append(e.B, `{"traceId":"`...)
	b = hex.AppendEncode(b, t.id[len(t.id)-t.size:])
	b = append(b, `","id":"`...)
	b = hex.AppendEncode(b, s.id[:])
	if !s.parent.IsZero() {
		b = append(b, `","parentId":"`...)
		b = hex.AppendEncode(b, s.parent[:])
	}
	b = append(b, `","kind":"`...)
	b = append(b, s.kind...)
	b = append(b, `","name":`...)
	b = record.AppendString(b, s.name)
	b = append(append(b[:len(b)-1], s.suffix...), '"')
	b = strconv.AppendInt(append(b, `,"timestamp":`...), s.start.UnixMicro(), 10)
	b = strconv.AppendInt(append(b, `,"duration":`...), max(0, s.end.Sub(s.start).Microseconds()), 10)
	b = append(b, `,"localEndpoint":{"serviceName":`...)
	b = append(record.AppendString(b, p.LocalServiceName), '}')
	b = s.appendRemote(b)
	b = t.tags.append(b)
	b = s.appendNotes(b)
	e.B = append(b, '}')
	p.spans.Put(e)
}

// appendRemote appends the other side, as far as it is known.
func (s *span) appendRemote(b []byte) []byte {
	if s.service == "" && !s.remote.IsValid() {
		return b
	}
	b = append(b, `,"remoteEndpoint":{`...)
	if s.service != "" {
		b = append(b, `"serviceName":`...)
		b = append(record.AppendString(b, s.service), ',')
	}
	if a := s.remote.Addr().Unmap(); a.IsValid() {
		family := `"ipv6":"`
		if a.Is4() {
			family = `"ipv4":"`
		}
		b = append(a.WithZone("").AppendTo(append(b, family...)), `",`...)
		if port := s.remote.Port(); port > 0 {
			b = append(strconv.AppendUint(append(b, `"port":`...), uint64(port), 10), ',')
		}
	}
	return append(b[:len(b)-1], '}') // in the place of the last comma
}

func (s *span) appendNotes(b []byte) []byte {
	first := true
	for _, n := range s.notes {
		if n.at.IsZero() {
			continue
		}
		if first {
			b = append(b, `,"annotations":[`...)
		} else {
			b = append(b, ',')
		}
		first = false
		b = strconv.AppendInt(append(b, `{"timestamp":`...), n.at.UnixMicro(), 10)
		b = append(append(append(b, `,"value":"`...), n.value...), `"}`...)
	}
	if first {
		return b
	}
	return append(b, ']')
}
