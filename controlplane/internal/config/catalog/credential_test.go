package catalog_test

import (
	"context"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// reopen replaces the catalog with one that has other options and the same store.
func (w *fixture) reopen(o catalog.Options) {
	w.t.Helper()
	o.Store = w.store
	o.Kinds = w.kinds
	o.Plugins = plugins.Bundled().Set
	var err error
	if w.Catalog, err = catalog.New(w.t.Context(), o); err != nil {
		w.t.Fatal(err)
	}
}

func hashOfKey(key string) string { return (&keyauth.Credential{Key: key}).Hash() }

// annWithKey returns a document with one consumer, whose key is given in JSON.
func annWithKey(key string) string {
	return `{"consumers": [{"username": "ann"}], "keyauth_credentials": [{"consumer": {"username": "ann"}, "key": ` + key + `}]}`
}

func TestAPIKeyIsUniqueInEitherForm(t *testing.T) {
	w := newFixture(t)
	ann := ref(w.insert("consumers", schema.Object{"username": "ann"}))
	w.insert("keyauth_credentials", schema.Object{"consumer": ann, "key": "plain"})
	w.insert("keyauth_credentials", schema.Object{"consumer": ann, "key_hash": hashOfKey("hashed")})
	for _, hashing := range []bool{false, true} {
		w.reopen(catalog.Options{Plugins: plugins.Bundled().Set, HashAPIKeys: hashing})
		for _, key := range []string{"plain", "hashed"} {
			for field, value := range map[string]string{"key": key, "key_hash": hashOfKey(key)} {
				_, err := w.Insert(t.Context(), w.def("keyauth_credentials"), schema.Object{"consumer": ann, field: value})
				if errorCode(err) != reject.CodeUniqueViolation {
					t.Errorf("hashing %t, the %s key again as %s: got %v, want a unique violation", hashing, key, field, err)
				}
			}
		}
	}
}

func TestHashedKeyChangesOnlyWhenGiven(t *testing.T) {
	w := newFixture(t)
	keys := w.def("keyauth_credentials")
	ann := ref(w.insert("consumers", schema.Object{"username": "ann"}))
	id := catalog.Key{ID: schema.GetString(w.insert(keys.Kind(), schema.Object{"consumer": ann, "key": "first"}), "id")}
	w.reopen(catalog.Options{Plugins: plugins.Bundled().Set, HashAPIKeys: true})
	if n, err := w.HashStoredKeys(t.Context(), w.store); n != 1 || err != nil {
		t.Fatalf("HashStoredKeys = %d, %v, want 1", n, err)
	}
	for _, c := range []struct {
		patch   schema.Object
		want    string
		refused bool
	}{
		{schema.Object{"tags": []any{"t"}}, "first", false},
		{schema.Object{"key": "second"}, "second", false},
		{schema.Object{"key": "third", "key_hash": hashOfKey("second")}, "third", false},
		{schema.Object{"key": "fourth", "key_hash": hashOfKey("unrelated")}, "third", true},
		{schema.Object{"key_hash": hashOfKey("fifth")}, "fifth", false},
	} {
		if _, err := w.Update(t.Context(), keys, id, catalog.Scope{}, c.patch); (err != nil) != c.refused {
			t.Errorf("Update(%v) = %v, want refused %t", c.patch, err, c.refused)
		}
		got, err := w.Get(t.Context(), keys, id, catalog.Scope{})
		if err != nil || got["key"] != nil || got["key_hash"] != hashOfKey(c.want) {
			t.Errorf("after %v: got %v, %v, want only the hash of %q", c.patch, got, err, c.want)
		}
	}
}

func TestUnusableKeyIsRefused(t *testing.T) {
	w := newFixture(t)
	for key, want := range map[string]string{`null`: "is empty", `"{vault://env/key}"`: "not resolved"} {
		w.load(annWithKey(`"working"`))
		if _, err := w.Declare(t.Context(), w.document(annWithKey(key))); !strings.Contains(refusal(err), want) {
			t.Errorf("key %s: got the refusal %q, want %q", key, refusal(err), want)
		}
		admitsNobody := key == "null"
		if _, err := w.Declare(bulk.ForStartupFile(t.Context()), w.document(annWithKey(key))); (err == nil) != admitsNobody {
			t.Errorf("key %s at startup: got %v, want success only for a key that admits nobody", key, err)
		}
	}
}

func TestPreviewNamesRevokedAccessThatWouldReturn(t *testing.T) {
	w := newFixture(t)
	w.load(annWithKey(`"revoked"`))
	w.load(annWithKey(`"current"`))
	for key, want := range map[string]int{`"revoked"`: 1, `"current"`: 0, `"new"`: 0} {
		p, err := w.Preview(t.Context(), w.document(annWithKey(key)))
		if err != nil {
			t.Fatal(err)
		}
		if len(p.Revoked) != want {
			t.Errorf("key %s: got the revocations %v, want %d", key, p.Revoked, want)
		}
	}
}

// A credential's vault reference is not resolved, so anybody who guessed it could log in with its text.
func TestVaultReferenceIsRefusedAsAnyProof(t *testing.T) {
	const reference = "{vault://env/secret}"
	w := newFixture(t)
	custom := &entity.Def{Schema: &schema.Schema{Name: "badges", PrimaryKey: []string{"id"}, Fields: []schema.Field{
		schema.ID(),
		schema.ForeignTo("consumers", "cascade").Named("consumer"),
		{Name: "label", Type: schema.String},
		{Name: "token", Type: schema.String, Auto: true},
	}}}
	w.kinds = entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema, Extra: append(plugins.Bundled().Entities(), custom)})
	w.reopen(catalog.Options{})
	ann := ref(w.insert("consumers", schema.Object{"username": "ann"}))
	for kind, in := range map[string]schema.Object{
		"keyauth_credentials":  {"consumer": ann, "key": reference},
		"hmacauth_credentials": {"consumer": ann, "username": "ann", "secret": reference},
		"jwt_secrets":          {"consumer": ann, "secret": reference},
		"oauth2_credentials":   {"consumer": ann, "name": "app", "client_secret": reference},
		"badges":               {"consumer": ann, "token": reference},
		"plugins":              {"name": "oauth2", "config": schema.Object{"enable_password_grant": true, "provision_key": reference}},
	} {
		if _, err := w.Insert(t.Context(), w.def(kind), in); !strings.Contains(refusal(err), "not resolved") {
			t.Errorf("%s: got %v, want a refusal of the reference", kind, err)
		}
	}
}

