package entity

import (
	"fmt"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Upstreams is the kind "upstreams": a virtual host name that is load balanced over targets.
var Upstreams = &Def{
	New:     func() any { return new(Upstream) },
	Dropped: droppedFromUpstream,
	Schema: schema.Describe(upstreamsDescriptions, &schema.Schema{
		Name:          "upstreams",
		PrimaryKey:    []string{"id"},
		EndpointKey:   "name",
		Workspaceable: true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			{Name: "name", Type: schema.String, Visibility: schema.Public, Required: true, Unique: true, Check: checkUpstreamName, CheckName: "upstream_name"},
			schema.UpdatedAt(),
			schema.OneOf("consistent-hashing", "least-connections", "round-robin", "latency").Named("algorithm").Defaults("round-robin").
				And(stickySessions).
				Described("Load balancing algorithm. sticky-sessions is also accepted, and pins each client to a target with a signed cookie."),
			schema.OneOf(hashOnValues...).Named("hash_on").Defaults("none"),
			schema.OneOf(hashOnValues...).Named("hash_fallback").Defaults("none"),
			schema.HeaderName().Named("hash_on_header"),
			schema.HeaderName().Named("hash_fallback_header"),
			schema.CookieName().Named("hash_on_cookie"),
			schema.Path().Named("hash_on_cookie_path").Defaults("/"),
			withExplicitMinLength(schema.Field{Name: "hash_on_query_arg", Type: schema.String, Visibility: schema.Public}),
			withExplicitMinLength(schema.Field{Name: "hash_fallback_query_arg", Type: schema.String, Visibility: schema.Public}),
			withExplicitMinLength(schema.Field{Name: "hash_on_uri_capture", Type: schema.String, Visibility: schema.Public}),
			withExplicitMinLength(schema.Field{Name: "hash_fallback_uri_capture", Type: schema.String, Visibility: schema.Public}),
			{Name: "slots", Type: schema.Integer, Default: 10000, Between: []float64{10, 1 << 16}},
			healthChecksField(),
			schema.Tags(),
			schema.HostWithOptionalPort().Named("host_header"),
			schema.ForeignTo("certificates", "").Named("client_certificate"),
			{Name: "use_srv_name", Type: schema.Boolean, Default: false},
			extraField(schema.CookieName().Named("sticky_sessions_cookie"), "Name of the cookie for sticky-sessions."),
			extraField(schema.Path().Named("sticky_sessions_cookie_path"), "Path of the sticky session cookie. Defaults to /."),
			extraField(
				schema.Field{Name: "sticky_sessions_cookie_attributes", Type: schema.String, Visibility: schema.Public, Match: "^[%w=;., _-]+$"},
				"Attributes of the sticky session cookie besides Path and HttpOnly, separated by semicolons. Defaults to SameSite=Lax. Secure is added over HTTPS.",
			),
			extraField(schema.Field{Name: "sticky_sessions_key", Type: schema.String, LenMin: new(16)},
				"Secret that signs the cookie. Defaults to a cluster-wide secret."),
			extraField(schema.Field{Name: "slow_start", Type: schema.Number, Between: []float64{0, 3600}},
				"Seconds over which a new or recovered target ramps up to its full weight."),
			extraField(schema.Field{Name: "zone_label", Type: schema.String, Visibility: schema.Public},
				"Node label that contains the zone. With zone, a node in eu-1 prefers targets tagged zone:eu-1."),
			outlierDetectionField(),
			limitsField(),
		},
		Checks:    upstreamChecks(),
		Rules:     upstreamRules(),
		Normalize: inferAlgorithm,
		Transform: normalizeAlgorithm,
	}),
	Traits: trait.Entity{Additive: true},
}

var hashOnValues = []string{"none", "consumer", "ip", "header", "cookie", "path", "query_arg", "uri_capture"}

func checkUpstreamName(v any) error {
	s, _ := v.(string)
	h, err := schema.ParseHostPort(s)
	why := ""
	switch {
	case err != nil:
		why = "must be a valid hostname"
	case h.Kind != schema.HostName:
		why = "no ip addresses allowed"
	case h.Port >= 0:
		why = "no port allowed"
	default:
		return nil
	}
	return fmt.Errorf("Invalid name ('%s'); %s", s, why) //nolint:staticcheck // Kong's exact message
}

// inferAlgorithm derives the algorithm from hash_on when the input sets only hash_on. It also replaces
// nulls in both with their defaults.
func inferAlgorithm(o schema.Object) error {
	on, _ := o["hash_on"].(string)
	if _, given := o["algorithm"]; on != "" && !given {
		o["algorithm"] = "consistent-hashing"
		if on == "none" {
			o["algorithm"] = "round-robin"
		}
	}
	for name, defaultValue := range map[string]string{"algorithm": "round-robin", "hash_on": "none"} {
		if v, given := o[name]; given && v == nil {
			o[name] = defaultValue
		}
	}
	return nil
}

