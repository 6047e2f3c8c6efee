package catalog

import (
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A certificate lists its SNIs by name, but they are stored as separate entities.

// checkSNIs rejects a certificate that lists an SNI twice, or one of another certificate.
func (w *entityWrite) checkSNIs() error {
	list, given := w.in[model.FieldSNIs]
	if !given {
		return nil
	}
	names, _ := list.([]any)
	seen := map[string]bool{}
	for _, n := range names {
		name := fmt.Sprint(n)
		if seen[name] {
			return schema.Violate(model.FieldSNIs, name+" is duplicated")
		}
		seen[name] = true
	}
	return w.c.checkServerNames(w.tx, w.k.ID(w.out), w.listedSNIs())
}

// writeSNIs replaces the SNIs of a certificate if the input lists them.
func (w *entityWrite) writeSNIs() error {
	if _, given := w.in[model.FieldSNIs]; !given {
		return nil
	}
	return w.c.setServerNames(w.tx, w.k.ID(w.out), w.listedSNIs())
}

// listedSNIs returns the names that the input lists. Null means an empty list.
func (w *entityWrite) listedSNIs() []any {
	if normalized, ok := w.out[model.FieldSNIs].([]any); ok {
		return normalized
	}
	names, _ := w.in[model.FieldSNIs].([]any)
	return names
}

// checkServerNames rejects SNIs that belong to another certificate.
func (c *Catalog) checkServerNames(tx store.Tx, certificate string, names []any) error {
	for _, n := range names {
		name, _ := n.(string)
		other, err := c.view.CertificateIDBySNI(tx, name)
		if errors.Is(err, reject.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if other != certificate {
			return reject.SNITaken(name, other)
		}
	}
	return nil
}

// setServerNames replaces the SNIs of a certificate.
func (c *Catalog) setServerNames(tx store.WriteTx, certificate string, names []any) error {
	snis := c.kinds.ByName[model.SNIs]
	have, err := c.view.ServerNames(tx, certificate)
	if err != nil {
		return err
	}

	want := map[string]bool{}
	for _, n := range names {
		if name, ok := n.(string); ok {
			want[name] = true
		}
	}

	for _, s := range have {
		if want[s.Name] {
			delete(want, s.Name)
			continue
		}
		if err := tx.Delete(snis.Name, s.ID); err != nil {
			return err
		}
	}

	for _, n := range names {
		name, _ := n.(string)
		if !want[name] {
			continue
		}
		delete(want, name)

		o, err := snis.Schema.Process(schema.Object{"name": name, "certificate": schema.Object{"id": certificate}}, schema.Insert, nil)
		if err != nil {
			return err
		}
		c.view.SetWorkspace(snis, o)
		if err := snis.Put(tx, o); err != nil {
			return err
		}
	}
	return nil
}
