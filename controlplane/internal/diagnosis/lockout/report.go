package lockout

// Report says whom a change would refuse. Empty lists do not prove that it refuses nobody, because the record may lack callers.
type Report struct {
	// Refused has the callers who lose all of a route. MayBeRefused has those who lose a part of it, or a credential that
	// they seem to have replaced: the record does not say which requests they send.
	Refused      List `json:"refused"`
	MayBeRefused List `json:"may_be_refused"`
	// Takeovers has the first routes with callers whose requests all go to another route.
	Takeovers []Takeover `json:"takeovers"`
	Unjudged  []Unjudged `json:"unjudged"`

	// RecordedSince is a Unix time, or nil if no call has been recorded.
	RecordedSince *int64 `json:"recorded_since"`
	// RecordFull means that the record has reached its bound, and may lack callers.
	RecordFull bool `json:"record_full"`
	// Restricted means that consumers are left out, because the reader may not read their usage.
	Restricted bool `json:"restricted"`
	// Incomplete means that the time ran out.
	Incomplete bool `json:"incomplete"`
	// Unavailable says why nothing was judged, or is nil.
	Unavailable *string `json:"unavailable"`
}

// List has some pairs of a caller and a route.
type List struct {
	// Total counts all pairs, and Consumers the consumers among them. Anonymous is set if one has anonymous callers.
	Total     int  `json:"total"`
	Consumers int  `json:"consumers"`
	Anonymous bool `json:"anonymous"`
	// Callers has the first pairs, the latest call first.
	Callers []Caller `json:"callers"`
}

// Caller is a consumer that would be refused on a route.
type Caller struct {
	// Consumer is nil for anonymous callers.
	Consumer *Consumer `json:"consumer"`
	Route    Route     `json:"route"`
	// TakenBy is the other route that gets the requests and refuses them, or nil.
	TakenBy *Route `json:"taken_by"`
	Cause   Cause  `json:"cause"`
	// Plugin is the name of the one that refuses, or nil.
	Plugin *string `json:"plugin"`
	// Reason is the cause in a few words.
	Reason string `json:"reason"`
	// LastCallAt is a Unix time, and Calls is approximate.
	LastCallAt int64 `json:"last_call_at"`
	Calls      int64 `json:"calls"`
}

// Consumer identifies a consumer. A name is nil if it has none, or the reader may not see it.
type Consumer struct {
	ID       string  `json:"id"`
	Username *string `json:"username"`
	CustomID *string `json:"custom_id"`
}

// Route identifies a route. Its name is like that of a Consumer.
type Route struct {
	ID        string  `json:"id"`
	Name      *string `json:"name"`
	Workspace string  `json:"workspace"`
}

// Cause is why a caller would be refused.
type Cause string

// The causes.
const (
	RouteDeleted      Cause = "route_deleted"
	RouteNarrowed     Cause = "route_narrowed"
	ServiceDisabled   Cause = "service_disabled"
	NoService         Cause = "no_service"
	ConsumerDeleted   Cause = "consumer_deleted"
	CredentialRemoved Cause = "credential_removed"
	NoCredential      Cause = "no_credential"
	NotAllowed        Cause = "not_allowed"
	Terminated        Cause = "terminated"
)

// Takeover is a route whose requests another one gets.
type Takeover struct {
	Route      Route `json:"route"`
	TakenBy    Route `json:"taken_by"`
	LastCallAt int64 `json:"last_call_at"`
}

// Unjudged is a guard that may refuse more callers.
type Unjudged struct {
	// Guard is the name of a plugin, RouteConditions or CatchAllCallers.
	Guard string `json:"guard"`
	// Routes has the first of its Total routes.
	Routes []Route `json:"routes"`
	Total  int     `json:"total"`
}

// RouteConditions is the guard of a route whose new conditions cannot be compared with its old ones.
const RouteConditions = "route conditions"

// CatchAllCallers is the guard of a route that takes a path from a catch-all route, and refuses some of that route's callers.
const CatchAllCallers = "callers of a catch-all route"

func newReport() *Report {
	return &Report{
		Refused:      List{Callers: []Caller{}},
		MayBeRefused: List{Callers: []Caller{}},
		Takeovers:    []Takeover{},
		Unjudged:     []Unjudged{},
	}
}

func newUnavailable(reason string) *Report {
	r := newReport()
	r.Unavailable = &reason
	return r
}
