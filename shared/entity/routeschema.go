package entity

import (
	"cmp"
	"errors"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Flavor is the router_flavor setting, which selects how routes are matched.
type Flavor string

// Flavors of the router.
const (
	TraditionalCompatible Flavor = "traditional_compatible"
	Traditional           Flavor = "traditional"
	Expressions           Flavor = "expressions"
)

// Routes is the kind "routes", which maps requests to services. expression validates a route's
// expression; if it is nil, only data planes compile it.
func Routes(flavor Flavor, expression func(expression string, protocols []string) error) *Def {
	sni := schema.WildcardSNI()
	if flavor == Traditional {
		sni = schema.SNI()
	}

	families := routeSubschemas(flavor)
	s := &schema.Schema{
		Name:          "routes",
		PrimaryKey:    []string{"id"},
		EndpointKey:   "name",
		Workspaceable: true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.UpdatedAt(),
			schema.Name().Named("name").AsUnique(),
			routeProtocolsField(),
			{
				Name:     "https_redirect_status_code",
				Type:     schema.Integer,
				Required: true,
				Default:  426,
				OneOf:    []any{426, 301, 302, 307, 308},
			},
			{Name: "strip_path", Type: schema.Boolean, Default: true, Required: true},
			{Name: "preserve_host", Type: schema.Boolean, Default: false, Required: true},
			{Name: "request_buffering", Type: schema.Boolean, Default: true, Required: true},
			{Name: "response_buffering", Type: schema.Boolean, Default: true, Required: true},
			schema.Tags(),
			schema.ForeignTo("services", "").Named("service"),
			schema.SetOf(sni).Named("snis"),
			endpointsField("sources"),
			endpointsField("destinations"),
			schema.SetOf(schema.HTTPMethod()).Named("methods"),
			schema.ArrayOf(schema.WildcardHost()).Named("hosts"),
			schema.ArrayOf(schema.RouterPath()).Named("paths"),
			schema.MapOf(routeHeaderNameField(), schema.ArrayOf(schema.Field{Type: schema.String, RegexSize: headerRegexSize})).Named("headers"),
			{Name: "regex_priority", Type: schema.Integer, Default: 0},
			schema.OneOf("v0", "v1").Named("path_handling").Defaults("v0"),
		},
		Checks: []schema.EntityCheck{
			{Conditional: &schema.Conditional{
				If: "protocols",
				IfMatch: schema.Field{Elements: &schema.Field{
					Type:     schema.String,
					NotOneOf: []any{"grpcs", "https", "tls", "tls_passthrough"},
					Check:    rejectWSS,
				}},
				Then:      "snis",
				ThenMatch: schema.Field{LenEq: new(0)},
				ThenErr:   "'snis' can only be set when 'protocols' is 'grpcs', 'https', 'tls' or 'tls_passthrough'",
			}},
			// Kong's check only logs a warning. This no-op keeps it listed in /schemas.
			{Func: func(schema.Object) error { return nil }, FuncName: "path_handling", Fields: []string{"path_handling"}},
			{
				FuncName:       "match",
				RunWithMissing: true,
				Func:           checkMatchFields(flavor, expression),
				Fields: []string{
					"id", "protocols", "snis", "sources", "destinations", "methods", "hosts", "paths", "headers",
					"expression", "regex_priority", "priority",
				},
			},
		},
		Rules:        routeRules(flavor),
		SubschemaKey: "protocols",
		Subschema: func(protocol string) (*schema.Schema, bool) {
			family, ok := families[protocol]
			return family, ok
		},
	}

	s.Fields = append(s.Fields, expressionFields(flavor)...)
	s.Fields = append(s.Fields,
		schema.Field{Name: "tie_break", Type: schema.String, Visibility: schema.Public, LenMax: new(1024), Extra: true},
		schema.Field{Name: "fallback", Type: schema.Boolean, Default: false, Extra: true},
		routeListenersField(),
	)
	s.Fields = append(s.Fields, httpOnlyRouteFields()...)
	s.Transform = func(route schema.Object) error { return cmp.Or(refuseHTTPOnlyFields(route), checkPreservePath(route)) }
	return &Def{Schema: schema.Describe(routesDescriptions, s), New: func() any { return new(Route) }, Traits: trait.Entity{Additive: true, Match: routeMatch}}
}

// routeMatch lists a route's matching fields, which are the same in every flavor.
var routeMatch = trait.Match{
	Conditions: []string{"protocols", "listeners", "hosts", "paths", "methods", "headers", "snis", "sources", "destinations", "expression"},
	Precedence: []string{"priority", "regex_priority", "fallback", "tie_break"},
}

// expressionFields returns the fields of expression routes. Kong has them only in the expressions
// flavor. In the others, a route can use them if it sets a field that no client of Kong sends.
func expressionFields(flavor Flavor) []schema.Field {
	fields := []schema.Field{
		{Name: "expression", Type: schema.String, Visibility: schema.PublicExpression},
		{Name: "priority", Type: schema.Integer, Required: true, Default: 0, Between: []float64{0, 1<<46 - 1}},
	}
	if flavor != Expressions {
		for i := range fields {
			fields[i].Extra = true
			fields[i].Required = false
			fields[i].KnownWith = []string{"listeners", "tie_break"}
		}
	}
	return fields
}

