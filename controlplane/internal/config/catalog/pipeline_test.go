package catalog_test

import (
	"errors"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestPreconditionSeesTheStoredEntityAndStopsTheWrite(t *testing.T) {
	w := newFixture(t)
	w.insert("services", schema.Object{"name": "s", "host": "old"})
	before := w.revision()
	errStale := errors.New("stale")
	var seen any
	key := catalog.Key{Value: "s", Precondition: func(current schema.Object) error {
		seen = current["host"]
		return errStale
	}}
	_, err := w.Update(t.Context(), w.def("services"), key, catalog.Scope{}, schema.Object{"host": "new"})
	if seen != "old" || !errors.Is(err, errStale) || w.revision() != before {
		t.Errorf("got the host %v, %v and revision %d, want old, %v and %d", seen, err, w.revision(), errStale, before)
	}
}
