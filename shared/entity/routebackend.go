package entity

import (
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// RouteBackend is a typed route_backends entity: a service that gets a share of a route's traffic.
type RouteBackend struct {
	ID    string `json:"id"`
	Route *Ref   `json:"route"`
	// Service is nil for a share that fails.
	Service   *Ref          `json:"service"`
	Weight    int           `json:"weight"`
	Filters   *RouteFilters `json:"filters"`
	Tags      []string      `json:"tags"`
	CreatedAt int64         `json:"created_at"`
	UpdatedAt int64         `json:"updated_at"`
}

// RouteBackends is the kind "route_backends", which splits a route's traffic between services.
var RouteBackends = &Def{
	New: func() any { return new(RouteBackend) },
	Schema: schema.Describe(nil, &schema.Schema{
		Name:            "route_backends",
		PrimaryKey:      []string{"id"},
		AdminName:       "route-backends",
		AdminNestedName: "backends",
		Workspaceable:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.UpdatedAt(),
			schema.ForeignTo("routes", "cascade").Named("route").AsRequired().Described("Route whose traffic is split. It must not have a service of its own."),
			schema.ForeignTo("services", "").Named("service").Described("Service that gets this share. Without one, the share gets 500."),
			{
				Name:        "weight",
				Type:        schema.Integer,
				Required:    true,
				Default:     100,
				Between:     []float64{0, 1_000_000},
				Description: "Share of the traffic, relative to the route's other backends.",
			},
			backendFiltersField(),
			schema.Tags(),
		},
	}),
	Traits: trait.Entity{Additive: true},
}

// RouteMirror is a typed route_mirrors entity: a service that gets copies of a route's requests.
type RouteMirror struct {
	ID         string   `json:"id"`
	Route      *Ref     `json:"route"`
	Service    *Ref     `json:"service"`
	Percentage float64  `json:"percentage"`
	Tags       []string `json:"tags"`
	CreatedAt  int64    `json:"created_at"`
	UpdatedAt  int64    `json:"updated_at"`
}

// RouteMirrors is the kind "route_mirrors".
var RouteMirrors = &Def{
	New: func() any { return new(RouteMirror) },
	Schema: schema.Describe(nil, &schema.Schema{
		Name:            "route_mirrors",
		PrimaryKey:      []string{"id"},
		AdminName:       "route-mirrors",
		AdminNestedName: "mirrors",
		Workspaceable:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.UpdatedAt(),
			schema.ForeignTo("routes", "cascade").Named("route").AsRequired().Described("Route whose requests are copied."),
			schema.ForeignTo("services", "").Named("service").AsRequired().Described("Service that gets the copies. Its responses are discarded."),
			{
				Name:        "percentage",
				Type:        schema.Number,
				Required:    true,
				Default:     100,
				Between:     []float64{0, 100},
				Description: "Percentage of the requests to copy.",
			},
			schema.Tags(),
		},
	}),
	Traits: trait.Entity{Additive: true},
}

func backendFiltersField() schema.Field {
	f := routeFiltersField("Changes to the requests and responses of this backend, made after those of the route.")
	f.Check = func(v any) error {
		filters, _ := v.(schema.Object)
		if filters["ingress_nginx"] != nil {
			return schema.Violate("ingress_nginx", "affects matching, so it can only be set on a route")
		}
		for _, name := range []string{"preserve_path", "forward_host_port"} {
			if filters[name] != nil {
				return schema.Violate(name, "can only be set on a route")
			}
		}
		return nil
	}
	return f
}
