package dialect

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
	"github.com/sluice-gateway/sluice/shared/testkit/referencetest"
)

func TestEveryPathIsAFieldThatAcceptsItsValue(t *testing.T) {
	d := kong315()
	partial, _ := entity.NewKinds(entity.Options{}).ByKind("partials").Schema.Subschema(entity.PartialRedisCE)
	schemas := []*schema.Schema{partial}
	for _, name := range entity.VaultNames() {
		vault, _ := entity.VaultSchema(name)
		schemas = append(schemas, vault)
	}
	for _, def := range entity.All(entity.Options{}) {
		schemas = append(schemas, def.Schema)
	}
	for _, p := range plugins.Bundled().Ordered() {
		schemas = append(schemas, p.Schema)
	}

	exists := map[string]bool{}
	var visit func(path string, fields []schema.Field)
	visit = func(path string, fields []schema.Field) {
		exists[path] = true
		for _, f := range fields {
			visit(path+"."+f.Name, f.Fields)
		}
	}
	for _, s := range schemas {
		d.Published(s).Compile() // panics on an invalid default
		visit(s.Name, s.Fields)
	}

	for _, path := range slices.Concat(d.required, slices.Collect(maps.Keys(d.defaults)), slices.Collect(maps.Keys(d.unset))) {
		if !exists[path] {
			t.Errorf("%s is not a field", path)
		}
	}
}

// decK's dumps show every published field, so Sluice's own must stay hidden until they are set.
func TestOnlyKongsFieldsBecomeVisible(t *testing.T) {
	testkit.Reference(t)
	d := kong315()
	var visit func(path string, fields []schema.Field, kong any)
	visit = func(path string, fields []schema.Field, kong any) {
		parent, _ := kong.(schema.Object)
		for _, f := range fields {
			child := schema.Get(parent, "properties."+f.Name)
			if child != nil {
				visit(path+"."+f.Name, f.Fields, child)
			} else if f.Extra && !f.Hidden && d.has(path+"."+f.Name) {
				t.Errorf("Kong lacks %s.%s: add it to ownFields", path, f.Name)
			}
		}
	}
	compared := 0
	for _, p := range plugins.All {
		text, _ := os.ReadFile(filepath.Join(referencetest.Dir(t), "newer", "schemas", p.Name+".json"))
		if kong, err := schema.DecodeObject(text); err == nil && kong["config"] != nil {
			visit(p.Name+".config", p.Schema.Field("config").Fields, kong["config"])
			compared++
		}
	}
	if compared == 0 {
		t.Error("the reference has no schemas")
	}
}

// Kong 3.15 would refuse a dump that has the fields of later versions.
func TestLaterFieldsStayHidden(t *testing.T) {
	for name, paths := range map[string]string{
		"ai-prompt-guard":                "continue_on_detection rejection_mode",
		"basic-auth":                     "principals_cache",
		"forward-proxy":                  "allow_response_buffering keepalive_idle_timeout keepalive_pool_size",
		"graphql-rate-limiting-advanced": "custom_key",
		"json-threat-protection":         "scan_multipart_parts",
		"key-auth":                       "principals_cache",
		"openid-connect":                 "principals_cache principals.actors principals.jit",
		"opentelemetry":                  "client_certificate metrics.enable_credential_attribute metrics.max_export_batch_size",
		"prometheus":                     "config_risk_metrics",
		"rate-limiting":                  "custom_key",
		"rate-limiting-advanced":         "custom_key missing_identifier_behavior",
		"response-ratelimiting":          "custom_key",
		"tcp-log":                        "queue",
	} {
		config := Of("3.15").Published(plugins.Bundled().ByName(name).Schema).Field("config")
		for path := range strings.FieldsSeq(paths) {
			f := config
			for step := range strings.SplitSeq(path, ".") {
				f = &f.Fields[slices.IndexFunc(f.Fields, func(member schema.Field) bool { return member.Name == step })]
			}
			if !f.Extra {
				t.Errorf("%s shows %s: add it to laterFields", name, path)
			}
		}
	}
}