// normalizeAlgorithm makes algorithm and hash_on consistent: load-based algorithms do not hash, and
// consistent-hashing needs a hash_on.
func normalizeAlgorithm(o schema.Object) error {
	on, _ := o["hash_on"].(string)
	hashes := on != "" && on != "none"
	if o["algorithm"] != stickySessions {
		if o["sticky_sessions_cookie_path"] == "/" { // newer Kong versions export this default for every upstream
			delete(o, "sticky_sessions_cookie_path")
		}
		for _, name := range []string{"sticky_sessions_cookie", "sticky_sessions_cookie_path", "sticky_sessions_cookie_attributes", "sticky_sessions_key"} {
			if o[name] != nil {
				return schema.Violate(name, "unknown field") // the message of open-source Kong
			}
		}
	}

	switch o["algorithm"] {
	case "least-connections", "latency":
		o["hash_on"] = "none"
	case stickySessions:
		o["hash_on"] = "none"
		if o["sticky_sessions_cookie"] == nil {
			return schema.Violate("sticky_sessions_cookie", "required field missing")
		}
	case "consistent-hashing":
		if !hashes {
			o["algorithm"] = "round-robin"
		}
	default:
		if hashes {
			o["algorithm"] = "consistent-hashing"
		}
	}
	return nil
}

// stickySessions is Kong Enterprise's name for cookie-based session affinity.
const stickySessions = "sticky-sessions"

func extraField(f schema.Field, description string) schema.Field {
	f.Extra = true
	f.Description = description
	return f
}

func outlierDetectionField() schema.Field {
	seconds := func(name string, defaultValue float64, description string) schema.Field {
		return schema.Field{Name: name, Type: schema.Number, Default: defaultValue, Between: []float64{0, 86400}, Description: description}
	}

	return extraField(
		schema.RecordOf(
			schema.Field{
				Name:        "consecutive_errors",
				Type:        schema.Integer,
				Default:     5,
				Between:     []float64{0, 65535},
				Description: "Consecutive failures, including 5xx responses, that eject a target. 0 disables this rule.",
			},
			schema.Field{
				Name:        "error_percent",
				Type:        schema.Number,
				Default:     0,
				Between:     []float64{0, 100},
				Description: "Failure percentage per interval that ejects a target. 0 disables this rule.",
			},
			schema.Field{
				Name:        "min_requests",
				Type:        schema.Integer,
				Default:     20,
				Between:     []float64{1, 1000000},
				Description: "Minimum requests per interval for error_percent to apply.",
			},
			seconds("interval", 10, "Window for error_percent, in seconds."),
			seconds("ejection_time", 30, "Base ejection time in seconds, multiplied by the number of ejections."),
			seconds("max_ejection_time", 300, "Maximum ejection time, in seconds."),
			schema.Field{
				Name:        "max_ejected_percent",
				Type:        schema.Number,
				Default:     50,
				Between:     []float64{0, 100},
				Description: "Maximum percentage of the upstream's weight that can be ejected at once.",
			},
		).Named("outlier_detection"),
		"Temporarily ejects targets that fail too often.",
	)
}

func limitsField() schema.Field {
	count := func(name, description string) schema.Field {
		return schema.Field{Name: name, Type: schema.Integer, Default: 0, Between: []float64{0, 1 << 31}, Description: description}
	}
	return extraField(
		schema.RecordOf(
			count("max_connections", "Maximum connections in use per node; further requests wait. Each HTTP/2 request counts as one. 0 is unlimited."),
			count("max_pending", "Maximum requests waiting for a connection. Further requests get 503."),
			count("max_requests", "Maximum concurrent requests, including waiting ones. Further requests get 503; 0 is unlimited."),
			schema.Field{
				Name:        "pending_timeout",
				Type:        schema.Number,
				Default:     1,
				Between:     []float64{0, 3600},
				Description: "Maximum wait for a connection, in seconds.",
			},
		).Named("limits"),
		"Concurrency limits per node.",
	)
}

func upstreamChecks() []schema.EntityCheck {
	var out []schema.EntityCheck
	when := func(field, value, then string, match schema.Field) {
		out = append(out, schema.EntityCheck{Conditional: &schema.Conditional{
			If:        field,
			IfMatch:   schema.Field{Match: "^" + value + "$"},
			Then:      then,
			ThenMatch: match,
		}})
	}
	needs := func(field, value, then string) { when(field, value, then, schema.Field{Required: true}) }
	fallback := func(on string, allowed ...string) {
		when("hash_on", on, "hash_fallback", schema.Field{OneOf: schema.OneOf(allowed...).OneOf})
	}
	distinct := func(a, b string) { out = append(out, schema.EntityCheck{Distinct: []string{a, b}}) }

	needs("hash_on", "header", "hash_on_header")
	needs("hash_fallback", "header", "hash_fallback_header")
	needs("hash_on", "cookie", "hash_on_cookie")
	needs("hash_fallback", "cookie", "hash_on_cookie")
	fallback("none", "none")
	fallback("cookie", "none")
	fallback("consumer", "none", "ip", "header", "cookie", "path", "query_arg", "uri_capture")
	fallback("ip", "none", "consumer", "header", "cookie", "path", "query_arg", "uri_capture")
	fallback("path", "none", "consumer", "header", "cookie", "query_arg", "ip", "uri_capture")
	distinct("hash_on_header", "hash_fallback_header")
	needs("hash_on", "query_arg", "hash_on_query_arg")
	needs("hash_fallback", "query_arg", "hash_fallback_query_arg")
	distinct("hash_on_query_arg", "hash_fallback_query_arg")
	needs("hash_on", "uri_capture", "hash_on_uri_capture")
	needs("hash_fallback", "uri_capture", "hash_fallback_uri_capture")
	distinct("hash_on_uri_capture", "hash_fallback_uri_capture")
	return out
}
