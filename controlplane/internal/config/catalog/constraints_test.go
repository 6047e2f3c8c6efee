package catalog_test

import (
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

func TestConstraintsNameWhatAnEntityNeeds(t *testing.T) {
	const service = `{"id": "s", "name": "s", "tags": ["t"], "ws_id": "w", "client_certificate": {"id": "c"}, "ca_certificates": ["ca"]}`
	want := []catalog.Ref{{Kind: "workspace_names", ID: "w"}, {Kind: "certificates", ID: "c"}, {Kind: "ca_certificates", ID: "ca"}}
	got, err := newFixture(t).Constraints("services", []byte(service))
	if err != nil || !slices.Equal(got.References, want) {
		t.Errorf("got %v, %v, want %v", got.References, err, want)
	}
}

func TestConstraintsOverlapOnlyForTheSameKey(t *testing.T) {
	w := newFixture(t)
	unique := func(fields string) []store.Index {
		c, err := w.Constraints("keyauth_credentials", []byte(`{"consumer": {"id": "ann"}, `+fields+`}`))
		if err != nil {
			t.Fatal(err)
		}
		return c.Unique
	}
	taken := unique(`"key": "k"`)
	for fields, want := range map[string]bool{
		`"key": "k"`:                           true,
		`"key_hash": "` + hashOfKey("k") + `"`: true,
		`"key": "other"`:                       false,
		`"key": "k", "ws_id": "other"`:         false,
	} {
		got := slices.ContainsFunc(unique(fields), func(index store.Index) bool { return slices.Contains(taken, index) })
		if got != want {
			t.Errorf("%s: conflict = %t, want %t", fields, got, want)
		}
	}
}
