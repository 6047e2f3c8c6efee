package requesttermination

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
)

// maxEchoBodyBytes is the maximum size in bytes of an echoed body.
const maxEchoBodyBytes = 1 << 20

// respondWithEcho responds with a JSON description of the request, route and service.
func (p *plugin) respondWithEcho(x *pdk.Exchange) error {
	route, err := entityToMap(x.Route != nil, x.Route)
	if err != nil {
		return err
	}

	service, err := entityToMap(x.Service != nil, x.Service)
	if err != nil {
		return err
	}

	out := map[string]any{
		"request": describeRequest(x),
		"kong":    map[string]any{"node_id": p.nodeID, "hostname": p.hostname, "worker_pid": os.Getpid()},
	}

	if p.message != "" {
		out["message"] = p.message
	}
	if route != nil {
		out["matched_route"] = route
	}
	if service != nil {
		out["matched_service"] = service
	}
	return x.ExitJSON(p.StatusCode, out)
}

// entityToMap converts an entity to a map without its unset fields. It returns nil if present is false.
func entityToMap(present bool, entity any) (map[string]any, error) {
	if !present {
		return nil, nil
	}

	raw, err := json.Marshal(entity)
	if err != nil {
		return nil, fmt.Errorf("encode entity: %w", err)
	}

	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	var o map[string]any
	if err := d.Decode(&o); err != nil {
		return nil, fmt.Errorf("decode entity: %w", err)
	}

	for k, v := range o {
		if v == nil || v == "" {
			delete(o, k)
		}
	}
	return o, nil
}

// maskedHeaders returns the request's headers. Those that plugins have set are masked as in logs, and the client's own are not.
func maskedHeaders(x *pdk.Exchange) map[string]any {
	shown := pdk.Request{Host: x.Request.Host}
	for _, f := range x.Request.Header.Fields() {
		if x.Secrets.Inherited || x.Request.Header.IsEdited(f.Name) {
			f.Value = record.RedactHeader(x, f.Name, f.Value)
		}
		shown.Header.Add(f.Name, f.Value)
	}
	return payload.Headers(&shown)
}

// maskedQuery is maskedHeaders for the query, which a global plugin or the parent of a subrequest may have written.
func maskedQuery(x *pdk.Exchange) string {
	if x.Secrets.Inherited || x.Request.ReceivedURI != "" {
		return record.RedactValues(x, record.RedactQuery(x, x.Request.RawQuery))
	}
	return x.Request.RawQuery
}

// describeHeaders returns the request's headers. Without a service, the echo is itself the backend, as of another gateway.
// It then also shows the identity headers that it was sent.
func describeHeaders(x *pdk.Exchange) map[string]any {
	r := &x.Request
	headers := maskedHeaders(x)
	if x.Service != nil || x.Consumer != nil {
		return headers
	}

	var dropped pdk.Request
	for _, f := range r.Header.Reserved() {
		dropped.Header.Add(f.Name, f.Value)
	}
	all := payload.Headers(&dropped)
	maps.Copy(all, headers)
	return all
}

func describeRequest(x *pdk.Exchange) map[string]any {
	r := &x.Request
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}

	unnamed := []string{}
	named := map[string]string{}
	for i, v := range x.Captures.Values {
		if i == 0 {
			continue
		}
		unnamed = append(unnamed, v)
		if i < len(x.Captures.Names) && x.Captures.Names[i] != "" {
			named[x.Captures.Names[i]] = v
		}
	}

	out := map[string]any{
		"scheme": r.Scheme, "host": host, "port": r.Local.Port(), "method": r.Method, "path": r.Path,
		"headers": describeHeaders(x), "query": payload.Query(maskedQuery(x)),
		"uri_captures": map[string]any{"unnamed": unnamed, "named": named},
	}

	// A body that is too large or unreadable is omitted.
	body, err := x.BufferBody(maxEchoBodyBytes)
	if err != nil {
		return out
	}
	if err := x.ReserveTemporary(echoCost(x, body)); err != nil {
		return out
	}

	if r.Replaced || x.Secrets.Inherited {
		body = []byte(record.RedactBody(x, string(body)))
	}
	out["raw_body"] = string(body)
	switch kind := payload.KindOf(r.Header.Get("Content-Type")); {
	case kind == payload.Form:
		out["body"] = payload.Query(string(body))
	case kind == payload.JSON && json.Valid(body):
		out["body"] = json.RawMessage(body)
	}
	return out
}

// echoCost estimates the memory, in bytes, needed to encode a body twice: as text and as arguments.
func echoCost(x *pdk.Exchange, body []byte) int64 {
	cost := 7 * payload.QuotedCost(body)
	if contentType := x.Request.Header.Get("Content-Type"); payload.KindOf(contentType) == payload.Form {
		cost += payload.ValuesCost(contentType, body)
	}
	return cost
}
