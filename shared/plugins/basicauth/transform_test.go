package basicauth_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins/basicauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// The schema must report a write as slow only if the write runs Argon2id.
func TestWritesThatNeedKeyDerivation(t *testing.T) {
	s := basicauth.Credentials.Schema
	consumer := schema.Object{"id": "11111111-1111-4111-8111-111111111111"}
	given := schema.Object{"username": "u", "password": "secret", "consumer": consumer}
	if !s.IsExpensive(given, schema.Insert, nil) {
		t.Error("a new password takes no time")
	}

	stored, err := s.Process(given, schema.Insert, nil)
	if err != nil {
		t.Fatal(err)
	}

	other := schema.Object{"username": "u", "password": "other", "consumer": consumer}
	for name, test := range map[string]struct {
		in     schema.Object
		op     schema.Op
		stored schema.Object
		want   bool
	}{
		"a hash":                       {stored, schema.Insert, nil, false},
		"what is stored":               {stored, schema.Upsert, stored, false},
		"another field":                {schema.Object{"tags": []any{"a"}}, schema.Update, stored, false},
		"another password":             {other, schema.Update, stored, true},
		"a new one in a document":      {given, schema.Declare, nil, false},
		"another one in a document":    {other, schema.Declare, stored, true},
		"the same again in a document": {given, schema.Declare, stored, false},
	} {
		if name == "the same again in a document" { // the first load fills the cache
			if _, err := s.Process(given, schema.Declare, stored); err != nil {
				t.Error(err)
			}
		}
		if got := s.IsExpensive(test.in, test.op, test.stored); got != test.want {
			t.Errorf("%s takes long: %t", name, got)
		}
	}
}

func TestSHA256HashOfKongEnterprise(t *testing.T) {
	const id = "11111111-1111-4111-8111-111111111111"
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("secret"+id)))
	s := basicauth.Credentials.Schema
	given := schema.Object{"username": "u", "password": hash, "consumer": schema.Object{"id": id}}
	imported, err := s.Process(given, schema.DeclareStored, nil)
	if err != nil || !s.Outdated(imported) {
		t.Fatal(imported, err)
	}
	for _, stored := range []schema.Object{imported, s.Upgrade(imported)} {
		text := stored["password"].(string)
		if !basicauth.Verify(text, "secret", id) || basicauth.Verify(text, hash, id) {
			t.Errorf("%s must accept the password, and not the hash", text)
		}
		again, err := s.Process(given, schema.DeclareStored, stored)
		if err != nil || again["password"] != text {
			t.Errorf("a second import changed %s to %v, %v", text, again["password"], err)
		}
	}
}
