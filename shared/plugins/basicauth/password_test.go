package basicauth_test

import (
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins/basicauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// recordedKongHash is the hash that Kong stored for bob's password "bp".
const recordedKongHash = "423de2d43a0b9e249b23c670196ee2d9d17c57f8"

func processCredential(t *testing.T, password string, op schema.Op, stored schema.Object) (schema.Object, error) {
	t.Helper()
	return basicauth.Credentials.Schema.Process(schema.Object{
		"id": "00000004-0000-4000-8000-000000000002", "username": "bu", "password": password, "consumer": schema.Object{"id": bobID},
	}, op, stored)
}

func mustProcessCredential(t *testing.T, password string, op schema.Op, stored schema.Object) schema.Object {
	t.Helper()
	o, err := processCredential(t, password, op, stored)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestPasswordsAreHashed(t *testing.T) {
	for _, op := range []schema.Op{schema.Insert, schema.Upsert, schema.Update} {
		var before schema.Object
		if op == schema.Update {
			before = mustProcessCredential(t, "other", schema.Insert, nil)
		}

		o := mustProcessCredential(t, "bp", op, before)
		text, _ := o["password"].(string)
		if !strings.HasPrefix(text, "$argon2id$v=19$m=7168,t=5,p=1$") || !basicauth.Verify(text, "bp", bobID) || basicauth.Verify(text, "bq", bobID) {
			t.Fatalf("op %d: %s", op, text)
		}

		same := mustProcessCredential(t, "bp", schema.Update, o)
		if same["password"] != text {
			t.Errorf("the same password again: %v", same["password"])
		}

		same, err := basicauth.Credentials.Schema.Process(schema.Object{"tags": []any{"x"}}, schema.Update, o)
		if err != nil || same["password"] != text {
			t.Errorf("after an update of something else: %v, %v", same["password"], err)
		}

		if same = mustProcessCredential(t, text, schema.Upsert, o); same["password"] != text {
			t.Errorf("written back as it was read: %v", same["password"])
		}
		if same = mustProcessCredential(t, text, schema.Insert, nil); same["password"] != text {
			t.Errorf("written elsewhere as it was read: %v", same["password"])
		}

		if again := mustProcessCredential(t, "new", schema.Update, o); again["password"] == text ||
			!basicauth.Verify(again["password"].(string), "new", bobID) {
			t.Errorf("another password: %v", again["password"])
		}
	}
}

// TestKongHash checks that a hash recorded from Kong keeps working after an import, after the upgrade
// to Argon2id and after later imports.
func TestKongHash(t *testing.T) {
	if basicauth.Digest("bp", bobID) != recordedKongHash {
		t.Fatal("Kong's form is another one")
	}

	inClear := mustProcessCredential(t, "bp", schema.Declare, nil)
	if inClear["password"] != recordedKongHash {
		t.Errorf("declared in clear: %v", inClear["password"])
	}

	for op, given := range map[schema.Op]string{schema.DeclareStored: recordedKongHash, schema.Declare: basicauth.KongMark + recordedKongHash} {
		o := mustProcessCredential(t, given, op, nil)
		if o["password"] != recordedKongHash || !basicauth.Credentials.Schema.Outdated(o) {
			t.Fatalf("imported: %v", o["password"])
		}

		better := basicauth.Upgrade(o)
		text, _ := better["password"].(string)
		if !strings.HasPrefix(text, "$sha1+argon2id$") || !basicauth.Verify(text, "bp", bobID) ||
			basicauth.Verify(text, recordedKongHash, bobID) || basicauth.Verify(text, "bp", "other") {
			t.Fatalf("upgraded: %s", text)
		}
		if basicauth.Credentials.Schema.Outdated(better) || o["password"] != recordedKongHash {
			t.Error("the upgrade is not done, or has changed what was stored")
		}

		for _, again := range []struct {
			op    schema.Op
			given string
			kept  bool
		}{
			{schema.DeclareStored, recordedKongHash, true},
			{schema.DeclareStored, text, true},
			{schema.Declare, "bp", true},
			{schema.Declare, basicauth.KongMark + recordedKongHash, true},
			{schema.Declare, "bq", false},
			{schema.DeclareStored, strings.Repeat("0", 40), false},
		} {
			got := mustProcessCredential(t, again.given, again.op, better)
			if kept := got["password"] == text; kept != again.kept {
				t.Errorf("import %d of %q over it: %v", again.op, again.given, got["password"])
			}
		}

		other := schema.Object{"consumer": schema.Object{"id": "00000004-0000-4000-8000-000000000003"}}
		if moved, err := basicauth.Credentials.Schema.Process(other, schema.Update, better); err == nil {
			t.Errorf("given to another consumer, whose password it is not: %v", moved["password"])
		}
	}
}

func TestSingleWriteOfKongHash(t *testing.T) {
	for name, s := range map[string]*schema.Schema{"argon2id": basicauth.Credentials.Schema, "sha1": basicauth.WithKongHashes().Entities[0].Schema} {
		write := func(op schema.Op, stored, extra schema.Object) (schema.Object, error) {
			in := schema.Object{"username": "bu", "password": recordedKongHash, "consumer": schema.Object{"id": bobID}}
			maps.Copy(in, extra)
			return s.Process(in, op, stored)
		}
		other := mustProcessCredential(t, "other", schema.Declare, nil)
		for op, stored := range map[schema.Op]schema.Object{schema.Insert: nil, schema.Upsert: other, schema.Update: other} {
			if _, err := write(op, stored, nil); err == nil || !strings.Contains(err.Error(), "_transform: true") {
				t.Errorf("%s, operation %d: got %v, want a refusal", name, op, err)
			}
		}

		plain, err := write(schema.Insert, nil, schema.Object{"_transform": true})
		if err != nil || !basicauth.Verify(schema.GetString(plain, "password"), recordedKongHash, bobID) {
			t.Fatalf("%s, with _transform: got %v and %v, want it to be the password", name, plain, err)
		}

		imported := mustProcessCredential(t, "bp", schema.Declare, nil)
		for _, stored := range []schema.Object{plain, imported, basicauth.Upgrade(imported)} {
			if again, err := write(schema.Upsert, stored, nil); err != nil || again["password"] != stored["password"] {
				t.Errorf("%s, over %v: got %v and %v, want no change", name, stored["password"], again["password"], err)
			}
		}
	}
}

func TestRejectedHashes(t *testing.T) {
	const salt, key = "c2FsdHNhbHRzYWx0c2FsdA", "a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2U"
	for _, costly := range []string{
		"$argon2id$v=19$m=1048576,t=1,p=1$" + salt + "$" + key, "$argon2id$v=19$m=8,t=4000000,p=1$" + salt + "$" + key,
		"$sha1+argon2id$v=19$m=8,t=1,p=255$" + salt + "$" + key, "$2b$31$" + strings.Repeat("a", 53),
	} {
		for _, op := range []schema.Op{schema.Insert, schema.Declare, schema.DeclareStored} {
			if _, err := processCredential(t, costly, op, nil); err == nil || !strings.Contains(err.Error(), "too expensive to verify") {
				t.Errorf("%s: %v", costly, err)
			}
		}
	}
	if _, err := processCredential(t, "in clear", schema.DeclareStored, nil); err == nil || !strings.Contains(err.Error(), "password: expected a hash") {
		t.Errorf("a password in clear: %v", err)
	}
	for _, odd := range []string{
		"$argon2id$", "$argon2id$v=18$m=8,t=1,p=1$" + salt + "$" + key,
		"$argon2id$v=19$m=0,t=1,p=1$" + salt + "$" + key, "$argon2id$v=19$m=8,t=1$" + salt + "$" + key,
		"$argon2id$v=19$m=8,t=1,p=1$!$" + key, "$argon2id$v=19$m=8,t=1,p=1$" + salt + "$short", "$2b$10$short", "$kong-sha1$xyz",
	} {
		o := mustProcessCredential(t, odd, schema.Insert, nil) // treated as an ordinary password
		if text := o["password"].(string); text == odd || !basicauth.Verify(text, odd, bobID) {
			t.Errorf("%s became %s", odd, text)
		}
		if basicauth.Verify(odd, "x", bobID) {
			t.Errorf("%s lets x in", odd)
		}
	}
}

func TestPasswordCache(t *testing.T) {
	v := basicauth.NewVerdicts()
	stored := basicauth.Hash("good")
	check := func(id, stored, password string) bool {
		t.Helper()
		valid, err := v.Check(id, stored, password, bobID)
		if err != nil {
			t.Fatal(err)
		}
		return valid
	}

	for range 3 {
		if !check("a", stored, "good") || check("a", stored, "bad") || check("a", stored, "") {
			t.Fatal("wrong verdict")
		}
	}

	// A changed hash does not reuse the cached result.
	if other := basicauth.Hash("other"); check("a", other, "good") || !check("a", other, "other") {
		t.Error("the verdict on the form before counts")
	}

	allocations := testing.AllocsPerRun(100, func() {
		if valid, err := v.Check("a", stored, "good", bobID); !valid || err != nil {
			t.Error("wrong verdict")
		}
		if valid, err := v.Check("k", recordedKongHash, "bp", bobID); !valid || err != nil {
			t.Error("wrong verdict on Kong's form")
		}
	})
	if allocations != 0 {
		t.Errorf("a hit takes %v allocations", allocations)
	}
}

func TestIdenticalChecksAreCoalesced(t *testing.T) {
	v := basicauth.NewVerdicts()
	stored := basicauth.Hash("good")
	var wait sync.WaitGroup
	for i := range 20 {
		wait.Go(func() {
			password := []string{"good", "bad"}[i%2]
			if valid, err := v.Check("a", stored, password, bobID); err != nil || valid != (i%2 == 0) {
				t.Errorf("%s: %v %v", password, valid, err)
			}
		})
	}
	wait.Wait()
}

func BenchmarkCheck(b *testing.B) {
	v := basicauth.NewVerdicts()
	stored := basicauth.Hash("good")
	b.Run("known", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			_, _ = v.Check("a", stored, "good", bobID)
		}
	})
	b.Run("new", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			basicauth.Verify(stored, "good", bobID)
		}
	})
}
