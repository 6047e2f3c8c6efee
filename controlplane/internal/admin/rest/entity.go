package rest

import (
	"errors"
	"net/http"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Entity kinds that the Admin API refers to by name.
const (
	KindTags           = "tags"
	KindWorkspaces     = "workspaces"
	KindConsumerGroups = "consumer_groups"
	KindCertificates   = "certificates"
	KindConsumers      = "consumers"
	KindUpstreams      = "upstreams"
	KindTargets        = "targets"
	KindMarks          = "target_marks"
	KindSNIs           = "snis"
	KindRoutes         = "routes"
	KindServices       = "services"
	KindFilterChains   = "filter_chains"
)

// FindEntity returns the entity with the given id or name, or a generic 404.
func (c *Call) FindEntity(def *entity.Def, name string) (schema.Object, error) {
	o, err := c.Catalog().Get(c.Ctx, def, ParseKey(name), catalog.Scope{})
	return o, MapNotFound(err, def, name)
}

// CanReadEntity reports whether the caller may read an entity of a workspace, or the path below it.
func (c *Call) CanReadEntity(workspace string, def *entity.Def, o schema.Object, below ...string) bool {
	return c.canReadAt(workspace, def, o, schema.GetString(o, "id"), below)
}

// CanReadEntityByName is CanReadEntity for the path that has the entity's name in place of its ID.
func (c *Call) CanReadEntityByName(workspace string, def *entity.Def, o schema.Object, below ...string) bool {
	name := schema.GetString(o, def.Schema.EndpointKey)
	return name != "" && !IsUUID(name) && c.canReadAt(workspace, def, o, name, below)
}

func (c *Call) canReadAt(workspace string, def *entity.Def, o schema.Object, key string, below []string) bool {
	g := c.Caller.Grant
	return g == nil || g.Principal.Allows(access.Attributes{
		Action:    access.Read,
		Area:      access.Entities,
		Workspace: workspace,
		Path:      append([]string{def.Schema.Collection(), key}, below...),
		Aliases:   aliasesOf(def, o),
	})
}

// MapNotFound replaces a not-found error with Kong's generic 404.
func MapNotFound(err error, def *entity.Def, name string) error {
	if !IsNotFound(err) {
		return err
	}
	if def.Kind() == KindCertificates && !IsUUID(name) {
		return NewError(http.StatusNotFound, "SNI not found")
	}
	return ErrNotFound
}

// IsNotFound reports whether err is a not-found error of the catalog or the store.
func IsNotFound(err error) bool {
	return errors.Is(err, reject.ErrNotFound) || errors.Is(err, store.ErrNotFound)
}

// ParseKey treats a path segment as an id if it is a UUID, and as a name otherwise.
func ParseKey(name string) catalog.Key {
	if IsUUID(name) {
		return catalog.Key{ID: strings.ToLower(name)}
	}
	return catalog.Key{Value: name}
}

// IsUUID reports whether s is a UUID of any version.
func IsUUID(s string) bool { return uuids.IsValid(s) }

// Kinds returns the entity kinds that the API serves.
func (c *Call) Kinds() *entity.Kinds { return c.server.o.Kinds }
