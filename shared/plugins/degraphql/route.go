package degraphql

import (
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/vektah/gqlparser/v2/ast"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/graphql"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// route is a degraphql_routes entity.
type route struct {
	ID        string      `json:"id"`
	Service   *entity.Ref `json:"service"`
	Methods   []string    `json:"methods"`
	URI       string      `json:"uri"`
	Query     string      `json:"query"`
	UpdatedAt int64       `json:"updated_at"`

	once      sync.Once // sets the following fields
	segments  []string
	operation ast.Operation
	variables ast.VariableDefinitionList
}

var routes = &entity.Def{
	New: func() any { return new(route) },
	Schema: schema.Describe(nil, &schema.Schema{
		Name:            "degraphql_routes",
		PrimaryKey:      []string{"id"},
		AdminNestedName: "degraphql/routes",
		Workspaceable:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.UpdatedAt(),
			schema.ForeignTo("services", "cascade").Named("service").AsRequired().Described("Service that runs the query."),
			schema.SetOf(schema.HTTPMethod()).Named("methods").Defaults([]any{"GET"}).AsRequired().Described("Methods that match."),
			{
				Name:        "uri",
				Type:        schema.String,
				Required:    true,
				Visibility:  schema.Public,
				Description: "Path that matches. A segment such as :name sets that variable.",
			},
			{
				Name:        "query",
				Type:        schema.String,
				Required:    true,
				Visibility:  schema.Public,
				Check:       checkQuery,
				CheckName:   "graphql",
				Description: "GraphQL document with one operation.",
			},
		},
		Rules: []schema.Rule{schema.Matches(schema.NamePathTemplate, "uri"), schema.Matches(schema.NameMethod, "methods")},
	}),
	Traits: trait.Entity{Additive: true, NaturalKey: []string{"service", "uri"}},
}

func checkQuery(value any) error {
	query, _ := value.(string)
	_, err := graphql.Parse(query, "")
	return err
}

func (r *route) compile() {
	r.segments = splitPath(r.URI)
	if op, err := graphql.Parse(r.Query, ""); err == nil { // checkQuery has accepted it
		r.operation = op.Operation
		r.variables = op.VariableDefinitions
	}
}

// splitPath returns the decoded segments of a path.
func splitPath(path string) []string {
	segments := strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
	for i, s := range segments {
		if decoded, err := url.PathUnescape(s); err == nil {
			segments[i] = decoded
		}
	}
	return segments
}

// findRoute returns the request's route, or nil, and the segments that it matched. A URI may include the
// service's path.
func findRoute(x *pdk.Exchange) (*route, []string) {
	if x.Service == nil {
		return nil, nil
	}

	below := strings.TrimPrefix(x.Upstream.Path, strings.TrimSuffix(x.Service.Path, "/"))
	for _, path := range []string{below, x.Upstream.Path} {
		segments := splitPath(path)
		var best *route
		for _, e := range x.View.ByForeign(routes, "service", x.Service.ID) {
			r := e.(*route)
			r.once.Do(r.compile)
			if r.matches(x.Upstream.Method, segments) && (best == nil || r.precedes(best)) {
				best = r
			}
		}
		if best != nil {
			return best, segments
		}
	}

	return nil, nil
}

func isVariable(segment string) bool { return segment[0] == ':' }

func (r *route) matches(method string, segments []string) bool {
	return slices.Contains(r.Methods, method) &&
		slices.EqualFunc(r.segments, segments, func(own, given string) bool { return own == given || isVariable(own) })
}

// precedes prefers a literal segment to a variable, from left to right, and then the newer route. URIs cannot be
// unique, because decK replaces a query by creating a route before it deletes the old one.
func (r *route) precedes(other *route) bool {
	for i, s := range other.segments {
		if isVariable(s) != isVariable(r.segments[i]) {
			return isVariable(s)
		}
	}
	if r.UpdatedAt == other.UpdatedAt {
		return r.ID > other.ID // the same on all nodes
	}
	return r.UpdatedAt > other.UpdatedAt
}
