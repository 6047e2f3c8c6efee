package entities

import (
	"cmp"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/rest"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file refuses a write that gives a field two values: in its path and its body, or by a shorthand such as url.

const msgPathDiffers = "the request's path gives it another value; remove it from the body, or correct the path"

// checkShorthands refuses input such as a port that is not that of url. stored is the entity that is updated, or nil.
func checkShorthands(def *entity.Def, in, stored schema.Object) (err error) {
	whole := in
	if in[def.Schema.SubschemaKey] == nil && stored != nil {
		whole = stored
	}
	declarative.Dropped(def, in, whole, func(lost schema.LostValue) {
		if lost.Contradicted && err == nil {
			err = schema.Violate(lost.Path, lost.Reason)
		}
	})
	return err
}

// checkKey refuses a body whose name is not that in the path.
func checkKey(def *entity.Def, in schema.Object, key catalog.Key) error {
	field := def.Schema.EndpointKey
	if given := schema.GetString(in, field); key.Value != "" && given != "" && given != key.Value {
		return schema.Violate(field, msgPathDiffers)
	}
	return nil
}

// setParent sets the entity's parent to the one in the path. It refuses a body that names another one. A reference that
// names nothing, as in a copy from another gateway, is only a warning.
func (k resource) setParent(c *rest.Call, in schema.Object, scope catalog.Scope) error {
	if scope.Field == "" {
		return nil
	}

	reference, _ := in[scope.Field].(schema.Object)
	named := cmp.Or(schema.GetString(reference, "id"), schema.GetString(reference, k.parent.Schema.EndpointKey), schema.GetString(in, scope.Field))
	isGiven := in[scope.Field] != nil
	in[scope.Field] = schema.Object{"id": scope.ParentID}
	if !isGiven || named == c.Params[0] || strings.EqualFold(named, scope.ParentID) {
		return nil
	}

	other, err := c.Catalog().Get(c.Ctx, k.parent, rest.ParseKey(named), catalog.Scope{})
	switch {
	case err != nil:
		warnThatPathWins(c, scope.Field)
	case other["id"] != scope.ParentID:
		return schema.Violate(scope.Field, msgPathDiffers)
	}
	return nil
}

func warnThatPathWins(c *rest.Call, field string) {
	c.Warn(field + ": ignored, because the request's path also sets it")
}
