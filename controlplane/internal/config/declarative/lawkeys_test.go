package declarative_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative/configtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestLawHashingCausesNoDrift(t *testing.T) {
	testkit.Integration(t)
	forEachSeed(t, func(t *testing.T, g *gateway, o configtest.Options) {
		o.IDs = o.Seed%3 == 0
		document := configtest.Generate(t, o)
		generated := schema.Object{"consumer": "bob"}
		document["keyauth_credentials"] = append(document["keyauth_credentials"].([]any), generated)
		g.apply(document)
		if g.hashKeys {
			g.wantWarning("a generated key cannot be read")
		}
		before := g.dump(o)
		g.setHashing(true)
		g.wantChanges(before)

		_, err := g.c.HashStoredKeys(t.Context(), g.store)
		g.check(err)
		after := g.dump(o)
		if strings.Contains(after, "alice-key") || !strings.Contains(after, (&keyauth.Credential{Key: "alice-key"}).Hash()) {
			t.Error("the dump has the key, or lacks its hash")
		}
		g.setHashing(o.Seed%5 < 3)
		for _, same := range []any{document, before, after} {
			g.wantChanges(same)
		}
	})
}

// keyWriters returns each way to write one credential, which has an ID.
func (g *gateway) keyWriters() []func(schema.Object) error {
	ctx := g.t.Context()
	def := keyauth.Credentials
	id := func(in schema.Object) string { return schema.GetString(in, "id") }

	return []func(schema.Object) error{
		func(in schema.Object) error {
			_, err := g.c.Upsert(ctx, def, catalog.Key{ID: id(in)}, catalog.Scope{}, in)
			return err
		},
		func(in schema.Object) error {
			change := catalog.Change{Op: catalog.UpdateChange, Def: def, ID: id(in), In: in}
			if g.entities()[def.Kind()+" "+id(in)] == nil {
				change.Op = catalog.InsertChange
			}
			_, err := g.c.Apply(ctx, []catalog.Change{change})
			return err
		},
		func(in schema.Object) error {
			_, err := g.c.Declare(ctx, bulk.Declaration{Workspace: "default", Merge: true, Entities: bulk.Objects{def.Kind(): {in}}})
			return err
		},
		func(in schema.Object) error {
			o, err := g.c.Prepare(def, in, g.entities()[def.Kind()+" "+id(in)])
			g.check(err)
			_, rejected, err := g.c.WriteManaged(ctx, store.Info{}, []catalog.ManagedWrite{{Ref: catalog.Ref{Kind: def.Kind(), ID: id(in)}, Entity: o}})
			if len(rejected) > 0 {
				return rejected[0].Err
			}
			return err
		},
		func(in schema.Object) error {
			body, err := schema.EncodeJSON(in)
			g.check(err)
			_, _, err = g.c.Restore(ctx, "", func(store.Tx) ([]catalog.RestoreEntry, error) {
				return []catalog.RestoreEntry{{Kind: def.Kind(), ID: id(in), Body: body}}, nil
			})
			return err
		},
	}
}

func TestLawEveryWriteKeepsKeysUniqueAndObeysHashing(t *testing.T) {
	const uuid = "0b9f1c52-6f0e-4c57-9d55-3f1f4f3f7a0"
	g := newGateway(t, nil)
	g.apply(formatLine + "consumers: [{username: c, id: " + uuid + "f}]")

	random := rand.New(rand.NewPCG(1, 1))
	writers := g.keyWriters()
	keys := map[string]string{} // by ID
	for step := range 500 {
		g.setHashing(random.IntN(2) == 0)
		id := fmt.Sprint(uuid, random.IntN(3))
		key := fmt.Sprint("key", random.IntN(6))
		in := schema.Object{"id": id, "consumer": schema.Object{"id": uuid + "f"}, "key": key}
		asHash := random.IntN(3) == 0
		if asHash {
			delete(in, "key")
			in["key_hash"] = (&keyauth.Credential{Key: key}).Hash()
		}

		taken := false
		for other, held := range keys {
			taken = taken || (other != id && held == key)
		}
		writer := random.IntN(len(writers))
		if err := writers[writer](in); (err != nil) != taken {
			t.Fatalf("step %d: writer %d with %v = %v, but the keys are %v", step, writer, in, err, keys)
		}
		if taken {
			continue
		}

		got, err := g.c.Get(t.Context(), keyauth.Credentials, catalog.Key{Value: key}, catalog.Scope{})
		g.check(err)
		isHashed := got["key_hash"] != nil
		if got["id"] != id || isHashed == (got["key"] != nil) {
			t.Fatalf("step %d: writer %d stored %v, want %s with a key or a hash", step, writer, got, id)
		}
		if keys[id] != key && isHashed != (g.hashKeys || asHash) {
			t.Fatalf("step %d: writer %d stored %v with hash_api_keys = %t", step, writer, got, g.hashKeys)
		}
		keys[id] = key
	}
}

func TestContradictoryKeysAreRefused(t *testing.T) {
	for _, hashKeys := range []bool{false, true} {
		g := newGateway(t, nil)
		g.setHashing(hashKeys)
		for list, want := range map[string]string{
			"{key: a}, {key_hash: HASH}":        "declared twice",
			"{key_hash: HASH}, {key: a}":        "declared twice",
			"{key: b, key_hash: HASH}":          "key_hash: is not the hash of key",
			"{key_hash: abc}":                   "key_hash: expected a SHA-256 hash",
			"{key: a, key_hint: a}":             "key_hint: requires key_hash",
			"{key_hash: HASH, key_hint: abcde}": "key_hint: expected at most 4",
		} {
			list = strings.ReplaceAll(list, "HASH", (&keyauth.Credential{Key: "a"}).Hash())
			_, err := g.diff(formatLine + "consumers: [{username: c, keyauth_credentials: [" + list + "]}]")
			wantRefusal(t, err, want)
		}
	}
}
