package bulk

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// selectWorkspace selects the workspace's entities of a kind, except generated ones.
func (r *selector) selectWorkspace(ctx context.Context, k *model.Kind) error {
	var references []string
	for _, ref := range k.Foreign {
		references = append(references, ref.Field)
	}

	var failed error
	err := k.ListCandidates(r.tx, r.w.View.Workspace, func(id string, body []byte) bool {
		owned, err := r.w.isReplaceableEntity(k, body)
		if owned && r.selection.SkipConsumers {
			owned = !r.skips(k, schema.Peek(body, references...))
		}
		if owned && !r.isGenerated(k, body) {
			r.selected[k][strings.Clone(id)] = true
		}
		failed = cmp.Or(err, ctx.Err())
		return failed == nil
	})
	return cmp.Or(err, failed)
}

// isGenerated reports whether an entity belongs to the Kubernetes controller, or to a plugin that writes certificates.
func (r *selector) isGenerated(k *model.Kind, body []byte) bool {
	if managed.Is(body) {
		return true
	}
	if k.Name != model.Certificates && k.Name != model.SNIs {
		return false
	}
	return slices.ContainsFunc(r.kinds.Bundled.Ordered(), func(p *pdk.Plugin) bool {
		tag := p.Traits.CertificateTag
		if tag == "" || !bytes.Contains(body, []byte(tag)) {
			return false
		}
		o, _ := k.Schema.Decode(body) // an invalid body has no tags
		hasOwnCertificate := r.selected[r.kinds.ByName[model.Certificates]][model.RefID(o, "certificate")]
		return hasAllTags(o, []string{tag}) && !hasOwnCertificate
	})
}
