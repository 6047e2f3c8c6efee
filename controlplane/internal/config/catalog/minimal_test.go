package catalog_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestDumpOmitsOnlyWhatARestoreFillsIn(t *testing.T) {
	w := newFixture(t)
	for _, c := range []struct{ kind, given, want string }{
		{"services", `{"name": "s", "host": "h", "port": 80, "retries": 0, "enabled": false}`, `{"enabled":false,"host":"h","name":"s","retries":0}`},
		{"services", `{"name": "s", "host": "h", "retries": null}`, `{"host":"h","name":"s","retries":null}`},
		{"routes", `{"name": "r", "paths": ["/"], "strip_path": true}`, `{"name":"r","paths":["/"],"protocols":["http","https"]}`},
		{"plugins", `{"name": "cors", "config": {"credentials": false}}`, `{"name":"cors"}`},
		{
			"plugins", `{"name": "key-auth", "protocols": ["https"], "config": {"key_in_query": false}}`,
			`{"config":{"hide_credentials":true,"key_in_query":false},"name":"key-auth","protocols":["https"]}`,
		},
	} {
		w.load(`{"` + c.kind + `": [` + c.given + `]}`)
		dump, err := collectDump(t, w.Catalog, bulk.DumpOptions{NoIDs: true})
		if err != nil {
			t.Fatal(err)
		}
		got, err := schema.EncodeJSON(dump.Entities[c.kind])
		if string(got) != "["+c.want+"]" || dump.Stored {
			t.Errorf("got %s, stored form %t, %v, want [%s] as plain input", got, dump.Stored, err, c.want)
		}
	}
}

func TestDumpKeepsTheExpiryOfACredential(t *testing.T) {
	w := newFixture(t)
	w.load(`{
		"consumers": [{"username": "ann"}],
		"keyauth_credentials": [{"consumer": "ann", "key": "k", "ttl": 1000000}]}`)
	dump, err := collectDump(t, w.Catalog, bulk.DumpOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(dump.Entities); !strings.Contains(got, "expires_at") {
		t.Errorf("got %s, want the key's expires_at", got)
	}
}
