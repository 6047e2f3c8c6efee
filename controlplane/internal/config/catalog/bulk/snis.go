package bulk

import (
	"errors"
	"strconv"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// addSNIs adds the SNIs that a certificate lists, except those that the document also declares.
func (r *replacer) addSNIs(k *model.Kind, index int, o schema.Object) error {
	names, _ := o[model.FieldSNIs].([]any)
	snis := r.kinds.ByName[model.SNIs]
	for i, n := range names {
		name, _ := n.(string)
		if _, declared := r.names[snis.Name].find("name", name); declared {
			r.listedSNIs[name] = append(r.listedSNIs[name], k.ID(o))
			continue
		}

		id := r.unusedID(snis, name, nil)
		if stored, err := r.tx.Lookup(snis.Name+".name", snis.FindUniqueField("name").Key(r.w.View.Workspace, name)); err == nil {
			id = model.CanonicalID(stored)
		}
		stored, err := snis.Load(r.tx, id)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}

		if stored != nil && !snis.InWorkspace(stored, r.w.View.Workspace) {
			r.recordRejection(k, index, o, reject.UniqueViolation(schema.Object{"name": name}))
			continue
		}
		if other, taken := r.sniOwner(stored, k.ID(o)); taken {
			r.recordRejection(k, index, o, reject.SNITaken(name, other))
			continue
		}

		in := schema.Object{"id": id, "name": name, "certificate": schema.Object{"id": k.ID(o)}}
		if r.keepsStored() && stored != nil {
			in["tags"] = stored["tags"] // a list of names cannot carry tags
		}
		s, err := snis.Schema.Process(in, schema.Declare, stored)
		if err != nil {
			return err
		}
		r.w.View.SetWorkspace(snis, s)

		if err := r.checkUnique(snis, s, ""); err != nil {
			r.recordRejection(k, index, o, err)
			continue
		}

		body, err := snis.Schema.Encode(s)
		if err != nil {
			return err
		}
		r.origins.note(model.Ref{Kind: snis.Name, ID: id}, review.Origin{Kind: k.Name, Index: index, Field: model.FieldSNIs + "." + strconv.Itoa(i+1)})
		if err := r.add(snis, index, id, s, body); err != nil {
			return err
		}
	}
	return nil
}

// compareListedSNI warns if a declared SNI is also in the list of another certificate, which does not get it.
func (r *replacer) compareListedSNI(k *model.Kind, index int, o schema.Object) {
	name := schema.GetString(o, "name")
	for _, certificate := range r.listedSNIs[name] {
		if certificate != model.RefID(o, "certificate") {
			r.warnings.Add(originAt(k, index), "name: certificate %s also lists it in snis, but does not get it", certificate)
		}
	}
}