func TestExportedUnusableKeyCannotDisplaceAWorkingOne(t *testing.T) {
	export := annWithKey(`"{vault://env/key}", "id": "` + numberedID(1) + `"`)
	w := newFixture(t)
	other := w.workspace("other")
	other.insert("keyauth_credentials", schema.Object{"consumer": ref(other.insert("consumers", schema.Object{"username": "bob"}))})
	for _, c := range []struct {
		name, stored       string
		migration, refused bool
	}{
		{"empty workspace", `{}`, false, false},
		{"already stored", export, false, false},
		{"another key", annWithKey(`"working"`), false, true},
		{"same ID", annWithKey(`"working", "id": "` + numberedID(1) + `"`), false, true},
		{"migration", `{}`, true, true},
	} {
		for how, ctx := range map[string]context.Context{"replace": t.Context(), "sync": bulk.WithSync(t.Context(), &bulk.Sync{})} {
			if _, err := w.Declare(bulk.ForStartupFile(t.Context()), w.document(c.stored)); err != nil {
				t.Fatal(err)
			}
			d := w.document(export)
			d.Stored = true
			d.Migration = c.migration
			if _, err := w.Declare(ctx, d); (err != nil) != c.refused {
				t.Errorf("%s, %s: got %v, want refused %t", c.name, how, err, c.refused)
			}
		}
	}
}

func TestHandwrittenFileCannotCreateAnEmptySecret(t *testing.T) {
	w := newFixture(t)
	for _, fields := range []string{`"secret": null`, `"key": null`, `"secret": null, "id": "` + numberedID(1) + `"`} {
		d := w.document(`{"consumers": [{"username": "ann"}], "jwt_secrets": [{"consumer": "ann", ` + fields + `}]}`)
		if _, err := w.Declare(t.Context(), d); !strings.Contains(refusal(err), "is empty") {
			t.Errorf("%s: got %v, want a refusal of the empty value", fields, err)
		}
	}
}

func TestStoredVaultReferenceIsNotHashedAndStaysEditable(t *testing.T) {
	const reference = "{vault://env/key}"
	w := newFixture(t)
	w.reopen(catalog.Options{Plugins: plugins.Bundled().Set, HashAPIKeys: true})
	export := w.document(annWithKey(`"` + reference + `", "id": "0b0b0b0b-0000-4000-8000-000000000001"`))
	export.Stored = true
	if _, err := w.Declare(t.Context(), export); err != nil {
		t.Fatal(err)
	}
	stored, _ := w.storedAPIKey()
	if stored.Key != reference {
		t.Errorf("got the key %q, want %q", stored.Key, reference)
	}
	edit := schema.Object{"key": reference, "tags": []any{"broken"}}
	if _, err := w.Update(t.Context(), w.def("keyauth_credentials"), catalog.Key{ID: stored.ID}, catalog.Scope{}, edit); err != nil {
		t.Errorf("got %v, want the edit to succeed", err)
	}
}