// routeListenersField is the field "listeners". It cannot be empty, because removing the last name would
// otherwise publish the route on proxy_listen.
func routeListenersField() schema.Field {
	f := schema.SetOf(schema.Name()).Named("listeners").AsExtra().Reaching(schema.ReachAllTraffic)
	f.LenMin = new(1)
	return f
}

func routeProtocolsField() schema.Field {
	f := schema.Protocols(schema.AllProtocols, "http", "https")
	f.LenMin = new(1)
	f.MutuallyExclusiveSubsets = [][]string{{"http", "https"}, {"tcp", "tls", "udp"}, {"tls_passthrough"}, {"grpc", "grpcs"}}
	f.ExtraSubsets = [][]string{{"ws", "wss"}}
	return f
}

func endpointsField(name string) schema.Field {
	e := schema.RecordOf(schema.IPOrCIDR().Named("ip"), schema.Port().Named("port"))
	e.Checks = []schema.EntityCheck{{AtLeastOneOf: []string{"ip", "port"}}}
	return schema.SetOf(e).Named(name)
}

func routeHeaderNameField() schema.Field {
	f := schema.HeaderName()
	f.MatchNone = []schema.Pattern{{
		Pattern: "^[Hh][Oo][Ss][Tt]$",
		Err:     "cannot contain 'host' header, which must be specified in the 'hosts' attribute",
	}}
	return f
}

// headerRegexSize returns the compiled size of a regex header value such as "~*^a", or 0 for a plain
// value. Some router flavors lowercase the pattern, so it returns the larger of the two sizes.
func headerRegexSize(value string) int {
	pattern, ok := strings.CutPrefix(value, "~*")
	if !ok {
		return 0
	}
	return max(schema.RegexSize(pattern), schema.RegexSize(strings.ToLower(pattern)))
}

const expressionErrorPrefix = "Router Expression failed validation: "

var (
	errExpressionAndFields = errors.New( //nolint:staticcheck // Kong's exact message
		expressionErrorPrefix + "cannot set 'expression' with 'methods', 'hosts', 'paths', " +
			"'headers', 'snis', 'sources' or 'destinations' simultaneously",
	)
	errExpressionAndRegexPriority = errors.New( //nolint:staticcheck // Kong's exact message
		expressionErrorPrefix + "cannot set 'regex_priority' with 'expression' simultaneously",
	)
	errPriorityAndFields = errors.New( //nolint:staticcheck // Kong's exact message
		expressionErrorPrefix + "cannot set 'priority' with 'methods', 'hosts', 'paths', " +
			"'headers', 'snis', 'sources' or 'destinations' simultaneously",
	)
	// errNoHeaderValues is Kong's error for a header without values, which it compiles to an empty
	// expression.
	errNoHeaderValues = errors.New( //nolint:staticcheck // Kong's exact message
		expressionErrorPrefix + " --> 1:2\n  |\n1 | ()\n  |  ^---\n  |\n  = expected term",
	)
)

// checkHeaderPatterns returns an error if a regex header value, such as "~*^a", would not compile in
// the router.
func checkHeaderPatterns(flavor Flavor, values []string) error {
	if flavor == Traditional && len(values) > 1 {
		return nil // this flavor treats several values as literals
	}
	for _, v := range values {
		pattern, isRegex := strings.CutPrefix(v, "~*")
		if !isRegex {
			continue
		}
		if flavor != Traditional {
			pattern = strings.ToLower(pattern)
		}
		if _, err := schema.CompileRegex(pattern); err != nil {
			return errors.New(expressionErrorPrefix + err.Error())
		}
	}
	return nil
}

// checkMatchFields validates the matching fields of a route in combination.
func checkMatchFields(flavor Flavor, compile func(string, []string) error) func(schema.Object) error {
	return func(o schema.Object) error {
		headers, _ := o["headers"].(schema.Object)
		for _, values := range headers {
			list := stringElements(values)
			if len(list) == 0 && flavor != Traditional {
				return errNoHeaderValues
			}
			if err := checkHeaderPatterns(flavor, list); err != nil {
				return err
			}
		}

		expression, _ := o["expression"].(string)
		fields := false
		for _, name := range []string{"snis", "sources", "destinations", "methods", "hosts", "paths"} {
			list, _ := o[name].([]any)
			fields = fields || len(list) > 0
		}
		fields = fields || len(headers) > 0

		zero := func(name string) bool { return o[name] == nil || o[name] == int64(0) }
		switch {
		case expression == "" && o["fallback"] == true:
			return schema.Violate("fallback", "can only be set with 'expression'")
		case expression != "" && fields:
			return errExpressionAndFields
		case expression != "" && !zero("regex_priority"):
			return errExpressionAndRegexPriority
		case fields && !zero("priority"):
			return errPriorityAndFields
		case expression == "" || compile == nil:
			return nil
		}

		list, _ := o["protocols"].([]any)
		protocols := make([]string, 0, len(list))
		for _, p := range list {
			if s, ok := p.(string); ok {
				protocols = append(protocols, s)
			}
		}
		if err := compile(expression, protocols); err != nil {
			return errors.New(expressionErrorPrefix + err.Error())
		}
		return nil
	}
}
