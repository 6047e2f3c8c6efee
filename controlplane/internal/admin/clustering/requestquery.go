package clustering

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
)

const (
	defaultRequestLimit = 100
	maxRequestLimit     = 1000
	// maxRecordedName is how many bytes of a name a node records.
	maxRecordedName = 96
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
	// Until is the latest start.
	Until *latestStart `json:"until,omitempty"`
	Limit int          `json:"limit"`
	// ConsumerSearch selects by a part of the consumer's name.
	ConsumerSearch *consumerSearch `json:"consumer_search,omitempty"`
}

// consumerSearch selects the requests of every consumer whose name contains a text, or whose ID equals it. It reads
// only the names that the requests show, so it reveals nothing else, and costs the same with any number of consumers.
type consumerSearch struct {
	// Text is in lowercase.
	Text string `json:"text"`
	// Limit equals requestQuery.Limit. Nodes read only this one.
	Limit int `json:"limit"`
}

// latestStart selects the requests that started at or before a time.
type latestStart struct {
	// Time is in Unix milliseconds.
	Time int64 `json:"time"`
	// Limit equals requestQuery.Limit. Nodes read only this one.
	Limit int `json:"limit"`
}

func (u *latestStart) matches(start int64) bool { return u == nil || start <= u.Time }

// setNodeLimits gives the filters their limits.
func (q *requestQuery) setNodeLimits() {
	if q.Until != nil {
		q.Until = &latestStart{Time: q.Until.Time, Limit: q.Limit}
	}
	if q.ConsumerSearch != nil {
		q.ConsumerSearch = &consumerSearch{Text: q.ConsumerSearch.Text, Limit: q.Limit}
	}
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
	if !q.Until.matches(q.Since) {
		return q, rest.NewError(http.StatusBadRequest, "since: expected a time that is not after until")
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
	case "consumer_contains":
		if !utf8.ValidString(value) {
			return "expected UTF-8 text"
		}
		recorded := strings.ToValidUTF8(value[:min(len(value), maxRecordedName)], "")
		q.ConsumerSearch = &consumerSearch{Text: strings.ToLower(recorded)}
	case "since":
		at, err := audit.ParseTime(value)
		if err != nil {
			return err.Error()
		}
		q.Since = at.UnixMilli()
	case "until":
		at, err := audit.ParseTime(value)
		if err != nil {
			return err.Error()
		}
		q.Until = &latestStart{Time: at.UnixMilli()}
	case "trace":
		if !rest.IsUUID(value) {
			return "expected the id of a trace"
		}
		q.Trace = value
	case "outcome":
		q.Outcome = value
		if !slices.Contains(requestOutcomes, value) {
			return "expected one of: " + strings.Join(requestOutcomes, ", ")
		}
	case "limit":
		q.Limit, _ = strconv.Atoi(value)
		if q.Limit < 1 || q.Limit > maxRequestLimit {
			return "expected a number from 1 to " + strconv.Itoa(maxRequestLimit)
		}
	case "status":
		for text := range strings.SplitSeq(strings.ToLower(value), ",") {
			span := 0
			if class, ok := strings.CutSuffix(text, "xx"); ok {
				text = class + "00"
				span = 99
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

// requestParameters are the names and descriptions of the query parameters of GET /debug/requests.
var requestParameters = [][2]string{
	{"route", "Filter by route id or name."},
	{"service", "Filter by service id or name."},
	{"consumer", "Filter by consumer id or username."},
	{"consumer_contains", "Filter by a part of the consumer's name as the request shows it, ignoring case, or by its whole id. " +
		"That name is the first 96 bytes of the username, or else of the custom_id, at the time of the request."},
	{"status", "Filter by statuses or classes, separated by commas, such as 401,5xx."},
	{"outcome", "Filter by outcome: " + strings.Join(requestOutcomes, ", ") + "."},
	{"since", "Only requests that started at or after this time: seconds since 1970, or a time such as 2026-01-31T12:00:00Z."},
	{"until", "Only requests that started at or before this time, in the same forms as since."},
	{"trace", "Filter by the id from POST /routes/{routes}/trace."},
	{"limit", "Number of requests to return, newest first, up to 1000. Defaults to 100."},
}
