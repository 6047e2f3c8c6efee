package catalog_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestUpsertTakesItsIdentityFromThePath(t *testing.T) {
	w := newFixture(t)
	w.insert("consumers", schema.Object{"id": numberedID(1), "username": "ann"})
	w.insert("consumers", schema.Object{"id": numberedID(2), "username": "bob"})
	put := func(kind, value string, consumer int, in schema.Object) schema.Object {
		t.Helper()
		result, err := w.Upsert(t.Context(), w.def(kind), catalog.Key{Value: value}, catalog.Scope{Field: "consumer", ParentID: numberedID(consumer)}, in)
		if err != nil {
			t.Fatal(err)
		}
		return result.Entity
	}
	// A key is unique in the workspace, so it moves and keeps its first ID. Each consumer has its own groups.
	for _, consumer := range []int{1, 2, 2} {
		key := put("keyauth_credentials", "k", consumer, schema.Object{"id": numberedID(10 + consumer), "key": "ignored"})
		if key["id"] != numberedID(11) || key["key"] != "k" || schema.Get(key, "consumer.id") != numberedID(consumer) {
			t.Errorf("got %v, want the key k with ID 11 for consumer %d", key, consumer)
		}
		put("acls", "admins", consumer, schema.Object{})
		if got := w.count("acls"); got != consumer {
			t.Errorf("got %d groups, want %d", got, consumer)
		}
	}
}

func TestValidateRefusesWhatAWriteWouldExceptReferences(t *testing.T) {
	w := newFixture(t)
	w.reopen(catalog.Options{Plugins: plugins.Bundled().Set, RequireTLSVerify: true, Check: catalog.PluginLoadCheck(nil)})
	for _, c := range []struct{ kind, fields, refused string }{
		{"services", `"url": "https://h"`, ""},
		{"services", `"url": "https://h", "tls_verify": false`, "tls_verify"},
		{"plugins", `"name": "rate-limiting", "partials": [{"name": "any"}], "config": {"minute": 1, "policy": "redis"}`, ""},
		{"plugins", `"name": "ai-proxy-advanced", "partials": [{"name": "any"}]`, ""},
		{"plugins", `"name": "cors", "partials": [{"name": "any"}]`, "partials"},
		{"plugins", `"name": "bot-detection", "log_only": true`, ""},
		{"plugins", `"name": "key-auth", "log_only": true, "enabled": false`, "log_only"},
	} {
		in, err := schema.DecodeObject([]byte("{" + c.fields + "}"))
		if err != nil {
			t.Fatal(err)
		}
		err = w.Validate(w.def(c.kind), in)
		if (err == nil) != (c.refused == "") || !strings.Contains(refusal(err), c.refused) {
			t.Errorf("%s: got the refusal %q, want %q", c.fields, refusal(err), c.refused)
		}
	}
}
