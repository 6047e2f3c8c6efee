package catalog

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Prepare validates an entity of a controller and returns its stored form, without resolving its
// references. stored is the entity that it replaces, or nil. If the input is unchanged, the result equals
// stored, including timestamps and password hashes. Its errors have no secrets.
func (c *Catalog) Prepare(def *entity.Def, in, stored schema.Object) (schema.Object, error) {
	k, err := c.kind(def)
	if err != nil {
		return nil, err
	}

	// These inputs make the catalog write later or elsewhere, without the controller's knowledge.
	for _, field := range []string{"ttl", schema.ExpiresAt, model.FieldPartials, model.FieldSNIs} {
		if in[field] != nil && (field != model.FieldSNIs || k.Name == model.Certificates) {
			return nil, schema.Violate(field, "not supported for entities of a controller")
		}
	}

	// A controller writes its entities again at every start, so new defaults would change existing ones.
	o, err := c.validator.WithoutDialect().Entity(k, in, schema.Declare, stored)
	if err != nil {
		return nil, k.Mask(c.o.Kinds.Explain(def, in, err), in, stored)
	}
	if err := validate.UnmaskedIfCertain(k, in, o, stored); err != nil {
		return nil, err
	}
	if err := validate.RouteSize(k, o, stored); err != nil {
		return nil, err
	}
	return o, c.validator.SettleKey(k, schema.Declare, in, o, stored)
}

// CheckMistakes rejects a result of Prepare that has one of Options.Mistakes, unless previous, which may be nil, has it too.
func (c *Catalog) CheckMistakes(def *entity.Def, in, prepared, previous schema.Object) error {
	k, err := c.kind(def)
	if err != nil {
		return err
	}
	return k.Mask(c.validator.Mistakes(k, in, prepared, previous), in)
}
