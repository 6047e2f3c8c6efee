package catalog_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestReadOnlyUpsertsOnlyHealthMarks(t *testing.T) {
	w := newFixture(t)
	upstream := w.insert("upstreams", schema.Object{"name": "u"})
	target := w.insert("targets", schema.Object{"upstream": ref(upstream), "target": "a.test:80"})
	api := catalog.ReadOnly(w).In("")
	key := catalog.Key{ID: numberedID(1)}
	if _, err := api.Upsert(t.Context(), w.def("target_marks"), key, catalog.Scope{},
		schema.Object{"target": ref(target), "healthy": true, "at": 1}); err != nil {
		t.Errorf("Upsert(target_marks) = %v, want success", err)
	}
	for _, kind := range []string{"services", "workspaces", "oauth2_tokens"} {
		if _, err := api.Upsert(t.Context(), w.def(kind), key, catalog.Scope{}, schema.Object{}); errorCode(err) != reject.CodeUnsupported {
			t.Errorf("Upsert(%s) = %v, want an unsupported operation", kind, err)
		}
	}
}
