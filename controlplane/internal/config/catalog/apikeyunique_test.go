package catalog_test

import (
	"context"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestDocumentsAndTheControllerCannotRepeatAKeyInItsOtherForm(t *testing.T) {
	ann := schema.Object{"id": numberedID(1), "username": "ann"}
	plain := schema.Object{"id": numberedID(2), "consumer": ref(ann), "key": "k"}
	hashed := schema.Object{"id": numberedID(3), "consumer": ref(ann), "key_hash": hashOfKey("k")}
	unrelated := schema.Object{"id": numberedID(4), "consumer": ref(ann), "key_hash": hashOfKey("unrelated")}

	w := newFixture(t)
	declare := func(ctx context.Context, merge bool, keys ...schema.Object) error {
		entities := bulk.Objects{"consumers": {ann}, "keyauth_credentials": keys}
		_, err := w.Declare(ctx, bulk.Declaration{Workspace: "default", Entities: entities, Merge: merge})
		return err
	}

	for _, c := range []struct {
		stored, added schema.Object
		refused       bool
	}{{plain, hashed, true}, {hashed, plain, true}, {plain, unrelated, false}} {
		// A sync may repeat the key of a credential that it deletes.
		if err := declare(bulk.WithSync(t.Context(), &bulk.Sync{}), false, c.stored); err != nil {
			t.Fatal(err)
		}
		for how, err := range map[string]error{
			"merge":        declare(t.Context(), true, c.added),
			"one document": declare(t.Context(), false, c.stored, c.added),
		} {
			if (err != nil) != c.refused {
				t.Errorf("%s with %v: got %v, want refused %t", how, c.added, err, c.refused)
			}
		}

		if err := declare(t.Context(), false, c.stored); err != nil {
			t.Fatal(err)
		}
		prepared, err := w.Prepare(keyauth.Credentials, c.added, nil)
		if err != nil {
			t.Fatal(err)
		}

		write := catalog.ManagedWrite{Ref: catalog.Ref{Kind: "keyauth_credentials", ID: schema.GetString(c.added, "id")}, Entity: prepared}
		_, rejected, err := w.WriteManaged(t.Context(), store.Info{}, []catalog.ManagedWrite{write})
		if err != nil || (len(rejected) > 0) != c.refused {
			t.Errorf("WriteManaged(%v) = %v, %v, want refused %t", c.added, rejected, err, c.refused)
		}
	}
}

func TestDocumentKeepsTheIDOfAStoredKey(t *testing.T) {
	w := newFixture(t)
	w.load(annWithKey(`"k", "id": "` + numberedID(1) + `"`))
	for _, key := range []string{`"k"`, `null, "key_hash": "` + hashOfKey("k") + `"`, `"k"`} {
		w.load(annWithKey(key))
		if got, _ := w.storedAPIKey(); got.ID != numberedID(1) {
			t.Errorf("key %s: got the ID %s, want %s", key, got.ID, numberedID(1))
		}
	}
}

func TestDocumentMovesAKeyToANewCredential(t *testing.T) {
	const keys = `"consumers": [{"username": "ann"}], "keyauth_credentials": `
	newFixture(t).checkSyncs([]syncCase{{
		name:     "rotation that keeps the old key",
		stored:   keys + `[{"id": "` + syncedID + `", "key": "old", "consumer": "ann"}]`,
		document: keys + `[{"id": "` + syncedID + `", "key": "new", "consumer": "ann"}, {"key": "old", "consumer": "ann"}]`,
		want:     "+keyauth_credentials ~keyauth_credentials",
	}})
}
