package bulk

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/validate"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// checkUnmasked rejects the placeholder of a masked secret. An export, a migration or a startup file has worked before, so
// it only gets a warning where the asterisks may be meant.
func (r *replacer) checkUnmasked(k *model.Kind, p *pendingEntity) error {
	hasWorked := r.op == schema.DeclareStored || r.isMigration || r.isStartupFile
	if !hasWorked {
		return validate.Unmasked(k, p.in, p.out, p.stored)
	}

	if err := validate.UnmaskedIfCertain(k, p.in, p.out, p.stored); err != nil {
		return err
	}
	for _, l := range validate.NewLeftovers(k, p.in, p.out, p.stored) {
		r.warnings.Add(originAt(k, p.index), "%s: %s", l.Path, validate.MsgMasked)
	}
	return nil
}
