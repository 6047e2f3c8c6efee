package proxy_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// declaredConfig converts a declarative config into changes.
type declaredConfig struct {
	g       *gateway
	changes []config.Change
}

// nested maps each kind that can be nested in another entity to the field that refers to its parent.
var nested = map[string]string{
	"routes": "service", "plugins": "", "targets": "upstream", "keyauth_credentials": "consumer", "basicauth_credentials": "consumer",
	"jwt_secrets": "consumer", "hmacauth_credentials": "consumer", "oauth2_credentials": "consumer", "acls": "consumer",
}

func (g *gateway) loadDocument(t testing.TB, document map[string]any, replace func(string) string) *declaredConfig {
	t.Helper()
	b, err := json.Marshal(document)
	if err != nil {
		t.Fatal(err)
	}
	top, err := schema.DecodeObject([]byte(replace(string(b))))
	if err != nil {
		t.Fatal(err)
	}
	d := &declaredConfig{g: g}
	for _, kind := range []string{"services", "upstreams", "consumers", "routes", "plugins"} {
		d.list(kind, top[kind], "", "")
	}
	return d
}

// list adds the entities of one kind. field refers to parent, if there is one.
func (d *declaredConfig) list(kind string, list any, field, parent string) {
	all, _ := list.([]any)
	for i, v := range all {
		o := schema.Clone(v.(schema.Object))
		if field != "" {
			o[field] = schema.Object{"id": parent}
		}
		if _, ok := o["id"].(string); !ok {
			text, err := schema.EncodeJSON(o)
			if err != nil {
				d.g.t.Fatal(err)
			}
			o["id"] = uuids.V5(uuids.NamespaceOID, append([]byte(kind+string(rune('a'+i))), text...)).String()
		}
		d.put(kind, o)
	}
}

// put adds an entity and the entities nested in it.
func (d *declaredConfig) put(kind string, o schema.Object) {
	id := o["id"].(string)
	inside := map[string]any{}
	for name := range nested {
		if list, ok := o[name].([]any); ok {
			inside[name] = list
			delete(o, name)
		}
	}
	d.changes = append(d.changes, d.g.change(kind, o))
	for name, list := range inside {
		field := nested[name]
		if field == "" {
			field = strings.TrimSuffix(kind, "s")
		}
		d.list(name, list, field, id)
	}
}
