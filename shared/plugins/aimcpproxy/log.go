package aimcpproxy

import (
	"cmp"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/tidwall/gjson"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/mcprpc"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	// maxLogged is how many bytes of a message are logged or searched for an error.
	maxLogged = 256 << 10
	// maxAudits is the most ACL decisions in a log entry.
	maxAudits = 256
)

var errorTypes = map[int64]string{
	jsonrpc.CodeParseError: "Parse error", jsonrpc.CodeInvalidRequest: "Invalid Request", jsonrpc.CodeMethodNotFound: "Method not found",
	jsonrpc.CodeInvalidParams: "Invalid params", jsonrpc.CodeInternalError: "Internal error", http.StatusForbidden: "Forbidden",
}

// outcome is what the log needs of a JSON-RPC response.
type outcome struct {
	known                         bool
	errorType, errorText, payload string
}

func (p *plugin) logsMessages() bool { return p.Logging.Statistics || p.Logging.Payloads }

// observe keeps the outcome of the first message that is a response.
func (r *request) observe(text []byte) {
	o := &r.outcome
	message := mcprpc.View(text)
	if o.known || !r.logsMessages() || !isResponse(message) {
		return
	}
	o.known = true
	if e := message.Get("error"); e.IsObject() {
		o.errorType = cmp.Or(errorTypes[e.Get("code").Int()], "Server error")
		o.errorText = strings.Clone(schema.Shorten(e.Get("message").Str))
	} else if message.Get("result.isError").Bool() {
		o.errorType = "Tool error"
	}
	o.payload = r.payloadOf(text)
}

func (r *request) payloadOf(text []byte) string {
	if !r.Logging.Payloads {
		return ""
	}

	size := min(len(text), maxLogged)
	if !r.x.TryReserve(int64(size)) {
		return ""
	}
	return record.RedactBody(r.x, string(text[:size]))
}

func (r *request) audit(name string, d decision) {
	if !r.Logging.Audits || len(r.audits) == maxAudits {
		return
	}
	consumer := object{"name": d.name, "identifier": d.kind}
	if c := r.x.Consumer; c != nil {
		consumer = object{"id": c.ID, "name": cmp.Or(d.name, c.Username), "identifier": cmp.Or(d.kind, "username")}
	}
	entry := object{"primitive": "tool", "primitive_name": strings.Clone(schema.Shorten(name)), "scope": "default", "action": "allow", "consumer": consumer}
	if d.ofTool {
		entry["scope"] = "primitive"
	}
	if d.denied {
		entry["action"] = "deny"
	}
	r.audits = append(r.audits, entry)
}

func (p *plugin) log(x *pdk.Exchange) {
	r, ok := (*x.Slot(p.slot)).(*request)
	if !ok {
		return
	}

	if r.audits != nil {
		x.SetLogValue("ai.mcp.audit", r.audits, pdk.LogSet)
	}

	if !p.logsMessages() || x.Request.Method != http.MethodPost {
		return
	}

	if id := cmp.Or(x.Request.Header.Get(mcprpc.SessionHeader), x.Response.Header.Get(mcprpc.SessionHeader)); id != "" {
		x.SetLogText("ai.mcp.mcp_session_id", id)
	}

	o := r.outcome
	if o.errorType == "" && x.Response.Status >= http.StatusBadRequest {
		o.errorType = "HTTP " + strconv.Itoa(x.Response.Status)
	}

	entry := object{
		"id": schema.Shorten(gjson.Parse(r.ID).String()), "method": r.Method, "tool_name": r.Tool,
		"latency": time.Since(r.started).Milliseconds(), "response_body_size": x.Response.Sent,
		"error": cmp.Or(o.errorText, o.errorType), "error_type": o.errorType,
	}

	maps.DeleteFunc(entry, func(_ string, value any) bool { return value == "" })
	if p.Logging.Payloads {
		entry["payload"] = object{"request": r.payloadOf(x.Request.Buffered), "response": o.payload}
	}
	x.SetLogValue("ai.mcp.rpc", []any{entry}, pdk.LogSet)
}
