package clustering

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	defaultRequestLimit = 100
	maxRequestLimit     = 1000
)

var requestOutcomes = []string{"refused", "failed", "upstream_error", "aborted", "slow", "would_refuse", "succeeded"}

// requestQuery is the argument of the nodes' "requests" command. An empty field selects all.
type requestQuery struct {
	ID       string `json:"id,omitempty"`
	Route    string `json:"route,omitempty"`
	Service  string `json:"service,omitempty"`
	Consumer string `json:"consumer,omitempty"`
	Outcome  string `json:"outcome,omitempty"`
	Trace    string `json:"trace,omitempty"`
	// Statuses are inclusive ranges.
	Statuses [][2]int `json:"statuses,omitempty"`
	// Workspace selects the requests that matched a route of the workspace with this ID.
	Workspace *string `json:"workspace,omitempty"`
	// Since is the earliest start, in Unix milliseconds.
	Since int64 `json:"since,omitempty"`
	Limit int   `json:"limit"`
}

func parseRequestQuery(query url.Values) (requestQuery, error) {
	q := requestQuery{Limit: defaultRequestLimit}
	for name, values := range query {
		problem := "expected one value"
		if len(values) == 1 && values[0] != "" {
			problem = q.set(name, values[0])
		}
		if problem != "" {
			return q, rest.NewError(http.StatusBadRequest, name+": "+problem)
		}
	}
	return q, nil
}

// set applies one query parameter, or returns what is wrong with it.
func (q *requestQuery) set(name, value string) (problem string) {
	if rest.IsUUID(value) {
		value = strings.ToLower(value)
	}

	switch name {
	case "route":
		q.Route = value
	case "service":
		q.Service = value
	case "consumer":
		q.Consumer = value
	case "trace":
		if !rest.IsUUID(value) {
			return "expected the id of a trace"
		}
		q.Trace = value
	case "outcome":
		if q.Outcome = value; !slices.Contains(requestOutcomes, value) {
			return "expected one of: " + strings.Join(requestOutcomes, ", ")
		}
	case "limit":
		if q.Limit, _ = strconv.Atoi(value); q.Limit < 1 || q.Limit > maxRequestLimit {
			return "expected a number from 1 to " + strconv.Itoa(maxRequestLimit)
		}
	case "status":
		for text := range strings.SplitSeq(strings.ToLower(value), ",") {
			span := 0
			if class, ok := strings.CutSuffix(text, "xx"); ok {
				text, span = class+"00", 99
			}
			first, _ := strconv.Atoi(text)
			if first < 100 || first > 999 {
				return "expected statuses or classes separated by commas, such as 401,5xx"
			}
			if r := [2]int{first, first + span}; !slices.Contains(q.Statuses, r) {
				q.Statuses = append(q.Statuses, r)
			}
		}
	default:
		return "unknown field"
	}
	return ""
}

// RequestParameters describes the query of GET /debug/requests.
func RequestParameters() []any {
	return QueryParameters([][2]string{
		{"route", "Filter by route id or name."},
		{"service", "Filter by service id or name."},
		{"consumer", "Filter by consumer id or username."},
		{"status", "Filter by statuses or classes, separated by commas, such as 401,5xx."},
		{"outcome", "Filter by outcome: " + strings.Join(requestOutcomes, ", ") + "."},
		{"trace", "Filter by the id from POST /routes/{routes}/trace."},
		{"limit", "Number of requests to return, newest first, up to 1000. Defaults to 100."},
	})
}

// RequestSchemas returns the response schemas of GET /debug/requests/{id} and GET /debug/requests.
func RequestSchemas() (one, list schema.Object) {
	of := func(types ...any) schema.Object { return schema.Object{"type": types} }
	object := func(properties schema.Object, types ...any) schema.Object {
		return schema.Object{"type": append(types, "object"), "properties": properties}
	}
	array := func(items schema.Object) schema.Object { return schema.Object{"type": "array", "items": items} }
	text, integer, number := of("string"), of("integer"), of("number")
	named := object(schema.Object{"id": text, "name": text}, "null")

	one = object(schema.Object{
		"id": text, "started_at": schema.Object{"type": "integer", "description": "Unix time in milliseconds."}, "revision": integer,
		"node":    object(schema.Object{"id": text, "hostname": text}),
		"outcome": schema.Object{"enum": requestOutcomes}, "source": schema.Object{"enum": []string{"gateway", "plugin", "upstream", "client"}},
		"reason": text, "status": integer, "grpc_status": of("integer", "null"),
		"protocol": text, "scheme": text, "method": text, "host": text, "path": text, "client_ip": text,
		"sni": of("string", "null"), "port": of("integer", "null"),
		"workspace": named, "route": named, "service": named, "consumer": named, "plugin": named, "upstream_path": of("string", "null"),
		"tool":  of("string", "null"),
		"tries": array(object(schema.Object{"target": text, "status": integer, "error": text, "duration_ms": number})),
		"plugins": array(object(schema.Object{
			"id":          text,
			"name":        text,
			"result":      text,
			"notes":       array(text),
			"log_only":    of("boolean"),
			"duration_ms": number,
		})),
		"timings": object(schema.Object{"total_ms": number, "gateway_ms": number, "upstream_ms": of("number", "null")}),
	})

	return one, object(schema.Object{
		"data": array(one), "nodes_searched": integer, "nodes_missing": array(object(schema.Object{"id": text, "hostname": text, "reason": text})),
	})
}
