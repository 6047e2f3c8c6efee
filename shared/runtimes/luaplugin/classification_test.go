package luaplugin_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/luaplugin"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func loadWithFields(fields string) (*pdk.Plugin, error) {
	source := `local typedefs = require "kong.db.schema.typedefs"
		local tiers = typedefs.classification
		assert(tiers.PUBLIC == "public" and tiers.INTERNAL == "internal" and tiers.CONFIDENTIAL == "confidential")
		return {fields = {{config = {type = "record", fields = {` + fields + `}}}}}`
	return luaplugin.LoadUploaded(lua.Sandbox{}, &entity.CustomPlugin{Name: "mine", Schema: source, Handler: emptyHandler})
}

func TestClassificationIsAccepted(t *testing.T) {
	p, err := loadWithFields(`
		{secret = {type = "string", classification = tiers.CONFIDENTIAL}},
		{host = typedefs.host {classification = "internal"}},
		{list = {type = "array", elements = {type = "record", fields = {{a = {type = "string", classification = "public"}}}}}},
		{classification = {type = "map", default = {classification = "mine"},
			keys = {type = "string", classification = "public"}, values = {type = "string", classification = "public"}}}`)
	if err != nil {
		t.Fatal(err)
	}

	config := schema.Schema{Fields: p.Schema.Field("config").Fields}
	if got, _ := schema.EncodeJSON(config.Field("classification").Default); string(got) != `{"classification":"mine"}` {
		t.Errorf("the default of the field named classification = %s, want it unchanged", got)
	}

	_, err = loadWithFields(`{secret = {type = "string", classification = "CONFIDENTIAL"}}`)
	wantError(t, err, "expected one of: public, internal, confidential")
}
