// Package openapi generates the OpenAPI 3.1 document of the Admin API from a list of endpoints, the entity
// schemas and the Operations that the other endpoints declare. It does not serve HTTP.
package openapi

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const (
	mediaJSON        = "application/json"
	kindPlugins      = "plugins"
	kindFilterChains = "filter_chains"
)

// API is the input of the generator.
type API struct {
	Endpoints []*Endpoint
	Kinds     *entity.Kinds
	// Dialect is the Kong version to present. Nil means Kong 3.9.
	Dialect *dialect.Dialect
	// Variants returns the subschemas of an entity, such as one for each plugin.
	Variants func(def *entity.Def) []*schema.Schema
	// TokenHeader is the header that carries admin tokens.
	TokenHeader string
	// Operations describes the endpoints that are not generated from an entity schema.
	Operations Operations
	// Lists returns what the lists of a kind have besides the parameters and members of all lists.
	Lists func(def *entity.Def) List
	// Preview is the response to a dry run.
	Preview Schema
	// PageSize is the default page size of a list, and MaxPageSize is the maximum.
	// MaxTags limits the tags in a filter.
	PageSize, MaxPageSize, MaxTags int

	// schemas collects the components while Document runs.
	schemas Schema
}

// List describes the query parameters and the members of a page that depend on the listed kind.
type List struct {
	Parameters []any
	Members    Members
}

// Role is the relation of a path to its entity.
type Role uint8

// Roles of generated paths.
const (
	Collection Role = iota + 1 // /services
	Item                       // /services/{services}
	Reference                  // /routes/{routes}/service
)

// Endpoint is one path.
type Endpoint struct {
	Pattern        string
	PathParameters []string
	Methods        []string
	// Entity is set for paths generated from an entity schema.
	// Parent is also set if the path is nested.
	Entity, Parent *entity.Def
	Role           Role
	// Membership is set for the paths between consumers and consumer groups.
	Membership *Membership
	// DryRun means that the path's writes return a preview if they have the parameter dry_run.
	DryRun bool
}

// Membership describes one direction of a many-to-many relation.
type Membership struct {
	// Parent is the kind named in the path.
	// Member is the kind that the path lists.
	Parent, Member string
	// Body is the request that names a new member.
	Body *schema.Schema
	// ParentField and MembersField are the fields of the response to a POST.
	ParentField, MembersField string
}
